//go:build system

package e2e_test

import (
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

// pauseDuration is much longer than a claim's lease.
const pauseDuration = 40 * time.Second

// The three tests below suspend a sender at different points of an alert's first notification. The
// alert resolves meanwhile. Other nodes must send both notifications, and the sender must not send
// the firing notification after it resumes (I1, I9, I17).

// TestPausedBeforeSend suspends the sender after it has the claim but before it connects. The
// notification must arrive once.
func TestPausedBeforeSend(t *testing.T) {
	t.Parallel()
	gate, err := fault.NewGate("127.0.0.1:0")
	noError(t, err)
	s := newLoopbackFixture(t, "http://"+gate.Addr().String()+"/")
	s.proxyToSink(gate)
	trap := fault.NewTrap(pauseDuration)
	s.post("a", s.cluster.Nodes...)
	var pids []int
	for _, n := range s.cluster.Nodes {
		pids = append(pids, n.PID())
	}
	sender := 0
	s.await(10*time.Second, "a node connects", func() bool {
		sender, err = gate.Dialing(pids...)
		return sender != 0 || err != nil
	})
	if err != nil || sender == 0 || !trap.Trigger(sender) {
		t.Fatalf("pause the sender %d: %v", sender, err)
	}
	gate.Open()
	s.checkTakeover(trap, 1)
}

// TestPausedDuringSend delays the receiver's response until the sender has timed out. The
// notification may be repeated with the same ID.
func TestPausedDuringSend(t *testing.T) {
	t.Parallel()
	s := newLoopbackFixture(t, "")
	trap := fault.NewTrap(pauseDuration)
	s.pauseFirstSender(trap, pauseDuration+5*time.Second)
	s.post("a", s.cluster.Nodes...)
	s.checkTakeover(trap, 2)
}

// TestPausedAfterSend suspends the sender before it reads the receiver's response. The notification
// may be repeated with the same ID. When the sender resumes, it either abandons the request because
// its lease has expired, or reads the response first. In the second case it cannot tell whether its
// request arrived before the resolved notification, so that is repeated too.
func TestPausedAfterSend(t *testing.T) {
	t.Parallel()
	s := newLoopbackFixture(t, "")
	trap := fault.NewTrap(pauseDuration)
	s.pauseFirstSender(trap, 0)
	s.post("a", s.cluster.Nodes...)
	s.checkTakeover(trap, 2)
}

// pauseFirstSender suspends the sender of the first notification, and responds after the given
// delay.
func (s *fixture) pauseFirstSender(trap *fault.Trap, delay time.Duration) {
	s.hook.Respond(func(_ int, m *testkit.Message) testkit.SinkResponse {
		if n := s.cluster.Sender(m); n != nil && trap.Trigger(n.PID()) {
			return testkit.SinkResponse{Delay: delay}
		}
		return testkit.SinkResponse{}
	})
}

// checkTakeover checks that other nodes notify while the sender is suspended. The firing
// notification may arrive up to maxFiring times, always with the same ID.
func (s *fixture) checkTakeover(trap *fault.Trap, maxFiring int) {
	s.t.Helper()
	s.t.Cleanup(func() {
		if pid := trap.PausedPID(); pid != 0 {
			_ = fault.Resume(pid) // a suspended process cannot shut down
		}
	})
	s.await(10*time.Second, "the sender is suspended", func() bool { return trap.PausedPID() != 0 })
	// Allow for the sender's lease to expire and for the delay before an unconfirmed send is
	// repeated, or for an election if the sender was the leader.
	s.await(18*time.Second, "another node sends the firing notification", func() bool { return s.sentByAnother("firing", trap.PausedPID()) })
	s.resolveWithout(trap.PausedPID())
	s.await(8*time.Second, "another node sends the resolved notification", func() bool { return s.sentByAnother("resolved", trap.PausedPID()) })
	<-trap.Done()
	noError(s.t, trap.Err())
	time.Sleep(8 * time.Second) // two group intervals, plus any send that the sender had pending
	s.awaitHealthy(20 * time.Second)

	resolved := 1
	if s.hasLoggedFiringSent(trap.PausedPID()) {
		resolved = 2
	}
	s.checkOrder(maxFiring, resolved)
	s.cluster.AwaitAgreement(s.t, 10*time.Second)
}

// sentByAnother reports whether a node other than the suspended one has sent a notification with
// the given status.
func (s *fixture) sentByAnother(status string, pausedPID int) bool {
	return slices.ContainsFunc(s.arrivals(), func(a testkit.Arrival) bool {
		n := s.cluster.Sender(a.Message)
		return a.Message.Status == status && n != nil && n.PID() != pausedPID
	})
}

// hasLoggedFiringSent reports whether a process has read the response to a firing notification.
func (s *fixture) hasLoggedFiringSent(pid int) bool {
	return slices.ContainsFunc(s.cluster.Nodes, func(n *testkit.Node) bool {
		lines := strings.Split(n.Log.Text(), "\n")
		return n.PID() == pid && slices.ContainsFunc(lines, testkit.Containing("Notification sent", "firing=1"))
	})
}

// checkOrder checks that the receiver got up to maxFiring firing notifications with one ID, and
// then the given number of resolved notifications. Firing must never follow resolved (I17).
func (s *fixture) checkOrder(maxFiring, resolved int) {
	s.t.Helper()
	var statuses, ids []string
	for _, a := range s.arrivals() {
		statuses = append(statuses, a.Message.Status)
		if a.Message.Status == "firing" {
			ids = append(ids, a.Header.Get("Idempotency-Key"))
		}
	}
	want := append(slices.Repeat([]string{"firing"}, len(ids)), slices.Repeat([]string{"resolved"}, resolved)...)
	if len(ids) < 1 || len(ids) > maxFiring || !slices.Equal(statuses, want) {
		s.t.Errorf("the receiver got %v, want firing up to %d times, and then resolved %d times (IDs: %v)", statuses, maxFiring, resolved, ids)
	}
	if slices.ContainsFunc(ids, func(id string) bool { return id != ids[0] }) {
		s.t.Errorf("the firing notifications have the IDs %q, want the same ID", ids)
	}
}

// resolveWithout resolves the alert on all nodes except the suspended one.
func (s *fixture) resolveWithout(pausedPID int) {
	s.t.Helper()
	end := time.Since(s.t0).Seconds()
	for _, n := range s.cluster.Nodes {
		if n.PID() == pausedPID {
			continue
		}
		if r := n.PostAlerts(s.alert("a").To(end).API(s.t0)); r.Code != 200 {
			s.t.Errorf("POST resolved alert to %s: %v", n.Name, r)
		}
	}
}

// arrivals returns all notifications that arrived, even if the sender missed the response.
func (s *fixture) arrivals() []testkit.Arrival {
	var out []testkit.Arrival
	for _, a := range s.hook.Arrivals() {
		if a.Message == nil {
			s.t.Errorf("a request is not a notification: %s", a.Problem)
			continue
		}
		out = append(out, a)
	}
	return out
}

// proxyToSink forwards the connections that g accepts to the sink.
func (s *fixture) proxyToSink(g *fault.Gate) {
	to := strings.TrimSuffix(strings.TrimPrefix(s.hook.URL, "http://"), "/hook")
	go func() {
		for {
			in, err := g.Accept()
			if err != nil {
				return
			}
			go forward(in, to)
		}
	}()
	s.t.Cleanup(func() { _ = g.Close() })
}

// forward proxies a connection to an address until either side closes it.
func forward(in net.Conn, to string) {
	defer in.Close()
	out, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer out.Close()
	go func() {
		_, _ = io.Copy(out, in) // an error also closes both sides
		_ = out.Close()
	}()
	_, _ = io.Copy(in, out)
}
