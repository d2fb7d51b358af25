package auditlog_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"tocsin/cluster/auditlog"
	"tocsin/cluster/consensus"
	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

var (
	ann    = model.Actor{Name: "token:ann"}
	remove = command.Note("node.remove", "b", "")
)

func TestUnsuccessfulActionsAreListedUnderTheirAction(t *testing.T) {
	raft := fsmtest.NewLog(t)
	raft.Bootstrap("test")
	log := auditlog.New(raft.Machine, raft, slog.New(slog.DiscardHandler))
	log.RecordOrLog(t.Context(), ann, remove)
	log.RecordFailure(t.Context(), ann, remove, consensus.ErrRefused)
	log.RecordFailure(t.Context(), ann, remove, context.DeadlineExceeded)

	entries, err := log.Audit(model.AuditQuery{Action: "node.remove", Limit: 10})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range entries {
		got = append(got, e.Action+" "+e.Outcome)
	}
	if want := []string{"node.remove failed", "node.remove refused", "node.remove ok"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRecordOrLog(t *testing.T) {
	for err, wantLogged := range map[error]bool{errors.New("no quorum"): true, consensus.ErrBehind: false} {
		raft := fsmtest.NewLog(t)
		raft.Fail(err)
		var out strings.Builder
		auditlog.New(raft.Machine, raft, slog.New(slog.NewTextHandler(&out, nil))).RecordOrLog(t.Context(), ann, remove)
		if logged := strings.Contains(out.String(), "action=node.remove"); logged != wantLogged {
			t.Errorf("after error %q: logged = %t, want %t; log: %q", err, logged, wantLogged, out.String())
		}
	}
}
