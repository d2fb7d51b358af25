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
	"tocsin/cluster/nodeauth"
	"tocsin/fsm/model"
)

// Timing of the configuration, the sources and the end of a run.
const (
	groupWait     = time.Second
	groupInterval = 5 * time.Second
	peerTimeout   = 4 * time.Second
	// repostInterval is how often a source posts its alert. Each post is valid for alertTTL.
	repostInterval = 5 * time.Second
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

	startTime time.Time
	net       *clustertest.Network
	members   []*member
	receivers []*receiver
	broken    brokenService
	alerts    []*source
	// dying tracks the processes that were killed and are still shutting down. tasks tracks the
	// goroutines that steps start. timers tracks the goroutines that end timed faults; it is
	// separate from tasks because a node's own goroutine may add to it.
	dying, tasks, timers sync.WaitGroup
	stepsDone, quit      chan struct{}
	beliefs              beliefs
	// bootstraps holds the bootstrap attempts that doPromised has seen. proposer is the index of the
	// node that proposed the last one.
	bootstraps map[model.ClusterID]bool
	proposer   int
	checker    checker

	drawMu sync.Mutex // guards the rest
	rng    *rand.Rand
	// counts is how often each fault took effect.
	counts map[string]int

	joinTokenOnce sync.Once
}

// draw returns a number in [0, n), determined by the seed.
func (sim *simulation) draw(n int) int {
	sim.drawMu.Lock()
	defer sim.drawMu.Unlock()
	return sim.rng.IntN(n)
}

// countFault logs and counts a fault that took effect. Performing a step does not guarantee that
// its fault has any effect.
func (sim *simulation) countFault(kind, format string, args ...any) {
	sim.logf(format, args...)
	sim.drawMu.Lock()
	defer sim.drawMu.Unlock()
	sim.counts[kind]++
}

// violation is a failed check.
type violation struct {
	// Rule is the number of an invariant, such as "I5", or a keyword for other checks.
	Rule string
	At   time.Duration
	Text string
}

func (v violation) String() string { return fmt.Sprintf("%s at %v: %s", v.Rule, v.At, v.Text) }

func (sim *simulation) logf(format string, args ...any) {
	fmt.Fprintf(&sim.log, "%9.3f  %s\n", time.Since(sim.startTime).Seconds(), fmt.Sprintf(format, args...))
}

func (sim *simulation) violate(rule, format string, args ...any) {
	v := violation{rule, time.Since(sim.startTime), fmt.Sprintf(format, args...)}
	sim.logf("VIOLATION %s: %s", v.Rule, v.Text)
	sim.checker.violationsMu.Lock()
	defer sim.checker.violationsMu.Unlock()
	sim.checker.violations = append(sim.checker.violations, v)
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
	sim := &simulation{schedule: s, dir: disksDir, verbose: verbose, bootstraps: make(map[model.ClusterID]bool)}
	sim.rng, sim.counts = rand.New(rand.NewPCG(s.Seed, 0)), make(map[string]int)
	cryptotest.SetGlobalRandom(t, s.Seed)
	seedRuntime(s.Seed | 1)
	defer seedRuntime(0)
	func() {
		defer sim.reportLeaks()
		synctest.Test(t, func(t *testing.T) {
			sim.t = t
			sim.play()
		})
	}()
	return outcome{sim.checker.violations, sim.log.String(), sim.counts}
}

// reportLeaks turns synctest's panic about leaked goroutines into a violation (I18).
func (sim *simulation) reportLeaks() {
	panicValue := recover()
	if panicValue == nil {
		return
	}
	text := stacks()
	for _, g := range strings.Split(text, "\n\n") {
		if strings.Contains(g, "synctest bubble") {
			v := violation{"I18", time.Since(sim.startTime), fmt.Sprintf("%v: %s", panicValue, g)}
			sim.checker.violations = append(sim.checker.violations, v)
			fmt.Fprintf(&sim.log, "VIOLATION %s\n", v)
			return
		}
	}
}

func (sim *simulation) play() {
	sim.startTime = time.Now()
	sim.net = clustertest.New(sim.schedule.Seed)
	sim.stepsDone = make(chan struct{})
	sim.quit = make(chan struct{})
	sim.checker.init(sim)
	sim.receivers = []*receiver{sim.newReceiver("team", "10.0.0.100"), sim.newReceiver("other", "10.0.0.101")}
	sim.startBrokenService()
	for i := range sim.schedule.Nodes {
		m := sim.newMember(i)
		sim.members = append(sim.members, m)
		m.writeConfig(1)
	}
	if sim.schedule.Bootstrap {
		sim.checker.addFault(faultDown, sim.members...)
		sim.addLatency()
	} else {
		sim.formCluster()
	}
	for i, name := range alertNames {
		sim.alerts = append(sim.alerts, sim.newSource(i, name))
	}
	var background sync.WaitGroup
	for _, a := range sim.alerts {
		background.Go(a.run)
	}
	background.Go(sim.watchdog)
	for _, x := range sim.schedule.Steps {
		time.Sleep(x.After)
		sim.perform(x)
	}
	close(sim.stepsDone)
	sim.endFaults()
	close(sim.quit)
	background.Wait()
	sim.checkEnd()
	if sim.schedule.AwaitsGiveUp {
		sim.checkGiveUp()
	}
	sim.shutdown()
}

// formCluster starts the initial members and waits until they form a cluster.
func (sim *simulation) formCluster() {
	sim.checker.addFault(faultDown, sim.members[sim.schedule.initialMembers():]...)
	for _, m := range sim.members[:sim.schedule.initialMembers()] {
		sim.net.Name(m.name, m.host.ip)
		m.start()
	}
	if !sim.await(time.Minute, sim.ready) {
		sim.violate("form", "the nodes did not form a cluster within a minute")
	}
	sim.logf("the cluster is formed")
}

// bootstrapLatency is the network delay during a bootstrap, so that a node can be killed between
// any two messages.
const bootstrapLatency = 20 * time.Millisecond

// addLatency delays all messages between nodes until the network is healed.
func (sim *simulation) addLatency() {
	for i, a := range sim.members {
		for _, b := range sim.members[:i] {
			sim.net.Delay(a.host.ip, b.host.ip, bootstrapLatency)
		}
	}
}

func (sim *simulation) ready() bool {
	for _, m := range sim.members[:sim.schedule.initialMembers()] {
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

// await polls condition every 100 ms, and reports whether it became true within limit.
func (sim *simulation) await(limit time.Duration, condition func() bool) bool {
	for end := time.Now().Add(limit); !condition(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// endFaults ends all faults and gives the nodes time to finish their work.
func (sim *simulation) endFaults() {
	for _, m := range sim.members {
		if p := m.currentProcess(); p != nil {
			p.cancelStall()
		}
	}
	sim.perform(step{Op: opDiskOK}) // first, because a task may wait for a disk
	sim.tasks.Wait()
	sim.timers.Wait()
	sim.perform(step{Op: opHeal})
	sim.perform(step{Op: opReceiversOK})
	for i := range sim.members {
		sim.perform(step{Op: opStart, A: i})
	}
	for i := range sim.alerts {
		sim.alerts[i].reachAll()
		sim.alerts[i].setPosting(true)
	}
	for _, m := range sim.members {
		sim.finishRemoval(m)
	}
	sim.logf("all faults have ended")
	sim.checker.markDisturbed()
	sim.drain()
}

// drain waits for drainTimeout, or until the nodes have been idle for a while. One run in sixteen
// always waits for the full time, to catch late activity.
func (sim *simulation) drain() {
	const pollInterval = 500 * time.Millisecond
	idle := time.Duration(0)
	for waited := time.Duration(0); waited < drainTimeout; waited += pollInterval {
		time.Sleep(pollInterval)
		idle += pollInterval
		if !sim.receiversUpToDate() || sim.convergenceProblem() != "" {
			idle = 0
		}
		if idle >= idleTime && sim.schedule.Seed%16 != 0 {
			return
		}
	}
}

// shutdown stops everything. The bubble ends only when no goroutine is left, which reveals leaks
// (I18).
func (sim *simulation) shutdown() {
	sim.broken.server.Close() // first, because a node reports an error if it has to abort a send
	var shutdowns sync.WaitGroup
	for _, m := range sim.members {
		node := m.detachNode()
		if node == nil {
			continue
		}
		shutdowns.Go(func() {
			if err := node.Close(context.Background()); err != nil {
				sim.violate("I18", "%s failed to shut down: %v", m.name, err)
			}
		})
	}
	shutdowns.Wait()
	sim.dying.Wait()
	for _, r := range sim.receivers {
		r.close()
	}
	clustertest.Drain()
}

// configText returns version v of the configuration. Receivers see v in a header.
func (sim *simulation) configText(v int) string {
	const hook = `{url: "http://%s:80/hook", send_resolved: %t, http_config: {http_headers: {X-Version: {values: ["%d"]}}}}`
	sendResolved := !sim.schedule.FiringOnly
	return fmt.Sprintf(`route:
  receiver: team
  group_by: [g]
  group_wait: %s
  group_interval: %s
  repeat_interval: 12h
  routes: [{receiver: other, matchers: [alertname="d"]}]
receivers:
  - {name: team, webhook_configs: [%s]%s}
  - {name: other, webhook_configs: [%s]}
`, groupWait, groupInterval, fmt.Sprintf(hook, "10.0.0.100", sendResolved, v), sim.schedule.Broken.config(), fmt.Sprintf(hook, "10.0.0.101", sendResolved, v))
}

func (m *member) writeConfig(v int) {
	if err := os.MkdirAll(filepath.Dir(m.configFile()), 0o700); err != nil {
		panic(err)
	}
	if err := os.WriteFile(m.configFile(), []byte(m.sim.configText(v)), 0o600); err != nil {
		panic(err)
	}
}

// joinTokenFile returns the path of a reusable join token, which it creates on its first call.
func (sim *simulation) joinTokenFile() string {
	sim.joinTokenOnce.Do(func() {
		if err := os.WriteFile(filepath.Join(sim.dir, "join.token"), []byte(nodeauth.NewToken(time.Time{}).Text()), 0o600); err != nil {
			panic(err)
		}
	})
	return filepath.Join(sim.dir, "join.token")
}

// leader returns the leader, or nil if there is none.
func (sim *simulation) leader() *member {
	for _, m := range sim.members {
		if node, up := m.upNode(); up && node.Cluster().Status().Node.State == model.StateLeader {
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
