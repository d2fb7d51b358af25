package cluster_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/lifecycle"
	"tocsin/cluster/recovery"
	"tocsin/fsm"
	"tocsin/fsm/model"
	"tocsin/store"
)

func (h *harness) dataDir(i int) recovery.DataDir { return recovery.DataDir{Path: h.dir(i)} }

// recover does what `tocsin raft recover --lead` does on a stopped node.
func (h *harness) recover(i int) recovery.Result {
	h.Helper()
	result, err := h.dataDir(i).Fork(model.ForkRecovered)
	h.noError(err)
	return result
}

// restore restores a backup to the empty data directory of a machine.
func (h *harness) restore(i int, backup []byte) {
	h.Helper()
	_, err := h.dataDir(i).Bootstrap(bytes.NewReader(backup), permitAll)
	h.noError(err)
}

func permitAll(*fsm.View, []recovery.Member) error { return nil }

func (n *node) snapshot() []byte {
	n.h.Helper()
	s, err := n.machine.Snapshot()
	if err != nil {
		n.h.Fatal(err)
	}
	defer s.Release()
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		n.h.Fatal(err)
	}
	return b.Bytes()
}

// recordNotification claims and settles a notification for k, with alerts 1 and 2 firing.
func (n *node) recordNotification(k model.DeliveryKey, t model.Token) {
	n.h.Helper()
	if g, err := n.claim(k, t); err != nil || g.Denied != model.Granted {
		n.h.Fatalf("claim() = %+v, %v; want it granted", g, err)
	}
	err := n.Ledger.Settle(context.Background(), model.Settlement{
		Key: k, Token: t, Node: n.ID(), Firing: model.NewAlertSet(1, 2), Delivery: model.Delivery{ID: "d", Outcome: model.OutcomeSent},
	})
	if err != nil {
		n.h.Fatal(err)
	}
}

// Three empty machines continue from a backup as a new cluster, and earlier notifications
// are marked uncertain.
func TestBootstrapFromBackup(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		nodes[0].putSilence("kept")
		nodes[0].recordNotification(key("told"), token(1))
		if _, err := nodes[1].claim(key("claimed"), token(2)); err != nil {
			h.Fatal(err)
		}
		h.assertSameState(nodes...)
		id, backup := nodes[0].clusterID(), nodes[0].snapshot()
		nodes[0].putSilence("after the backup")
		stopAll(nodes...)

		for _, bad := range [][]byte{backup[:len(backup)/2], append(bytes.Clone(backup[:len(backup)-1]), 'x'), nil} {
			if _, err := h.dataDir(4).Bootstrap(bytes.NewReader(bad), permitAll); err == nil {
				h.Error("a damaged backup was accepted")
			}
			if left, _ := os.ReadDir(h.dir(4)); len(left) > 0 {
				h.Errorf("a failed Bootstrap() left %v, want an empty directory", left)
			}
		}
		dir := h.dataDir(4)
		dir.Actor = model.Actor{Name: "unix:7"}
		result, err := dir.Bootstrap(bytes.NewReader(backup), permitAll)
		if err != nil {
			h.Fatal(err)
		}
		if result.Previous != id || result.Cluster == id || result.Doubted != 2 || result.Dropped != 3 {
			h.Errorf("Bootstrap() = %+v, want a new cluster that began from the backup's, 2 uncertain entries and 3 dropped nodes", result)
		}
		a := h.start(4, withPeers(4, 5, 6))
		<-a.Ready()
		b, c := h.start(5, withPeers(4)), h.start(6, withPeers(4))
		<-b.Ready()
		<-c.Ready()
		h.waitFor(20*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 })
		c.putSilence("new")
		h.assertSameState(a, b, c)
		for _, n := range []*node{a, b, c} {
			if entries, err := n.machine.Audit(model.AuditQuery{Action: "cluster.fork"}); err != nil || len(entries) != 1 || entries[0].Who.Name != "unix:7" || entries[0].Node != result.Node {
				h.Errorf("node %d: Audit() = %+v, %v; want one entry by unix:7 on the first node", n.num, entries, err)
			}
			if o := n.Status().Cluster.Origin; o == nil || o.Cluster != id || o.Reason != model.ForkBackup {
				h.Errorf("node %d: origin = %+v, want a backup of cluster %s", n.num, o, id)
			}
			if n.clusterID() != result.Cluster || !n.hasSilence("kept") || n.hasSilence("after the backup") || !n.hasSilence("new") {
				h.Errorf("node %d is in cluster %s, want cluster %s with the silences of the backup and the new one only", n.num, n.clusterID(), result.Cluster)
			}
			for _, name := range []string{"told", "claimed"} {
				e, ok := n.Ledger.Entry(key(name))
				if !ok || e.Claim != nil || len(e.Must) > 0 || len(e.Maybe) != 2 {
					h.Errorf("node %d: entry %q = %+v, want no claim and both alerts in Maybe", n.num, name, e)
				}
			}
		}
		h.waitFor(10*time.Second, "the old nodes are gone", func() bool {
			count := 0
			for range a.machine.View().Nodes() {
				count++
			}
			return count == 3
		})
		stopAll(a, b, c)
	})
}

// Two of three machines are lost. The survivor continues alone with all its data, as a new cluster.
func TestRecoverFromALostQuorum(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		nodes[0].putSilence("kept")
		nodes[0].recordNotification(key("told"), token(1))
		h.assertSameState(nodes...)
		if _, err := h.dataDir(1).Inspect(); !errors.Is(err, store.ErrLocked) {
			h.Errorf("Inspect() of a running node = %v, want ErrLocked", err)
		}
		id, self := nodes[0].Status().Cluster.ID, nodes[0].ID()
		nodes[2].stop()
		nodes[1].putSilence("while one is away")
		h.assertSameState(nodes[0], nodes[1])
		for _, n := range nodes[:2] {
			n.kill()
		}
		older, err := h.dataDir(3).Inspect()
		if err != nil {
			h.Fatal(err)
		}
		s, err := h.dataDir(1).Inspect()
		if err != nil || s.Cluster != id || s.Node != self || len(s.Members) != 3 || s.Alone || s.Silences != 2 || cmp.Or(cmp.Compare(older.LastTerm, s.LastTerm), cmp.Compare(older.LastIndex, s.LastIndex)) >= 0 {
			h.Errorf("Inspect() = %+v, %v; want one of three members, with two silences and a newer log than %+v", s, err, older)
		}
		restarted, err := h.dataDir(1).Inspect()
		if err != nil || restarted.StateHash != s.StateHash || restarted.LastIndex != s.LastIndex {
			h.Errorf("second Inspect() = %+v, %v; want the same result", restarted, err)
		}
		dir := h.dataDir(1)
		dir.Actor = model.Actor{Name: "unix:7"}
		result, err := dir.Fork(model.ForkRecovered)
		if err != nil || result.Previous != id || result.Cluster == id || result.Node == self || result.Doubted != 1 || result.Dropped != 3 {
			h.Fatalf("Fork() = %+v, %v; want new IDs, one uncertain entry and three dropped members", result, err)
		}
		if kept, err := (recovery.DataDir{Path: result.KeptIn}).Inspect(); err != nil || kept.Node != self || kept.LastIndex != s.LastIndex {
			h.Errorf("Inspect() of the previous files = %+v, %v; want %+v", kept, err, s)
		}
		h.net.Heal()
		a := h.start(1)
		defer a.stop()
		<-a.Ready()
		if a.ID() != result.Node || a.clusterID() != result.Cluster || !a.hasSilence("kept") || !a.hasSilence("while one is away") {
			h.Errorf("restarted as node %s of cluster %s, want the new IDs and both silences", a.ID(), a.clusterID())
		}
		if o := a.Status().Cluster.Origin; o == nil || o.Cluster != id || o.Reason != model.ForkRecovered || o.By != "am1" {
			h.Errorf("origin = %+v, want a recovery of cluster %s by am1", o, id)
		}
		if e, ok := a.Ledger.Entry(key("told")); !ok || len(e.Must) > 0 || len(e.Maybe) != 2 {
			h.Errorf("ledger entry = %+v, want both alerts in Maybe", e)
		}
		a.putSilence("alone")
		entries, err := a.machine.Audit(model.AuditQuery{Action: "cluster.fork"})
		if err != nil || len(entries) != 1 || entries[0].Who.Name != "unix:7" || entries[0].Target != string(a.ID()) || entries[0].Outcome != "ok" ||
			!strings.Contains(entries[0].Detail, string(older.Node)) {
			h.Errorf("Audit() = %+v, %v; want one entry by unix:7 that lists the dropped members", entries, err)
		}
	})
}

// The survivor has sent a notification without a quorum. Its overlay reaches the ledger of the new
// cluster, although the node has a new ID there.
func TestOverlayIsMergedAfterARecovery(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		k := key("x")
		nodes[0].recordNotification(k, token(1))
		stopAll(nodes[1:]...)
		h.waitFor(10*time.Second, "no quorum", func() bool { return !nodes[0].Peers.Quorum().Held })
		h.noError(nodes[0].Offline.Keep(nodes[0].overlay(k, 1, 7)))
		nodes[0].stop()
		h.recover(1)
		n := h.start(1)
		defer n.stop()
		h.waitFor(time.Minute, "the ledger has the overlay", func() bool {
			e, _ := n.Ledger.Entry(k)
			return slices.ContainsFunc(e.Merged, func(m model.OverlayMark) bool { return m.Origin == nodes[0].ID() })
		})
		if e, _ := n.Ledger.Entry(k); len(e.Must) > 0 || !e.Maybe.Equal(model.NewAlertSet(1, 2, 7)) {
			h.Errorf("must %v, maybe %v; want all in doubt", e.Must, e.Maybe)
		}
	})
}

// Two of three pods return with empty disks. The third recovers the cluster, and they join it (I26).
func TestAutomaticRecovery(t *testing.T) {
	inBubble(t, func(h *harness) {
		pod := func(o *cluster.Options) { o.AutoRecover, o.Peers = true, []string{"am1:9094", "am2:9094", "am3:9094"} }
		for i := 1; i <= 3; i++ {
			h.net.Name(fmt.Sprint("am", i), ip(i))
		}
		nodes := h.startThreeNodes(pod, onKubernetes, withSecrets("a"))
		nodes[0].putSilence("kept")
		h.assertSameState(nodes...)
		id := nodes[0].clusterID()
		nodes[1].crash()
		nodes[2].crash()
		// Silent pods prove nothing, because a partition looks the same.
		time.Sleep(2 * lifecycle.GiveUpDelay)
		if s := nodes[0].Status().Node; len(nodes[0].restarts) > 0 || !strings.Contains(s.Blocked, "does not respond, and no node has replaced it") {
			h.Errorf("step = %s, blocked by %q; want the node to wait for the missing pods", s.Step, s.Blocked)
		}
		for _, n := range nodes[1:] {
			h.wipe(n.num)
			nodes[n.num-1] = h.start(n.num, n.options...)
		}
		nodes[0] = nodes[0].awaitRestart(30*time.Second, lifecycle.Fork)
		defer stopAll(nodes...)
		h.awaitOneCluster(30*time.Second, nodes...)
		if o := nodes[2].Status().Cluster.Origin; o == nil || o.Cluster != id || !nodes[2].hasSilence("kept") {
			h.Errorf("origin = %+v, want a cluster that began from %s and has its silence (has the silence: %t)", o, id, nodes[2].hasSilence("kept"))
		}
	})
}
