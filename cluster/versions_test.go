package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/fsm"
	"tocsin/fsm/command"
)

// A new cluster does not wait for the autopilot to raise its command version.
func TestNewClusterUsesTheNewestCommandsAtOnce(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		for _, n := range nodes {
			if got := n.machine.View().MinVersion(); got != command.Version {
				t.Errorf("node %d: command version %d, want %d", n.num, got, command.Version)
			}
		}
		stopAll(nodes...)
	})
}

// A cluster's first entry sets the command version that all initial members support, even if gossip
// believes that one of them is dead.
func TestInitialCommandVersion(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.net.Name("one", ip(1))
		h.net.Name("two", ip(2))
		byName := func(o *cluster.Options) { o.Peers = []string{"one:9094", "two:9094", "three:9094"} }
		a, b, c := h.start(1, byName), h.start(2, byName), h.start(3, byName)
		var first atomic.Uint32
		a.machine.Observe(func(fsm.Change) {
			if v := a.machine.View(); v.Cluster() != "" {
				first.CompareAndSwap(0, 1+v.MinVersion())
			}
		})
		time.Sleep(3 * time.Second)
		c.kill()
		h.net.Heal()
		h.waitFor(3*time.Second, "the stopped node counts as dead", func() bool { return !isAlive(a, c.ID()) && !isAlive(b, c.ID()) })
		h.net.Name("three", ip(3))
		c = h.start(3, byName)
		h.waitFor(10*time.Second, "the cluster is bootstrapped", func() bool { return a.isReady() && b.isReady() && c.isReady() })
		if got := first.Load() - 1; got != command.Version {
			h.Errorf("the new cluster begins with command version %d, want %d", got, command.Version)
		}
		stopAll(a, b, c)
	})
}

// newerCommand is a no-op command from the next version of the program.
type newerCommand struct{ command.GC }

func (newerCommand) Since() uint32 { return command.Version + 1 }

// During a rolling upgrade, every node refuses a command that one member does not support, and
// names that member. All other commands work. Once the member is upgraded, the command succeeds.
func TestOldMemberHoldsNewCommandsBack(t *testing.T) {
	inBubble(t, func(h *harness) {
		opts := []option{withPeers(1, 2, 3, 4), withExpect(3)}
		old := h.start(3, opts...)
		h.commandVersion = command.Version + 1
		nodes := []*node{h.start(1, opts...), h.start(2, opts...), old}
		for _, n := range nodes {
			<-n.Ready()
		}
		awaitVersion := func(v uint32) {
			h.Helper()
			h.waitFor(10*time.Second, fmt.Sprintf("all have agreed on version %d", v), func() bool {
				return !slices.ContainsFunc(nodes, func(n *node) bool { return n.machine.View().MinVersion() != v })
			})
		}
		awaitVersion(command.Version)
		h.waitFor(time.Second, "all nodes know the old member", func() bool {
			return !slices.ContainsFunc(nodes, func(n *node) bool { _, ok := n.machine.View().Node(old.ID()); return !ok })
		})
		ctx := context.Background()
		for _, n := range nodes {
			_, err := n.Raft.Propose(ctx, newerCommand{})
			if !errors.Is(err, consensus.ErrTooNew) || !strings.Contains(err.Error(), "am3") || strings.Contains(err.Error(), "am1") {
				t.Errorf("node %d: Propose() = %v, want ErrTooNew that names only am3", n.num, err)
			}
			if results, err := n.Raft.Propose(ctx, silenceCommand(fmt.Sprint("s", n.num))); err != nil || !results[0].OK() {
				t.Errorf("node %d: Propose() of a supported command = %v, %v; want success", n.num, results, err)
			}
		}
		old.stop()
		if _, err := nodes[0].Raft.Propose(ctx, newerCommand{}); !errors.Is(err, consensus.ErrTooNew) || !strings.Contains(err.Error(), "am3") {
			t.Errorf("Propose() while the old member is down = %v, want ErrTooNew that names am3", err)
		}
		nodes[2] = h.start(3, opts...)
		<-nodes[2].Ready()
		awaitVersion(command.Version + 1)
		for _, n := range nodes {
			if results, err := n.Raft.Propose(ctx, newerCommand{}); err != nil || !results[0].OK() {
				t.Errorf("node %d, after the upgrade: Propose() = %v, %v; want success", n.num, results, err)
			}
		}
		h.assertSameState(nodes...)
		// An old node can no longer join, and reports why.
		h.commandVersion = 0
		late := h.start(4, withPeers(1, 2, 3))
		time.Sleep(10 * time.Second)
		if late.isReady() || !strings.Contains(late.Status().Node.Waiting, "upgrade it first") {
			t.Errorf("an old node waits for %q, want it told to upgrade", late.Status().Node.Waiting)
		}
		stopAll(append(nodes, late)...)
	})
}
