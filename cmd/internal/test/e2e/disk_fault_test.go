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
	// disks is set if every node needs its own file system.
	disks bool
	// leader has one element per round: true breaks the leader's disk, false a follower's.
	leader []bool
	begin  func(t *testing.T, n *testkit.Node, d *fault.Disk) (end func())
}

func diskFaults() []diskFault {
	return []diskFault{
		{"full", true, []bool{true, false}, func(t *testing.T, _ *testkit.Node, d *fault.Disk) func() {
			needFault(t, d.Fill())
			return func() { noError(t, d.Free()) }
		}},
		{"hung", true, []bool{true}, func(t *testing.T, _ *testkit.Node, d *fault.Disk) func() {
			needFault(t, d.Freeze())
			t.Cleanup(func() { noError(t, d.Thaw()) }) // a process blocked on a frozen disk cannot be killed
			return func() { noError(t, d.Thaw()) }
		}},
		{"failing sync", false, []bool{true, false}, func(t *testing.T, n *testkit.Node, _ *fault.Disk) func() {
			f, err := fault.FailSync(n.PID(), fault.Sync{Errno: syscall.EIO})
			needFault(t, err)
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
	if f.disks {
		for i := range 3 {
			d, err := fault.MakeDisk(filepath.Join(t.TempDir(), fmt.Sprint("disk", i)), 48<<20)
			needFault(t, err)
			t.Cleanup(func() { noError(t, d.Close()) })
			dirs = append(dirs, d.Dir)
			disks[d.Dir] = d
		}
	}
	s := newLoopbackFixture(t, "", dirs...)
	for _, leader := range f.leader {
		role := map[bool]string{true: "leader", false: "follower"}[leader]
		victim := s.pick(leader)
		t.Logf("the disk of the %s, %s", role, victim.Name)
		s.runDiskFault(role, victim, func() func() { return f.begin(t, victim, disks[victim.Dir]) })
	}
	s.cluster.AwaitAgreement(t, 10*time.Second)
}

// runDiskFault injects one fault, ends it, and checks the recovery.
func (s *fixture) runDiskFault(role string, victim *testkit.Node, begin func() (end func())) {
	s.t.Helper()
	before, heard, others, alone := "before "+role, "heard by "+role, "without "+role, "alone "+role
	s.post(before, s.cluster.Nodes...)
	s.awaitNotified(before, 5*time.Second, 1, 1)
	s.cluster.AwaitSettled(s.t, 5*time.Second) // otherwise the notification is in doubt and is sent again

	end := begin()
	s.post(heard, victim)
	s.awaitLeavesRaft(victim)
	rest := s.others(victim)
	s.within(10*time.Second, "the others have a leader and take writes", func() bool {
		l := s.leaderSeenBy(rest[0])
		agreed, _ := rest[0].PutReplicatedSilence(testkit.NewSilence("alertname", "nothing", time.Hour))
		return l != nil && l != victim && s.leaderSeenBy(rest[1]) == l && agreed
	})
	s.within(5*time.Second, "the victim sees healthy peers", func() bool {
		st, ok := s.state(victim)
		return ok && st.peersHealthy()
	})
	s.post(others, rest...)
	s.awaitNotified(heard, 15*time.Second, 1, 1)
	s.awaitNotified(others, 5*time.Second, 1, 1)
	time.Sleep(6 * time.Second) // long enough for a node without a quorum to take its turn
	s.checkOnce("firing", before, heard, others)

	s.checkLastNodeNotifies(alone, victim, rest)
	end()
	s.awaitHealthy(30 * time.Second)
	s.resendAndResolve(before, heard, others, alone)
}

// awaitLeavesRaft waits until victim reports a storage error.
func (s *fixture) awaitLeavesRaft(victim *testkit.Node) {
	s.t.Helper()
	stop := startWrites(victim) // only a write detects a full disk
	defer stop()
	s.within(11*time.Second, "it leaves Raft", func() bool { // 10 s, plus time to write and to poll
		st, ok := s.state(victim)
		return ok && st.Node.Storage != ""
	})
}

// resendAndResolve resends the groups after the recovery, resolves them, and checks their
// notifications.
func (s *fixture) resendAndResolve(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.post(name, s.cluster.Nodes...) // Prometheus resends firing alerts
	}
	time.Sleep(4 * time.Second) // one group interval
	for _, name := range names {
		s.resolve(name)
	}
	s.within(20*time.Second, "all groups are notified as resolved", func() bool {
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
func startWrites(to *testkit.Node) (stop func()) {
	over, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for {
			select {
			case <-over:
				return
			case <-time.After(50 * time.Millisecond):
				to.PutSilence(testkit.NewSilence("alertname", "nothing", time.Hour)) // expected to fail eventually
			}
		}
	}()
	return func() { close(over); <-ended }
}

// checkResolved checks that each group was notified as firing and then once as resolved. The firing
// notification may repeat with the same ID, because the broken node and the suspended nodes could
// not see each other's notifications.
func (s *fixture) checkResolved(names ...string) {
	s.t.Helper()
	for _, name := range names {
		var seen []string
		for _, a := range s.notifications(name) {
			seen = append(seen, a.Message.Status)
		}
		want := append(slices.Repeat([]string{"firing"}, min(2, max(1, len(seen)-1))), "resolved")
		if !slices.Equal(seen, want) {
			s.t.Errorf("%s was notified as %v, want firing once or twice, and then resolved once", name, seen)
		}
		s.checkSameIDs(name)
	}
}

// checkLastNodeNotifies suspends all nodes except the one with the broken disk, which must then
// notify.
func (s *fixture) checkLastNodeNotifies(name string, last *testkit.Node, rest []*testkit.Node) {
	s.t.Helper()
	resume := s.pause(rest...)
	defer resume()
	s.post(name, last)
	// The node must detect the loss, hold for a peer timeout, and wait for its turn.
	s.awaitNotified(name, 20*time.Second, 1, 1)
}
