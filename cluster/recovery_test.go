package cluster_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/recovery"
	"tocsin/fsm/model"
	"tocsin/store"
)

func (h *harness) dataDir(i int) recovery.DataDir { return recovery.DataDir{Path: h.dir(i)} }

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

// Three empty machines continue from a backup under the same cluster ID, and earlier notifications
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
		id, backup, view := nodes[0].Status().Cluster.ID, nodes[0].snapshot(), nodes[0].machine.View()
		nodes[0].putSilence("after the backup")
		stopAll(nodes...)

		if _, err := h.dataDir(1).Bootstrap(bytes.NewReader(backup)); !errors.Is(err, recovery.ErrDirInUse) {
			h.Errorf("Bootstrap() in a used directory = %v, want ErrDirInUse", err)
		}
		for _, bad := range [][]byte{backup[:len(backup)/2], append(bytes.Clone(backup[:len(backup)-1]), 'x'), nil} {
			if _, err := h.dataDir(4).Bootstrap(bytes.NewReader(bad)); err == nil {
				h.Error("a damaged backup was accepted")
			}
			if left, _ := os.ReadDir(h.dir(4)); len(left) > 0 {
				h.Errorf("a failed Bootstrap() left %v, want an empty directory", left)
			}
		}
		dir := h.dataDir(4)
		dir.Actor = model.Actor{Name: "unix:7"}
		result, err := dir.Bootstrap(bytes.NewReader(backup))
		if err != nil {
			h.Fatal(err)
		}
		if result.Cluster != id || result.Index != view.Index() || result.StateHash != view.StateHash() || result.Doubted != 2 || result.Nodes != 3 {
			h.Errorf("Bootstrap() = %+v, want the backup's cluster and state, 2 uncertain entries and 3 dropped nodes", result)
		}
		a := h.start(4)
		<-a.Ready()
		b, c := h.start(5, withPeers(4)), h.start(6, withPeers(4))
		<-b.Ready()
		<-c.Ready()
		h.waitFor(20*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 })
		c.putSilence("new")
		h.assertSameState(a, b, c)
		for _, n := range []*node{a, b, c} {
			if entries, err := n.machine.Audit(model.AuditQuery{Action: "cluster.found"}); err != nil || len(entries) != 1 || entries[0].Who.Name != "unix:7" || entries[0].Node != result.Node {
				h.Errorf("node %d: Audit() = %+v, %v; want one entry by unix:7 on the first node", n.num, entries, err)
			}
			if n.Status().Cluster.ID != id || !n.hasSilence("kept") || n.hasSilence("after the backup") || !n.hasSilence("new") {
				h.Errorf("node %d is in cluster %s, want cluster %s with the silences of the backup and the new one only", n.num, n.Status().Cluster.ID, id)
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

// Two of three machines are lost. The survivor continues alone with all its data, under the same
// cluster ID. The recovery is idempotent. If a lost node returns after all, it joins as a new node.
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
		result, err := dir.MakeOnlyVoter()
		if err != nil || result.NothingToDo || result.Doubted != 1 {
			h.Fatalf("MakeOnlyVoter() = %+v, %v; want one uncertain entry", result, err)
		}
		if _, err := os.Stat(filepath.Join(result.Backup, "raft", "raft.db")); err != nil {
			h.Errorf("the backup lacks the Raft log: %v", err)
		}
		if repeated, err := h.dataDir(1).MakeOnlyVoter(); err != nil || !repeated.NothingToDo {
			h.Errorf("second MakeOnlyVoter() = %+v, %v; want nothing to do", repeated, err)
		}
		h.net.Heal()
		a := h.start(1)
		<-a.Ready()
		if a.ID() != self || a.Status().Cluster.ID != id || !a.hasSilence("kept") || !a.hasSilence("while one is away") {
			h.Errorf("restarted as node %s of cluster %s, want the same IDs and both silences", a.ID(), a.Status().Cluster.ID)
		}
		if e, ok := a.Ledger.Entry(key("told")); !ok || len(e.Must) > 0 || len(e.Maybe) != 2 {
			h.Errorf("ledger entry = %+v, want both alerts in Maybe", e)
		}
		a.putSilence("alone")
		entries, err := a.machine.Audit(model.AuditQuery{Action: "cluster.recover"})
		if err != nil || len(entries) != 1 || entries[0].Who.Name != "unix:7" || entries[0].Target != string(self) || entries[0].Outcome != "ok" ||
			!strings.Contains(entries[0].Detail, string(older.Node)) || strings.Contains(entries[0].Detail, string(self)) {
			h.Errorf("Audit() = %+v, %v; want one entry by unix:7 that lists the nodes left behind", entries, err)
		}

		rejoined, err := h.dataDir(3).Rejoin()
		if err != nil || rejoined.NothingToDo || rejoined.NewID == rejoined.Node {
			h.Fatalf("Rejoin() = %+v, %v; want a new ID", rejoined, err)
		}
		if repeated, err := h.dataDir(3).Rejoin(); err != nil || !repeated.NothingToDo || repeated.NewID != rejoined.NewID {
			h.Errorf("second Rejoin() = %+v, %v; want nothing to do", repeated, err)
		}
		c := h.start(3, withPeers(1))
		<-c.Ready()
		h.waitFor(20*time.Second, "two voters", func() bool { return a.Peers.Quorum().Voters == 2 })
		if c.ID() != rejoined.NewID || !c.hasSilence("alone") {
			h.Errorf("the node rejoined as %s, want %s with the survivor's silence", c.ID(), rejoined.NewID)
		}
		h.assertSameState(a, c)
		stopAll(c, a)
	})
}

// After a recovery, nodes whose configuration has no secrets can join as they could after the first
// bootstrap, no matter how old the cluster is.
func TestJoinAfterRecovery(t *testing.T) {
	startOpenCluster := func(h *harness) []*node {
		a := h.start(1, withTLS)
		<-a.Ready()
		b, c := h.start(2, withTLS, withPeers(1)), h.start(3, withTLS, withPeers(1, 2))
		h.waitFor(10*time.Second, "three voters", func() bool { return b.isReady() && c.isReady() && a.Peers.Quorum().Voters == 3 })
		h.assertSameState(a, b, c)
		return []*node{a, b, c}
	}
	t.Run("from a backup", func(t *testing.T) {
		inBubble(t, func(h *harness) {
			nodes := startOpenCluster(h)
			backup := nodes[0].snapshot()
			stopAll(nodes...)
			time.Sleep(2 * time.Hour)
			if _, err := h.dataDir(4).Bootstrap(bytes.NewReader(backup)); err != nil {
				h.Fatal(err)
			}
			a := h.start(4, withTLS)
			<-a.Ready()
			b, c := h.start(5, withTLS, withPeers(4)), h.start(6, withTLS, withPeers(4, 5))
			h.waitFor(10*time.Second, "the other nodes join", func() bool { return b.isReady() && c.isReady() })
			if err := a.remove(c.ID()); err != nil {
				h.Fatal(err)
			}
			if p := a.CA.JoinPolicy(); !p.OpenUntil.IsZero() || len(p.Unproven) != 1 {
				h.Errorf("after the third node has left: policy = %+v, want no open period and only %s unproven", p, b.ID())
			}
			stopAll(a, b, c)
		})
	})
	t.Run("from a survivor", func(t *testing.T) {
		inBubble(t, func(h *harness) {
			for _, n := range startOpenCluster(h) {
				n.kill()
			}
			h.net.Heal()
			time.Sleep(2 * time.Hour)
			if _, err := h.dataDir(1).MakeOnlyVoter(); err != nil {
				h.Fatal(err)
			}
			a := h.start(1, withTLS)
			<-a.Ready()
			for _, i := range []int{2, 3} {
				if _, err := h.dataDir(i).Rejoin(); err != nil {
					h.Fatal(err)
				}
			}
			b, c := h.start(2, withTLS, withPeers(1)), h.start(3, withTLS, withPeers(1))
			h.waitFor(10*time.Second, "the other nodes join", func() bool { return b.isReady() && c.isReady() })
			if p := a.CA.JoinPolicy(); len(p.Unproven) > 0 {
				h.Errorf("unproven nodes = %+v, want none", p.Unproven)
			}
			stopAll(a, b, c)
		})
	})
}
