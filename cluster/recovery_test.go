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
func (n *node) settled(k model.DeliveryKey, t model.Token) {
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
	bubble(t, func(h *harness) {
		nodes := h.trio()
		nodes[0].put("kept")
		nodes[0].settled(key("told"), token(1))
		if _, err := nodes[1].claim(key("claimed"), token(2)); err != nil {
			h.Fatal(err)
		}
		h.sameState(nodes...)
		id, backup, view := nodes[0].Status().Cluster.ID, nodes[0].snapshot(), nodes[0].machine.View()
		nodes[0].put("after the backup")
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
		into := h.dataDir(4)
		into.Actor = model.Actor{Name: "unix:7"}
		f, err := into.Bootstrap(bytes.NewReader(backup))
		if err != nil {
			h.Fatal(err)
		}
		if f.Cluster != id || f.Index != view.Index() || f.StateHash != view.StateHash() || f.Doubted != 2 || f.Nodes != 3 {
			h.Errorf("Bootstrap() = %+v, want the backup's cluster and state, 2 uncertain entries and 3 dropped nodes", f)
		}
		a := h.start(4)
		<-a.Ready()
		b, c := h.start(5, peers(4)), h.start(6, peers(4))
		<-b.Ready()
		<-c.Ready()
		h.until(20*time.Second, "three voters", func() bool { return a.Peers.Quorum().Voters == 3 })
		c.put("new")
		h.sameState(a, b, c)
		for _, n := range []*node{a, b, c} {
			if rows, err := n.machine.Audit(model.AuditQuery{Action: "cluster.found"}); err != nil || len(rows) != 1 || rows[0].Who.Name != "unix:7" || rows[0].Node != f.Node {
				h.Errorf("node %d: Audit() = %+v, %v; want one entry by unix:7 on the first node", n.i, rows, err)
			}
			if n.Status().Cluster.ID != id || !n.has("kept") || n.has("after the backup") || !n.has("new") {
				h.Errorf("node %d is in cluster %s, want cluster %s with the silences of the backup and the new one only", n.i, n.Status().Cluster.ID, id)
			}
			for _, name := range []string{"told", "claimed"} {
				e, ok := n.Ledger.Entry(key(name))
				if !ok || e.Claim != nil || len(e.Must) > 0 || len(e.Maybe) != 2 {
					h.Errorf("node %d: entry %q = %+v, want no claim and both alerts in Maybe", n.i, name, e)
				}
			}
		}
		h.until(10*time.Second, "the old nodes are gone", func() bool {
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
	bubble(t, func(h *harness) {
		nodes := h.trio()
		nodes[0].put("kept")
		nodes[0].settled(key("told"), token(1))
		h.sameState(nodes...)
		if _, err := h.dataDir(1).Inspect(); !errors.Is(err, store.ErrLocked) {
			h.Errorf("Inspect() of a running node = %v, want ErrLocked", err)
		}
		id, self := nodes[0].Status().Cluster.ID, nodes[0].ID()
		nodes[2].stop()
		nodes[1].put("while one is away")
		h.sameState(nodes[0], nodes[1])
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
		again, err := h.dataDir(1).Inspect()
		if err != nil || again.StateHash != s.StateHash || again.LastIndex != s.LastIndex {
			h.Errorf("second Inspect() = %+v, %v; want the same result", again, err)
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
		if twice, err := h.dataDir(1).MakeOnlyVoter(); err != nil || !twice.NothingToDo {
			h.Errorf("second MakeOnlyVoter() = %+v, %v; want nothing to do", twice, err)
		}
		h.net.Heal()
		a := h.start(1)
		<-a.Ready()
		if a.ID() != self || a.Status().Cluster.ID != id || !a.has("kept") || !a.has("while one is away") {
			h.Errorf("restarted as node %s of cluster %s, want the same IDs and both silences", a.ID(), a.Status().Cluster.ID)
		}
		if e, ok := a.Ledger.Entry(key("told")); !ok || len(e.Must) > 0 || len(e.Maybe) != 2 {
			h.Errorf("ledger entry = %+v, want both alerts in Maybe", e)
		}
		a.put("alone")
		rows, err := a.machine.Audit(model.AuditQuery{Action: "cluster.recover"})
		if err != nil || len(rows) != 1 || rows[0].Who.Name != "unix:7" || rows[0].Target != string(self) || rows[0].Outcome != "ok" ||
			!strings.Contains(rows[0].Detail, string(older.Node)) || strings.Contains(rows[0].Detail, string(self)) {
			h.Errorf("Audit() = %+v, %v; want one entry by unix:7 that lists the nodes left behind", rows, err)
		}

		was, err := h.dataDir(3).Rejoin()
		if err != nil || was.NothingToDo || was.NewID == was.Node {
			h.Fatalf("Rejoin() = %+v, %v; want a new ID", was, err)
		}
		if twice, err := h.dataDir(3).Rejoin(); err != nil || !twice.NothingToDo || twice.NewID != was.NewID {
			h.Errorf("second Rejoin() = %+v, %v; want nothing to do", twice, err)
		}
		c := h.start(3, peers(1))
		<-c.Ready()
		h.until(20*time.Second, "two voters", func() bool { return a.Peers.Quorum().Voters == 2 })
		if c.ID() != was.NewID || !c.has("alone") {
			h.Errorf("the node rejoined as %s, want %s with the survivor's silence", c.ID(), was.NewID)
		}
		h.sameState(a, c)
		stopAll(c, a)
	})
}

// After a recovery, nodes whose configuration has no secrets can join as they could after the first
// bootstrap, no matter how old the cluster is.
func TestJoinAfterRecovery(t *testing.T) {
	guide := func(h *harness) []*node {
		a := h.start(1, secure)
		<-a.Ready()
		b, c := h.start(2, secure, peers(1)), h.start(3, secure, peers(1, 2))
		h.until(10*time.Second, "three voters", func() bool { return b.isReady() && c.isReady() && a.Peers.Quorum().Voters == 3 })
		h.sameState(a, b, c)
		return []*node{a, b, c}
	}
	t.Run("from a backup", func(t *testing.T) {
		bubble(t, func(h *harness) {
			nodes := guide(h)
			backup := nodes[0].snapshot()
			stopAll(nodes...)
			time.Sleep(2 * time.Hour)
			if _, err := h.dataDir(4).Bootstrap(bytes.NewReader(backup)); err != nil {
				h.Fatal(err)
			}
			a := h.start(4, secure)
			<-a.Ready()
			b, c := h.start(5, secure, peers(4)), h.start(6, secure, peers(4, 5))
			h.until(10*time.Second, "the other nodes join", func() bool { return b.isReady() && c.isReady() })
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
		bubble(t, func(h *harness) {
			for _, n := range guide(h) {
				n.kill()
			}
			h.net.Heal()
			time.Sleep(2 * time.Hour)
			if _, err := h.dataDir(1).MakeOnlyVoter(); err != nil {
				h.Fatal(err)
			}
			a := h.start(1, secure)
			<-a.Ready()
			for _, i := range []int{2, 3} {
				if _, err := h.dataDir(i).Rejoin(); err != nil {
					h.Fatal(err)
				}
			}
			b, c := h.start(2, secure, peers(1)), h.start(3, secure, peers(1))
			h.until(10*time.Second, "the other nodes join", func() bool { return b.isReady() && c.isReady() })
			if p := a.CA.JoinPolicy(); len(p.Unproven) > 0 {
				h.Errorf("unproven nodes = %+v, want none", p.Unproven)
			}
			stopAll(a, b, c)
		})
	})
}
