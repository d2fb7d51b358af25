package sim_test

import (
	"bytes"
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
	resendInterval = 5 * time.Second
	alertTTL       = 20 * time.Second
	// drainTimeout is the length of the fault-free period at the end of a run. It ends early once
	// the nodes have been idle for idleTime.
	drainTimeout = 45 * time.Second
	idleTime     = 2*groupInterval + slack
)

// simulation is one run: the nodes, the network, the sources and the receivers.
type simulation struct {
	schedule schedule
	t        *testing.T
	dir      string
	verbose  bool
	log      transcript

	zero      time.Time
	net       *clustertest.Network
	members   []*member
	receivers []*receiver
	alerts    []*source
	// dying tracks killed processes, and tasks tracks goroutines started by steps. timers tracks
	// goroutines that end timed faults; unlike tasks, a node's goroutine may start one.
	dying, tasks, timers sync.WaitGroup
	quit                 chan struct{}
	beliefs              beliefs
	// bootstraps holds the bootstrap attempts that doPromised has seen.
	bootstraps map[model.ClusterID]bool
	checker    checker

	drawMu sync.Mutex // guards the rest
	rng    *rand.Rand
	// counts is how often each fault took effect.
	counts map[string]int
}

// draw returns a number in [0, n), determined by the seed.
func (w *simulation) draw(n int) int {
	w.drawMu.Lock()
	defer w.drawMu.Unlock()
	return w.rng.IntN(n)
}

// countFault logs and counts a fault that took effect, which its step alone does not guarantee.
func (w *simulation) countFault(what, format string, args ...any) {
	w.logf(format, args...)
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

func (w *simulation) logf(format string, args ...any) {
	fmt.Fprintf(&w.log, "%9.3f  %s\n", time.Since(w.zero).Seconds(), fmt.Sprintf(format, args...))
}

func (w *simulation) violate(rule, format string, args ...any) {
	v := violation{rule, time.Since(w.zero), fmt.Sprintf(format, args...)}
	w.logf("VIOLATION %s: %s", v.Rule, v.Text)
	w.checker.violationsMu.Lock()
	defer w.checker.violationsMu.Unlock()
	w.checker.violations = append(w.checker.violations, v)
}

// disksDir is the directory that holds the machines' disks.
const disksDir = "disks"

// outcome is the result of a run.
type outcome struct {
	violations []violation
	transcript string
	counts     map[string]int
}

// run runs a schedule in a synctest bubble.
func run(t *testing.T, s schedule, verbose bool) (out outcome) {
	// All runs use the same file names.
	if err := os.RemoveAll(disksDir); err != nil {
		t.Fatal(err)
	}
	w := &simulation{schedule: s, dir: disksDir, verbose: verbose, bootstraps: make(map[model.ClusterID]bool)}
	w.rng, w.counts = rand.New(rand.NewPCG(s.Seed, 0)), make(map[string]int)
	cryptotest.SetGlobalRandom(t, s.Seed)
	seedRuntime(s.Seed | 1)
	defer seedRuntime(0)
	func() {
		defer w.reportLeaks()
		synctest.Test(t, func(t *testing.T) {
			w.t = t
			w.play()
		})
	}()
	return outcome{w.checker.violations, w.log.String(), w.counts}
}

// reportLeaks turns synctest's panic about leaked goroutines into a violation (I18).
func (w *simulation) reportLeaks() {
	what := recover()
	if what == nil {
		return
	}
	text := stacks()
	for _, g := range strings.Split(text, "\n\n") {
		if strings.Contains(g, "synctest bubble") {
			v := violation{"I18", time.Since(w.zero), fmt.Sprintf("%v: %s", what, g)}
			w.checker.violations = append(w.checker.violations, v)
			fmt.Fprintf(&w.log, "VIOLATION %s\n", v)
			return
		}
	}
}

func (w *simulation) play() {
	w.zero = time.Now()
	w.net = clustertest.New(w.schedule.Seed)
	w.quit = make(chan struct{})
	w.checker.init(w)
	w.receivers = []*receiver{w.newReceiver("team", "10.0.0.100"), w.newReceiver("other", "10.0.0.101")}
	for i := range w.schedule.Nodes {
		m := w.newMember(i)
		w.members = append(w.members, m)
		m.writeConfig(1)
	}
	if w.schedule.New {
		w.checker.addFault(faultDown, w.members...)
		w.addLatency()
	} else {
		w.formCluster()
	}
	for i, name := range alertNames {
		w.alerts = append(w.alerts, w.newSource(i, name))
	}
	var background sync.WaitGroup
	for _, a := range w.alerts {
		background.Go(a.run)
	}
	background.Go(w.watchdog)
	for _, x := range w.schedule.Steps {
		time.Sleep(x.After)
		w.perform(x)
	}
	w.endFaults()
	close(w.quit)
	background.Wait()
	w.checkEnd()
	w.shutdown()
}

// formCluster starts the initial members and waits until they form a cluster.
func (w *simulation) formCluster() {
	w.checker.addFault(faultDown, w.members[w.schedule.initialMembers():]...)
	for _, m := range w.members[:w.schedule.initialMembers()] {
		w.net.Name(m.name, m.ip)
		m.start()
	}
	if !w.await(time.Minute, w.ready) {
		w.violate("form", "the nodes did not form a cluster within a minute")
	}
	w.logf("the cluster is formed")
}

// bootstrapLatency is the network delay during a bootstrap, so that a node can be killed between
// any two messages.
const bootstrapLatency = 20 * time.Millisecond

// addLatency delays all messages between nodes until the network is healed.
func (w *simulation) addLatency() {
	for i, a := range w.members {
		for _, b := range w.members[:i] {
			w.net.Delay(a.ip, b.ip, bootstrapLatency)
		}
	}
}

func (w *simulation) ready() bool {
	for _, m := range w.members[:w.schedule.initialMembers()] {
		node, _ := m.runningNode()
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
func (w *simulation) await(limit time.Duration, holds func() bool) bool {
	for end := time.Now().Add(limit); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// endFaults ends all faults and gives the nodes time to finish their work.
func (w *simulation) endFaults() {
	for _, m := range w.members {
		if p := m.current(); p != nil {
			p.cancelStall()
		}
	}
	w.perform(step{Op: opDiskOK}) // first, because a task may wait for a disk
	w.tasks.Wait()
	w.timers.Wait()
	w.perform(step{Op: opHeal})
	w.perform(step{Op: opReceiversOK})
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
	w.logf("calm")
	w.checker.markDisturbed()
	w.drain()
}

// drain waits for drainTimeout, or until the nodes have been idle for a while. One run in sixteen
// always waits for the full time, to catch late activity.
func (w *simulation) drain() {
	const pollInterval = 500 * time.Millisecond
	idle := time.Duration(0)
	for waited := time.Duration(0); waited < drainTimeout; waited += pollInterval {
		time.Sleep(pollInterval)
		idle += pollInterval
		if !w.receiversUpToDate() || w.unconverged() != "" {
			idle = 0
		}
		if idle >= idleTime && w.schedule.Seed%16 != 0 {
			return
		}
	}
}

// shutdown stops everything. The bubble ends only when no goroutine is left, which reveals leaks
// (I18).
func (w *simulation) shutdown() {
	var all sync.WaitGroup
	for _, m := range w.members {
		node := m.detachNode()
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
	w.dying.Wait()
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
func (w *simulation) leader() *member {
	for _, m := range w.members {
		if node, up := m.up(); up && node.Cluster().Status().Node.State == model.StateLeader {
			return m
		}
	}
	return nil
}

// transcript is the log of a run. It is safe for concurrent use.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer // guarded by mu
}

func (t *transcript) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(b)
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}
