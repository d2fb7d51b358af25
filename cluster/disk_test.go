package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// faultyDisk is a consensus.DiskFaults that can be full or hang, separately for writes to the Raft
// log and for applying entries to the state file.
type faultyDisk struct {
	mu                 sync.Mutex
	writeErr, applyErr error
	hangWrite          chan struct{}
	hangApply          chan struct{}
}

var _ consensus.DiskFaults = (*faultyDisk)(nil)

func (d *faultyDisk) BeforeWrite() error { return d.wait(&d.hangWrite, &d.writeErr) }

func (d *faultyDisk) BeforeApply() error { return d.wait(&d.hangApply, &d.applyErr) }

func (d *faultyDisk) wait(hangChan *chan struct{}, err *error) error {
	d.mu.Lock()
	hang := *hangChan
	d.mu.Unlock()
	if hang != nil {
		<-hang
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return *err
}

func (d *faultyDisk) set(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

var errFull = errors.New("no space left on device")

// startThreeWithDisks starts three nodes whose disks can be broken.
func (h *harness) startThreeWithDisks() ([]*node, map[*node]*faultyDisk) {
	h.Helper()
	disks := make(map[*node]*faultyDisk)
	var nodes []*node
	for i := 1; i <= 3; i++ {
		d := &faultyDisk{}
		n := h.start(i, withPeers(1, 2, 3), withExpect(3), func(o *cluster.Options) { o.Disk = d })
		disks[n] = d
		nodes = append(nodes, n)
	}
	h.waitFor(10*time.Second, "three nodes ready", func() bool {
		return nodes[0].isReady() && nodes[1].isReady() && nodes[2].isReady()
	})
	return nodes, disks
}

func TestLeaderWithAHungLogStepsDown(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes, disks := h.startThreeWithDisks()
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		hang := make(chan struct{})
		disks[leader].set(func() { disks[leader].hangWrite = hang })
		startedAt := time.Now()
		go func() { _, _ = leader.Raft.Propose(h.Context(), silenceCommand("stuck")) }()
		h.waitFor(15*time.Second, "another leader (I15)", func() bool { return leaderOf(rest...) != nil })
		h.Logf("another node leads %v after the disk hung", time.Since(startedAt))
		rest[0].putSilence("meanwhile")
		if s := leader.Status(); s.Node.State != model.StateStorage || !strings.Contains(s.Node.Storage, consensus.ErrStorage.Error()) || s.Cluster.Quorum.Held {
			h.Errorf("the node with the hung disk reports %s, %v, quorum %v; want a storage failure and no quorum", s.Node.State, s.Node.Storage, s.Cluster.Quorum.Held)
		}
		for _, p := range rest[0].Peers.ListPeers() {
			if p.ID == leader.ID() && !p.StorageFailed {
				h.Error("the other nodes do not know about the failed disk")
			}
		}
		time.Sleep(time.Minute)
		disks[leader].set(func() { disks[leader].hangWrite = nil })
		close(hang)
		h.waitFor(20*time.Second, "the node recovers without a restart", func() bool {
			return leader.hasSilence("meanwhile") && leader.Status().Node.Storage == "" && leader.Peers.Quorum().Held
		})
		leader.putSilence("again")
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

// Raft drops the proposals that are still queued when it shuts down. The synctest bubble fails if a
// goroutine is left waiting for such a proposal (I18).
func TestProposalsQueuedBehindAHungWriteReturn(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes, disks := h.startThreeWithDisks()
		for range 8 { // repeated, because Raft picks the queue or the shutdown at random
			leader := leaderOf(nodes...)
			d, hang := disks[leader], make(chan struct{})
			d.set(func() { d.hangWrite = hang })
			for _, id := range []string{"stuck", "queued"} {
				go func() { _, _ = leader.Raft.Propose(h.Context(), silenceCommand(id)) }()
				time.Sleep(100 * time.Millisecond)
			}
			time.Sleep(20 * time.Second)
			d.set(func() { d.hangWrite = nil })
			close(hang)
			h.waitFor(20*time.Second, "the node recovers without a restart", func() bool { return leader.Peers.Quorum().Held })
		}
		stopAll(nodes...)
	})
}

func TestLeaderWithAHungStateFileStepsDown(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes, disks := h.startThreeWithDisks()
		leader := leaderOf(nodes...)
		rest := except(nodes, leader)
		hang := make(chan struct{})
		d := disks[leader]
		d.set(func() { d.hangApply = hang })
		go func() { _, _ = leader.Raft.Propose(h.Context(), silenceCommand("stuck")) }()
		h.waitFor(15*time.Second, "another leader (I15)", func() bool { return leaderOf(rest...) != nil })
		rest[1].putSilence("meanwhile")
		h.waitFor(5*time.Second, "the node reports the failure", func() bool {
			s := leader.Status()
			return s.Node.State == model.StateStorage && strings.Contains(s.Node.Storage, consensus.ErrStorage.Error()) && !s.Cluster.Quorum.Held
		})
		if s := leader.Status(); s.Node.State != model.StateStorage || s.Cluster.Quorum.Held {
			h.Errorf("the node whose state file hangs reports %s, quorum %v; want a storage failure and no quorum", s.Node.State, s.Cluster.Quorum.Held)
		}
		d.set(func() { d.hangApply = nil })
		close(hang)
		h.waitFor(20*time.Second, "the node recovers without a restart", func() bool { return leader.hasSilence("meanwhile") && leader.Peers.Quorum().Held })
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

func TestEntryFromNewerVersionIsNotADiskFailure(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes, disks := h.startThreeWithDisks()
		leader := leaderOf(nodes...)
		old := except(nodes, leader)[0]
		d := disks[old]
		d.set(func() { d.applyErr = command.ErrTooNew })
		leader.putSilence("new")
		h.waitFor(10*time.Second, "the leader knows the cause", func() bool {
			return slices.ContainsFunc(leader.Peers.ListPeers(), func(p model.Peer) bool { return p.Outdated })
		})
		time.Sleep(30 * time.Second) // Raft starts again meanwhile
		if s := old.Status().Node; s.State != model.StateOutdated || strings.Contains(s.Storage, "disk") {
			h.Errorf("the node reports %s: %s; want it outdated, without blaming the disk", s.State, s.Storage)
		}
		stopAll(nodes...)
	})
}

func TestFullDiskOfTheLogHeals(t *testing.T) {
	testFullDisk(t, func(d *faultyDisk, err error) { d.writeErr = err })
}

func TestFullDiskOfTheStateHeals(t *testing.T) {
	testFullDisk(t, func(d *faultyDisk, err error) { d.applyErr = err })
}

// testFullDisk fills the disk of each node in turn, starting with the leader.
func testFullDisk(t *testing.T, fill func(*faultyDisk, error)) {
	inBubble(t, func(h *harness) {
		nodes, disks := h.startThreeWithDisks()
		first := leaderOf(nodes...)
		for i, n := range append([]*node{first}, except(nodes, first)...) {
			d := disks[n]
			rest := except(nodes, n)
			d.set(func() { fill(d, errFull) })
			rest[0].putSilence("during" + string(rune('a'+i)))
			h.waitFor(10*time.Second, "the node leaves Raft (I15)", func() bool { return n.Status().Node.Storage != "" })
			if n.Peers.Quorum().Held {
				h.Errorf("node %d has a full disk but reports a quorum", n.num)
			}
			time.Sleep(30 * time.Second)
			rest[1].putSilence("still" + string(rune('a'+i)))
			d.set(func() { fill(d, nil) })
			h.waitFor(15*time.Second, "the node is back without a restart", func() bool {
				return n.Status().Node.Storage == "" && n.hasSilence("still"+string(rune('a'+i))) && n.Peers.Quorum().Held
			})
			n.putSilence("after" + string(rune('a'+i)))
		}
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

func TestLoneNodeWithAFullDiskHeals(t *testing.T) {
	inBubble(t, func(h *harness) {
		d := &faultyDisk{}
		n := h.start(1, func(o *cluster.Options) { o.Disk = d })
		<-n.Ready()
		n.putSilence("before")
		d.set(func() { d.writeErr = errFull })
		if _, err := n.Raft.Propose(h.Context(), silenceCommand("full")); err == nil {
			h.Error("a write to a full disk was acknowledged")
		}
		if q := n.Peers.Quorum(); q.Held {
			h.Error("a node with a full disk reports a quorum")
		}
		d.set(func() { d.writeErr = nil })
		h.waitFor(10*time.Second, "the node has a quorum again", func() bool { return n.Peers.Quorum().Held })
		n.putSilence("after")
		n.stop()
	})
}

// A caller that waits for a committed but unapplied entry must get a result when the node stops.
// hashicorp/raft never responds for such entries, so the caller's goroutine would otherwise leak
// and fail the synctest bubble.
func TestStopWhileTheStateIsBehind(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		defer stopAll(except(nodes, leader)...)
		defer leader.machine.Observe(func(fsm.Change) { time.Sleep(10 * time.Second) })()
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() { _, _ = leader.Raft.Propose(ctx, silenceCommand(fmt.Sprint(i))) })
			time.Sleep(100 * time.Millisecond)
		}
		leader.stop()
		wg.Wait()
	})
}
