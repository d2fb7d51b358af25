package health

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// watchedNode is node a of three, with a running Reporter and the receivers r0, r1 and r2.
type watchedNode struct {
	fakeNode
	t        *testing.T
	reporter *Reporter

	mu      sync.Mutex
	history []model.Delivery
	// searches counts the reads of a whole first page, and paged the entries requested from later pages.
	searches, paged int
	err             error
	hangs           bool
}

func withWatchedNode(t *testing.T, f func(n *watchedNode)) {
	t.Helper()
	config.UseDefaultMatcherSyntax()
	yaml := "route: {receiver: r0, routes: [{receiver: r1}, {receiver: r2}]}\nreceivers:\n"
	for i := range 3 {
		yaml += fmt.Sprintf("- {name: r%d, webhook_configs: [{url: 'http://hook.test/'}]}\n", i)
	}
	running, err := config.Load(&model.ConfigVersion{YAML: []byte(yaml)}, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		n := &watchedNode{fakeNode: fakeNode{running: running}, t: t}
		o := n.options()
		o.Cluster, o.History = n, n.read
		n.reporter = NewReporter(o)
		go n.reporter.Run(t.Context())
		time.Sleep(time.Second) // so that no step of a test coincides with a refresh
		f(n)
	})
}

// Status gives two nodes the same name, as on a machine that runs both.
func (n *watchedNode) Status() model.Status {
	return model.Status{Node: model.NodeStatus{ID: "a"}, Peers: []model.Peer{{ID: "a", Name: "twin"}, {ID: "b", Name: "twin"}, {ID: "c", Name: "third"}}}
}

func (n *watchedNode) read(q model.HistoryQuery) ([]model.Delivery, error) {
	n.mu.Lock()
	if q.Before == 0 && q.Limit == searchPageSize {
		n.searches++
	} else if q.Before != 0 && q.Limit > 1 { // single entries only show where the pages end
		n.paged += q.Limit
	}
	history, err, hangs := n.history, n.err, n.hangs
	n.mu.Unlock()
	if hangs && q.Limit == searchPageSize {
		<-n.t.Context().Done()
	}
	if err != nil {
		return nil, err
	}
	return pagesOf(history)(q)
}

func (n *watchedNode) update(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// add appends entries of the receiver to the history; see historyOf.
func (n *watchedNode) add(receiver, entries string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	added := historyOf(entries, "403")
	for i := range added {
		d := &added[i]
		d.Seq, d.Stamp = d.Seq+uint64(len(n.history)), model.MillisOf(time.Now())
		d.Key.Receiver, d.Key.Integration = receiver, n.running.Receivers[receiver].Integrations[0].Identity()
	}
	n.history = append(added, n.history...)
}

// searchesDuring returns the number of searches while f runs.
func (n *watchedNode) searchesDuring(f func()) (count int) {
	n.update(func() { n.searches = 0 })
	f()
	n.update(func() { count = n.searches })
	return count
}

// want checks the gauge, which may be "absent", and the nodes that the status names. It returns their warnings.
func (n *watchedNode) want(when, gauge string, nodes ...model.NodeID) []string {
	n.t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(n.reporter.Metrics())
	families, err := registry.Gather()
	got := "absent"
	if len(families) > 0 {
		got = fmt.Sprint(families[0].GetMetric()[0].GetGauge().GetValue())
	}
	var s model.NodeStatus
	n.reporter.addBrokenNodes(&s)
	if err != nil || got != gauge || !slices.Equal(s.CannotNotify, nodes) || len(s.Warnings) != len(nodes) {
		n.t.Fatalf("%s: the gauge is %s (error: %v), and the status names %v in %q; want %s and %v", when, got, err, s.CannotNotify, s.Warnings, gauge, nodes)
	}
	return s.Warnings
}

func TestBrokenNodeHasOneWarningUntilItsSuccess(t *testing.T) {
	withWatchedNode(t, func(n *watchedNode) {
		for _, receiver := range []string{"r0", "r1", "r2"} {
			n.add(receiver, times(3, "a- c+"))
		}
		n.add("r1", times(3, "b- c+"))
		n.want("before the first search", "absent")
		time.Sleep(refreshInterval)
		got := n.want("after the first search", "1", "a", "b")
		if !strings.Contains(got[0], "on twin cannot notify Webhook of r0") || !strings.Contains(got[0], "and 2 more integrations,") || strings.Contains(got[1], "more") {
			t.Errorf("warnings = %q, want three integrations in the first and one in the second", got)
		}
		n.add("r0", "a+")
		time.Sleep(searchInterval)
		n.want("after a success at one of three receivers", "1", "a", "b")
		n.add("r1", "a+")
		n.add("r2", "a+")
		time.Sleep(searchInterval)
		n.want("after a success at all receivers", "0", "b")
	})
}

func TestBrokenNodeExpires(t *testing.T) {
	for name, fault := range map[string]func(*watchedNode){
		"readable history":   func(*watchedNode) {},
		"unreadable history": func(n *watchedNode) { n.err = errors.New("input/output error") },
		"the search hangs":   func(n *watchedNode) { n.hangs = true },
	} {
		t.Run(name, func(t *testing.T) {
			withWatchedNode(t, func(n *watchedNode) {
				n.add("r0", times(3, "a- c+"))
				time.Sleep(time.Hour)
				n.add("r0", "a- c+")
				time.Sleep(searchInterval)
				n.update(func() { fault(n) })
				time.Sleep(24*time.Hour - 2*searchInterval)
				n.want("just under a day after the last failure", "1", "a")
				time.Sleep(2 * searchInterval)
				n.want("after a day", "0")
			})
		})
	}
}

func TestDoctorNamesBrokenNodeAfterADay(t *testing.T) {
	withWatchedNode(t, func(n *watchedNode) {
		n.add("r0", times(3, "a- c+"))
		time.Sleep(brokenTTL + time.Minute)
		if searches := n.searchesDuring(func() { time.Sleep(time.Hour) }); searches > 0 {
			t.Errorf("%d searches after the warning has expired, want none", searches)
		}
		if found, _, err := n.reporter.brokenNodes(n.Status().Peers); len(found) != 1 {
			t.Errorf("brokenNodes() = %v (error: %v), want one node", found, err)
		}
		n.add("r0", "a- c+")
		time.Sleep(refreshInterval)
		n.want("after another failure", "1", "a")
	})
}

func TestSearchRunsOnlyWhileAttemptsFail(t *testing.T) {
	withWatchedNode(t, func(n *watchedNode) {
		forTenMinutes := func(entries string) int {
			return n.searchesDuring(func() {
				for range 10 * time.Minute / refreshInterval {
					n.add("r0", entries)
					time.Sleep(refreshInterval)
				}
			})
		}
		n.add("r0", "a-old b+old c-abandoned")
		time.Sleep(searchInterval)
		if got := forTenMinutes("a+ b+old"); got != 0 {
			t.Errorf("%d searches after old failures, want none", got)
		}
		if got := n.searchesDuring(func() { n.add("r0", times(12_000, "a+")); time.Sleep(time.Hour) }); got != 0 {
			t.Errorf("%d searches after a flood without failures, want none", got)
		}
		n.update(func() {
			if n.paged != 120+12_000 {
				t.Errorf("%d entries were read, want each new entry once", n.paged)
			}
		})
		if got := forTenMinutes("a- b+"); got != 10 {
			t.Errorf("%d searches in ten minutes of failures, want 10", got)
		}
		n.update(func() { n.err = errors.New("input/output error") })
		if got := forTenMinutes("a+"); got != 10 {
			t.Errorf("%d searches in ten minutes with an unreadable history, want 10", got)
		}
	})
}

// The status must agree with doctor, although it does not search after every change.
func TestSearchMissesNoChange(t *testing.T) {
	for name, change := range map[string]func(*watchedNode){
		"a late delivery completes the round": func(n *watchedNode) {
			n.add("r0", "a-late")
			time.Sleep(time.Hour)
			n.want("before the delivery", "0")
			n.add("r0", "c+late")
		},
		"a flood follows the failure": func(n *watchedNode) {
			n.add("r0", "a- c+")
			n.add("r1", times(12_000, "c+"))
		},
		"a shorter history replaces the old one": func(n *watchedNode) {
			n.update(func() { n.history = nil })
			n.add("r0", times(3, "a- c+"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withWatchedNode(t, func(n *watchedNode) {
				n.add("r0", times(9, "c+")+times(2, "a- c+"))
				time.Sleep(time.Hour)
				n.want("after two rounds", "0")
				change(n)
				time.Sleep(refreshInterval)
				n.want("after three rounds", "1", "a")
			})
		})
	}
}

// Without a configuration, the search finds nothing, which would resolve the alert of a restarted node.
func TestNoGaugeWithoutConfiguration(t *testing.T) {
	n := &watchedNode{t: t}
	o := n.options()
	o.Cluster, o.History = n, n.read
	n.reporter = NewReporter(o)
	n.reporter.refreshBrokenNodes()
	n.want("without a configuration", "absent")
}
