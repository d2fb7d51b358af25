package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/fsm/model"
)

// Timing of the configuration, the sources and the end of a run.
const (
	groupWait     = time.Second
	groupInterval = 5 * time.Second
	peerTimeout   = 4 * time.Second
	// resendInterval is how often a source posts its alert. Each post is valid for alertTTL.
	resendEvery = 5 * time.Second
	validFor    = 20 * time.Second
	// drainTimeout is the length of the fault-free period at the end of a run. It ends early once
	// the nodes have been idle for idleTime.
	calmFor  = 45 * time.Second
	stillFor = 2*groupInterval + slack
)

// simulation is one run: the nodes, the network, the sources and the receivers.
type world struct {
	s       schedule
	t       *testing.T
	dir     string
	verbose bool
	log     transcript

	zero      time.Time
	net       *clustertest.Network
	members   []*member
	receivers []*receiver
	alerts    []*source
	// dying tracks killed processes, and tasks tracks goroutines started by steps. timers tracks
	// goroutines that end timed faults; unlike tasks, a node's goroutine may start one.
	graves, tasks, timers sync.WaitGroup
	quit                  chan struct{}
	reports               reports
	// bootstraps holds the bootstrap attempts that doPromised has seen.
	foundings map[model.ClusterID]bool
	checker

	drawMu sync.Mutex // guards the rest
	rng    *rand.Rand
	// counts is how often each fault took effect.
	counts map[string]int
}

// draw returns a number in [0, n), determined by the seed.
func (w *world) draw(n int) int {
	w.drawMu.Lock()
	defer w.drawMu.Unlock()
	return w.rng.IntN(n)
}

// countFault logs and counts a fault that took effect, which its step alone does not guarantee.
func (w *world) happened(what, format string, args ...any) {
	w.note(format, args...)
	w.drawMu.Lock()
	defer w.drawMu.Unlock()
	w.counts[what]++
}

// violation is a failed check.
type violation struct {
	// Rule is the number of an invariant, or a keyword.
	Rule string
	At   time.Duration
	Text string
}

func (v violation) String() string { return fmt.Sprintf("%s at %v: %s", v.Rule, v.At, v.Text) }

func (w *world) note(format string, args ...any) {
	fmt.Fprintf(&w.log, "%9.3f  %s\n", time.Since(w.zero).Seconds(), fmt.Sprintf(format, args...))
}

func (w *world) violate(rule, format string, args ...any) {
	v := violation{rule, time.Since(w.zero), fmt.Sprintf(format, args...)}
	w.note("VIOLATION %s: %s", v.Rule, v.Text)
	w.vmu.Lock()
	defer w.vmu.Unlock()
	w.violations = append(w.violations, v)
}

// disksDir is the directory that holds the machines' disks.
const disks = "disks"

// outcome is the result of a run.
type outcome struct {
	violations []violation
	transcript string
	counts     map[string]int
}

// run runs a schedule in a synctest bubble.
func run(t *testing.T, s schedule, verbose bool) (out outcome) {
	// All runs use the same file names.
	if err := os.RemoveAll(disks); err != nil {
		t.Fatal(err)
	}
	w := &world{s: s, dir: disks, verbose: verbose, foundings: make(map[model.ClusterID]bool)}
	w.rng, w.counts = rand.New(rand.NewPCG(s.Seed, 0)), make(map[string]int)
	cryptotest.SetGlobalRandom(t, s.Seed)
	seedRuntime(s.Seed | 1)
	defer seedRuntime(0)
	func() {
		defer w.leaks()
		synctest.Test(t, func(t *testing.T) {
			w.t = t
			w.play()
		})
	}()
	return outcome{w.violations, w.log.String(), w.counts}
}

// reportLeaks turns synctest's panic about leaked goroutines into a violation (I18).
func (w *world) leaks() {
	what := recover()
	if what == nil {
		return
	}
	text := stacks()
	for _, g := range strings.Split(text, "\n\n") {
		if strings.Contains(g, "synctest bubble") {
			v := violation{"I18", time.Since(w.zero), fmt.Sprintf("%v: %s", what, g)}
			w.violations = append(w.violations, v)
			fmt.Fprintf(&w.log, "VIOLATION %s\n", v)
			return
		}
	}
}

func (w *world) play() {
	w.zero = time.Now()
	w.net = clustertest.New(w.s.Seed)
	w.quit = make(chan struct{})
	w.checker.open(w)
	w.receivers = []*receiver{w.newReceiver("team", "10.0.0.100"), w.newReceiver("other", "10.0.0.101")}
	for i := range w.s.Nodes {
		m := w.newMember(i)
		w.members = append(w.members, m)
		m.writeConfig(1)
	}
	if w.s.New {
		w.suffer(troubleDown, w.members...)
		w.spread()
	} else {
		w.form()
	}
	for i, name := range alertNames {
		w.alerts = append(w.alerts, w.newSource(i, name))
	}
	var aside sync.WaitGroup
	for _, a := range w.alerts {
		aside.Go(a.run)
	}
	aside.Go(w.watchdog)
	for _, x := range w.s.Steps {
		time.Sleep(x.After)
		w.perform(x)
	}
	w.calm()
	close(w.quit)
	aside.Wait()
	w.finish()
	w.down()
}

// formCluster starts the initial members and waits until they form a cluster.
func (w *world) form() {
	w.suffer(troubleDown, w.members[w.s.founders():]...)
	for _, m := range w.members[:w.s.founders()] {
		w.net.Name(m.name, m.ip)
		m.start()
	}
	if !w.await(time.Minute, w.ready) {
		w.violate("form", "the nodes did not form a cluster within a minute")
	}
	w.note("the cluster is formed")
}

// bootstrapLatency is the network delay during a bootstrap, so that a node can be killed between
// any two messages.
const farAway = 20 * time.Millisecond

// addLatency delays all messages between nodes until the network is healed.
func (w *world) spread() {
	for i, a := range w.members {
		for _, b := range w.members[:i] {
			w.net.Delay(a.ip, b.ip, farAway)
		}
	}
}

func (w *world) ready() bool {
	for _, m := range w.members[:w.s.founders()] {
		node, _ := m.process()
		if node == nil {
			return false
		}
		select {
		case <-node.Ready():
		default:
			return false
		}
		if node.Machine().View().Config() == nil {
			return false
		}
	}
	return true
}

// await polls holds every 100 ms, and reports whether it became true within limit.
func (w *world) await(limit time.Duration, holds func() bool) bool {
	for end := time.Now().Add(limit); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// endFaults ends all faults and gives the nodes time to finish their work.
func (w *world) calm() {
	for _, m := range w.members {
		if p := m.current(); p != nil {
			p.cancelStall()
		}
	}
	w.perform(step{Op: opDiskWell}) // first, because a task may wait for a disk
	w.tasks.Wait()
	w.timers.Wait()
	w.perform(step{Op: opHeal})
	w.perform(step{Op: opWell})
	for i := range w.members {
		w.perform(step{Op: opStart, A: i})
	}
	for i := range w.alerts {
		w.alerts[i].reachAll()
		w.alerts[i].setOn(true)
	}
	for _, m := range w.members {
		w.finishRemoval(m)
	}
	w.note("calm")
	w.disturb()
	w.settle()
}

// drain waits for drainTimeout, or until the nodes have been idle for a while. One run in sixteen
// always waits for the full time, to catch late activity.
func (w *world) settle() {
	const look = 500 * time.Millisecond
	still := time.Duration(0)
	for waited := time.Duration(0); waited < calmFor; waited += look {
		time.Sleep(look)
		still += look
		if !w.wellTold() || w.unsettled() != "" {
			still = 0
		}
		if still >= stillFor && w.s.Seed%16 != 0 {
			return
		}
	}
}

// shutdown stops everything. The bubble ends only when no goroutine is left, which reveals leaks
// (I18).
func (w *world) down() {
	var all sync.WaitGroup
	for _, m := range w.members {
		node := m.take()
		if node == nil {
			continue
		}
		all.Go(func() {
			if err := node.Close(context.Background()); err != nil {
				w.violate("I18", "%s failed to shut down: %v", m.name, err)
			}
		})
	}
	all.Wait()
	w.graves.Wait()
	for _, r := range w.receivers {
		r.close()
	}
	clustertest.Drain()
}

// configText returns version v of the configuration. Receivers see v in a header.
func configText(v int) string {
	const hook = `{url: "http://%s:80/hook", send_resolved: true, http_config: {http_headers: {X-Version: {values: ["%d"]}}}}`
	return fmt.Sprintf(`route:
  receiver: team
  group_by: [g]
  group_wait: %s
  group_interval: %s
  repeat_interval: 12h
  routes: [{receiver: other, matchers: [alertname="d"]}]
receivers:
  - {name: team, webhook_configs: [%s]}
  - {name: other, webhook_configs: [%s]}
`, groupWait, groupInterval, fmt.Sprintf(hook, "10.0.0.100", v), fmt.Sprintf(hook, "10.0.0.101", v))
}

func (m *member) writeConfig(v int) {
	if err := os.MkdirAll(filepath.Dir(m.configFile()), 0o700); err != nil {
		panic(err)
	}
	if err := os.WriteFile(m.configFile(), []byte(configText(v)), 0o600); err != nil {
		panic(err)
	}
}

// leader returns the leader, or nil if there is none.
func (w *world) leader() *member {
	for _, m := range w.members {
		if node, up := m.up(); up && node.Cluster().Status().Node.State == model.StateLeader {
			return m
		}
	}
	return nil
}
