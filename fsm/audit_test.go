package fsm_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func TestAudit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	r := openReplica(t, path)
	sign := func(stamp model.Millis, tok, actor string, c command.Command) command.Result {
		return r.applyCommands(stamp, command.SignedBy(model.Actor{Name: actor, Address: "10.0.0.1"}, "n2", token(tok), c))[0]
	}
	policy := func(base uint64, body string) command.Command {
		return command.PutRecord{Record: model.RecordPolicy, Name: "join", BaseRev: base, Body: []byte(body)}
	}
	if got := sign(10, "t1", "token:ann", policy(0, "open")); got.Code != command.CodeOK || got.Rev != 1 {
		t.Errorf("result of a signed command = %+v, want CodeOK at revision 1", got)
	}
	if got := sign(20, "t2", "unix:0", policy(0, "closed")); got.Code != command.CodeConflict {
		t.Errorf("result of a conflicting signed command = %+v, want CodeConflict", got)
	}
	sign(30, "t3", "local", command.Note("node.remove", "n3", "dead"))
	sign(40, "t3", "local", command.Note("node.remove", "n3", "dead"))
	want := []model.AuditEntry{
		{
			Seq: 3, Index: 3, Stamp: 30, Token: token("t3"), Who: model.Actor{Name: "local", Address: "10.0.0.1"}, Node: "n2",
			Action: "node.remove", Target: "n3", Outcome: "ok", Detail: "dead",
		},
		{
			Seq: 2, Index: 2, Stamp: 20, Token: token("t2"), Who: model.Actor{Name: "unix:0", Address: "10.0.0.1"}, Node: "n2",
			Action: "policy.create", Target: "join", Outcome: "conflict",
		},
		{
			Seq: 1, Index: 1, Stamp: 10, Token: token("t1"), Who: model.Actor{Name: "token:ann", Address: "10.0.0.1"}, Node: "n2",
			Action: "policy.create", Target: "join", Outcome: "ok",
		},
	}
	entries, err := r.Audit(model.AuditQuery{})
	if err != nil || !slices.Equal(entries, want) {
		t.Errorf("Audit = %+v, %v; want %+v", entries, err, want)
	}
	for _, f := range []struct {
		name string
		q    model.AuditQuery
		want []uint64
	}{
		{"by actor without a prefix", model.AuditQuery{Who: "ann"}, []uint64{1}},
		{"by actor with a prefix", model.AuditQuery{Who: "unix:0"}, []uint64{2}},
		{"by unknown actor", model.AuditQuery{Who: "bob"}, nil},
		{"by the noun of an action", model.AuditQuery{Action: "policy"}, []uint64{2, 1}},
		{"by action", model.AuditQuery{Action: "node.remove"}, []uint64{3}},
		{"by target", model.AuditQuery{Target: "join", Limit: 1}, []uint64{2}},
		{"since", model.AuditQuery{Since: 20}, []uint64{3, 2}},
		{"until", model.AuditQuery{Until: 20}, []uint64{1}},
		{"next page", model.AuditQuery{Before: 3, Limit: 1}, []uint64{2}},
	} {
		entries, err := r.Audit(f.q)
		var got []uint64
		for _, a := range entries {
			got = append(got, a.Seq)
		}
		if err != nil || !slices.Equal(got, f.want) {
			t.Errorf("%s: got entries %v, want %v (error: %v)", f.name, got, f.want, err)
		}
	}
	// A repeated proposal is still recognized after a restart or a snapshot restore.
	r.close()
	r = openReplica(t, path)
	sign(50, "t1", "token:ann", policy(0, "open"))
	restored := newReplica(t)
	if err := restored.Restore(bytes.NewReader(r.dump())); err != nil {
		t.Fatal(err)
	}
	r = restored
	sign(60, "t2", "unix:0", policy(0, "closed"))
	if got := r.View().AuditCount(); got != 3 {
		t.Errorf("AuditCount after repeated proposals = %d, want 3", got)
	}
}

func TestAuditIsBounded(t *testing.T) {
	r := newReplica(t)
	sign := func(from, to int) {
		for from < to {
			var cmds []command.Command
			for ; from < to && len(cmds) < command.MaxCommands; from++ {
				cmds = append(cmds, command.SignedBy(model.Actor{Name: "local"}, "n1", token(fmt.Sprint(from)), command.Note("a.b", "", "")))
			}
			r.applyCommands(1, cmds...)
		}
	}
	sign(0, fsm.MaxAuditEntries+3)
	entries, err := r.Audit(model.AuditQuery{Before: 6})
	if err != nil || len(entries) != 2 || entries[1].Seq != 4 {
		t.Errorf("entries before Seq 6 = %+v, %v; want only 5 and 4", entries, err)
	}
	entries, err = r.Audit(model.AuditQuery{Limit: 1})
	if err != nil || entries[0].Seq != fsm.MaxAuditEntries+3 {
		t.Errorf("newest entry = %+v, %v; want Seq MaxAuditEntries+3", entries, err)
	}
}
