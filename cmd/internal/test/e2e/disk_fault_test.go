//go:build system

package e2e_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

// diskFault is a fault of one node's disk.
type diskFault struct {
	name string
	// ownDisks is set if every node needs its own file system.
	ownDisks bool
	// breakLeader has one element per round: true breaks the leader's disk, false a follower's.
	breakLeader []bool
	inject      func(t *testing.T, n *testkit.Node, d *fault.Disk) (end func())
}

func diskFaults() []diskFault {
	return []diskFault{
		{"full", true, []bool{true, false}, func(t *testing.T, _ *testkit.Node, d *fault.Disk) func() {
			noError(t, d.Fill())
			return func() { noError(t, d.Free()) }
		}},
		{"hung", true, []bool{true}, func(t *testing.T, _ *testkit.Node, d *fault.Disk) func() {
			noError(t, d.Freeze())
			t.Cleanup(func() { noError(t, d.Thaw()) }) // a process blocked on a frozen disk cannot be killed
			return func() { noError(t, d.Thaw()) }
		}},
		{"failing sync", false, []bool{true, false}, func(t *testing.T, n *testkit.Node, _ *fault.Disk) func() {
			f, err := fault.FailSync(n.PID(), fault.Sync{Errno: syscall.EIO})
			noError(t, err)
			t.Cleanup(func() { noError(t, f.Stop()) })
			return func() { noError(t, f.Stop()) }
		}},
	}
}

// TestDiskFaults breaks the disk of the leader and of a follower. The node must leave Raft within
// 10 s, while the other two keep a leader. Alerts posted only to the broken node must be notified,
// nothing may be sent twice, and the broken node must notify when no other node can (I15). It must
// recover without intervention.
func TestDiskFaults(t *testing.T) {
	t.Parallel()
	for _, f := range diskFaults() {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			testDiskFault(t, f)
		})
	}
}

func testDiskFault(t *testing.T, f diskFault) {
	testkit.NeedRoot(t)
	var dirs []string
	disks := map[string]*fault.Disk{}
	if f.ownDisks {
		for i := range 3 {
			d, err := fault.MakeDisk(filepath.Join(t.TempDir(), fmt.Sprint("disk", i)), 48<<20)
			noError(t, err)
			t.Cleanup(func() { noError(t, d.Close()) })
			dirs = append(dirs, d.Dir)
			disks[d.Dir] = d
		}
	}
	s := newLoopbackFixture(t, "", dirs...)
	for _, leader := range f.breakLeader {
		role := map[bool]string{true: "leader", false: "follower"}[leader]
		victim := s.pickNode(leader)
		t.Logf("breaking the disk of the %s, %s", role, victim.Name)
		s.runDiskFault(role, victim, func() func() { return f.inject(t, victim, disks[victim.Dir]) })
	}
	s.cluster.AwaitAgreement(t, 10*time.Second)
}

// TestStartWhereNoFileCanBeCreated starts a node that can overwrite its files, but not create any. It
// must notify, keep its silences, and return to its directory after the repair (I15).
func TestStartWhereNoFileCanBeCreated(t *testing.T) {
	t.Parallel()
	testkit.NeedRoot(t)
	d, err := fault.MakeDisk(filepath.Join(t.TempDir(), "disk"), 48<<20)
	noError(t, err)
	t.Cleanup(func() { noError(t, d.Close()) })
	s := newLoopbackFixture(t, "", d.Dir, t.TempDir(), t.TempDir())
	victim := s.cluster.Nodes[0]
	if committed, r := victim.PutReplicatedSilence(testkit.NewSilence("alertname", "silenced", time.Hour)); !committed {
		t.Fatalf("the silence was not committed: %v", r)
	}

	victim.Terminate(t, 30*time.Second)
	noError(t, d.FillInodes())
	victim.Relaunch(t)
	victim.AwaitListening(t)
	s.awaitLeavesRaft(victim)
	s.post("silenced", victim)
	s.checkLastNodeNotifies("alone", victim, s.peersOf(victim))

	noError(t, d.Free())
	s.awaitHealthy(30 * time.Second)
	if sent := s.notifications("silenced"); len(sent) > 0 {
		t.Errorf("the silenced alert was notified %d times, want never", len(sent))
	}
}

// runDiskFault injects one fault, ends it, and checks the recovery.
func (s *fixture) runDiskFault(role string, victim *testkit.Node, inject func() (end func())) {
	s.t.Helper()
	postedBefore, postedToVictim, postedToPeers, postedAlone := "before "+role, "heard by "+role, "without "+role, "alone "+role
	s.post(postedBefore, s.cluster.Nodes...)
	s.awaitNotified(postedBefore, 5*time.Second, 1, 1)
	s.cluster.AwaitSettled(s.t, 5*time.Second) // otherwise the outcome of the send is unknown, and it is sent again

	end := inject()
	s.post(postedToVictim, victim)
	s.awaitLeavesRaft(victim)
	peers := s.peersOf(victim)
	s.await(10*time.Second, "the other nodes have a leader and accept writes", func() bool {
		l := s.leaderSeenBy(peers[0])
		committed, _ := peers[0].PutReplicatedSilence(testkit.NewSilence("alertname", "nothing", time.Hour))
		return l != nil && l != victim && s.leaderSeenBy(peers[1]) == l && committed
	})
	s.await(5*time.Second, "the victim sees healthy peers", func() bool {
		st, ok := s.state(victim)
		return ok && st.peersHealthy()
	})
	s.post(postedToPeers, peers...)
	s.awaitNotified(postedToVictim, 15*time.Second, 1, 1)
	s.awaitNotified(postedToPeers, 5*time.Second, 1, 1)
	time.Sleep(6 * time.Second) // long enough for a node without a quorum to take its turn
	s.checkOnce("firing", postedBefore, postedToVictim, postedToPeers)

	s.checkLastNodeNotifies(postedAlone, victim, peers)
	end()
	s.awaitHealthy(30 * time.Second)
	s.repostAndResolve(postedBefore, postedToVictim, postedToPeers, postedAlone)
}

// awaitLeavesRaft waits until victim reports a storage error.
func (s *fixture) awaitLeavesRaft(victim *testkit.Node) {
	s.t.Helper()
	stop := startWrites(victim) // only a write detects a full disk
	defer stop()
	s.await(11*time.Second, "the victim leaves Raft", func() bool { // 10 s, plus time to write and to poll
		st, ok := s.state(victim)
		return ok && st.Node.Storage != ""
	})
}

// repostAndResolve reposts the groups after the recovery, resolves them, and checks their
// notifications.
func (s *fixture) repostAndResolve(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.post(name, s.cluster.Nodes...) // Prometheus reposts firing alerts
	}
	time.Sleep(4 * time.Second) // one group interval
	for _, name := range names {
		s.resolve(name)
	}
	s.await(20*time.Second, "all groups are notified as resolved", func() bool {
		return !slices.ContainsFunc(names, func(name string) bool {
			sent := s.notifications(name)
			return len(sent) == 0 || sent[len(sent)-1].Message.Status != "resolved"
		})
	})
	time.Sleep(4 * time.Second) // one group interval
	s.checkResolved(names...)
}

// startWrites writes to a node until stop is called. It uses a goroutine because a write to a hung
// disk blocks for seconds.
func startWrites(n *testkit.Node) (stop func()) {
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stopping:
				return
			case <-time.After(50 * time.Millisecond):
				n.PutSilence(testkit.NewSilence("alertname", "nothing", time.Hour)) // expected to fail eventually
			}
		}
	}()
	return func() { close(stopping); <-stopped }
}

// checkResolved checks that each group was notified as firing and then once as resolved. The firing
// notification may repeat with the same ID, because the broken node and the suspended nodes could
// not see each other's notifications.
func (s *fixture) checkResolved(names ...string) {
	s.t.Helper()
	for _, name := range names {
		var statuses []string
		for _, a := range s.notifications(name) {
			statuses = append(statuses, a.Message.Status)
		}
		want := append(slices.Repeat([]string{"firing"}, min(2, max(1, len(statuses)-1))), "resolved")
		if !slices.Equal(statuses, want) {
			s.t.Errorf("%s was notified as %v, want firing once or twice, and then resolved once", name, statuses)
		}
		s.checkSameIDs(name)
	}
}

// checkLastNodeNotifies suspends all nodes except the one with the broken disk, which must then
// notify.
func (s *fixture) checkLastNodeNotifies(name string, victim *testkit.Node, peers []*testkit.Node) {
	s.t.Helper()
	resume := s.pause(peers...)
	defer resume()
	s.post(name, victim)
	// The node must detect the loss, hold for a peer timeout, and wait for its turn.
	s.awaitNotified(name, 20*time.Second, 1, 1)
}
