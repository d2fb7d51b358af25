package cluster_test

import (
	"context"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// A change by a user leaves an audit entry on every node, whichever node proposed it. A change by
// Tocsin itself leaves none.
func TestProposeAs(t *testing.T) {
	bubble(t, func(h *harness) {
		nodes := h.trio()
		n := except(nodes, leaderOf(nodes...))[0]
		ctx := context.Background()
		put := func(name string) command.Command {
			return command.PutRecord{Record: model.RecordPolicy, Name: name}
		}
		ann := model.Actor{Name: "token:ann", Address: "10.0.0.9"}
		got, err := n.Raft.ProposeAs(ctx, ann, put("a"), command.As(put("b"), "policy.invent", "b", "why not"), command.Note("node.remove", "n9", ""))
		if err != nil || len(got) != 3 || got[0].Code != command.CodeOK || got[2].Code != command.CodeOK {
			h.Fatalf("got %+v, %v", got, err)
		}
		got, err = n.Raft.ProposeAs(ctx, model.Actor{}, put("c"), command.Note("node.remove", "n9", ""), command.As(put("d"), "x", "", ""))
		if err != nil || len(got) != 3 || got[0].Rev == 0 || got[2].Rev == 0 {
			h.Fatalf("without an actor: got %+v, %v", got, err)
		}
		for _, name := range []string{"a", "b", "c", "d"} {
			if _, ok := n.machine.View().Record(model.RecordPolicy, name); !ok {
				h.Errorf("there is no record %s", name)
			}
		}
		rows, err := n.machine.Audit(model.AuditQuery{Who: "ann"})
		if err != nil || len(rows) != 3 {
			h.Fatalf("the audit is %+v, %v", rows, err)
		}
		for i, want := range []string{"node.remove", "policy.invent", "policy.create"} {
			if a := rows[i]; a.Action != want || a.Who != ann || a.Node != n.ID() || a.Outcome != "ok" || a.Stamp == 0 {
				h.Errorf("entry %d is %+v", i, a)
			}
		}
		if rows, err := n.machine.Audit(model.AuditQuery{}); err != nil || len(rows) != 3 {
			h.Errorf("all entries are %+v, %v", rows, err)
		}
		h.sameState(nodes...)
		stopAll(nodes...)
	})
}
