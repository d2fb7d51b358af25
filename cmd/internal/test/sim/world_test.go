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

// Times of the configuration that all runs have, and of the sources.
const (
	groupWait     = time.Second
	groupInterval = 5 * time.Second
	peerTimeout   = 4 * time.Second
	// resendEvery is how often a source repeats what fires, and what it says
	// lasts for validFor.
	resendEvery = 5 * time.Second
	validFor    = 20 * time.Second
	// calmFor is how long nothing goes wrong at the end of a run.
	// stillFor is how much of it is enough if nothing happens.
	calmFor  = 45 * time.Second
	stillFor = 2*groupInterval + slack
)

// world is one run: the nodes, the network, the sources and the receivers.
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
	// graves are processes that were killed, tasks what steps began.
	// timers end faults after their time; unlike tasks, a node's goroutine may start one.
	graves, tasks, timers sync.WaitGroup
	quit                  chan struct{}
	reports               reports
	// foundings are the attempts to found a cluster that doPromised has seen.
	foundings map[model.ClusterID]bool
	checker

	drawMu sync.Mutex // guards the rest
	rng    *rand.Rand
	// counts is how often each fault has really happened.
	counts map[string]int
}

// draw returns one of n numbers, drawn from the seed while the schedule runs.
func (w *world) draw(n int) int {
	w.drawMu.Lock()
	defer w.drawMu.Unlock()
	return w.rng.IntN(n)
}

// happened notes a fault that has struck, and counts it. Its step alone does not show that.
func (w *world) happened(what, format string, args ...any) {
	w.note(format, args...)
	w.drawMu.Lock()
	defer w.drawMu.Unlock()
	w.counts[what]++
}

// violation is a rule that did not hold.
type violation struct {
	// Rule is the invariant's number, or a word.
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

// disks is the folder that has the machines' disks.
const disks = "disks"

// outcome is what a run came to.
type outcome struct {
	violations []violation
	transcript string
	counts     map[string]int
}

// run runs a schedule in a bubble of virtual time.
func run(t *testing.T, s schedule, verbose bool) (out outcome) {
	// The names of files are the same in all runs.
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

// leaks notes the goroutines that do not end (I18), which synctest has found.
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

// form starts all nodes, and waits until they are a cluster.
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

// farAway is how long a message takes between two nodes that found a cluster, so that
// one can be killed between any two messages.
const farAway = 20 * time.Millisecond

// spread has messages between nodes take their time, until the network is healed.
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

// await waits until holds, looking every 100 ms.
func (w *world) await(limit time.Duration, holds func() bool) bool {
	for end := time.Now().Add(limit); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// calm ends all faults and waits until the product had the time that it may
// take for what is left to do.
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

// settle waits for as long as the product may take, or until it has had nothing
// to do for a while; in some runs always for as long as it may take, to see
// whether it finds something then.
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

// down ends everything, so that what is left over shows: the bubble ends only
// when no goroutine is left (I18).
func (w *world) down() {
	var all sync.WaitGroup
	for _, m := range w.members {
		node := m.take()
		if node == nil {
			continue
		}
		all.Go(func() {
			if err := node.Close(context.Background()); err != nil {
				w.violate("I18", "%s does not end: %v", m.name, err)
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

// configText is version v of the configuration: the receivers see its number.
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

// leader is the member that leads, nil if none does.
func (w *world) leader() *member {
	for _, m := range w.members {
		if node, up := m.up(); up && node.Cluster().Status().Node.State == model.StateLeader {
			return m
		}
	}
	return nil
}
