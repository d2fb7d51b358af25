package join_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"

	"tocsin/cluster/datadir"
	"tocsin/cluster/join"
	"tocsin/fsm/model"
)

// singleNode is the only member of its cluster. The other cluster responds with err.
type singleNode struct {
	join.Members
	err      error
	requests int
}

func (*singleNode) IsAlone() bool { return true }

func (n *singleNode) PrepareJoin(_ context.Context, r model.JoinRequest) (datadir.Join, error) {
	n.requests++
	return datadir.Join{Phase: datadir.JoinAdmitted, Address: r.Address}, n.err
}

func TestJoinRestartsOnceAfterAdmission(t *testing.T) {
	var (
		inherited atomic.Pointer[model.Inherited]
		restarts  int
		node      = &singleNode{err: errors.New("the cluster is closed")}
		request   = model.JoinRequest{Address: "node1:9094"}
	)
	state := join.NewState(datadir.Join{}, join.StateOptions{Inherited: &inherited})
	j := join.New(state, join.Options{Members: node, Restart: func() { restarts++ }, Logger: slog.New(slog.DiscardHandler)})

	if _, err := j.Join(t.Context(), request); !errors.Is(err, node.err) || restarts != 0 {
		t.Fatalf("refused join: got error %v and %d restarts, want the refusal and no restart", err, restarts)
	}
	node.err = nil
	inherited.Store(model.NewInherited())
	if _, err := j.Join(t.Context(), request); !errors.Is(err, model.ErrUnavailable) || restarts != 0 {
		t.Fatalf("join during an import from Alertmanager: got error %v and %d restarts, want ErrUnavailable and no restart", err, restarts)
	}
	inherited.Store(nil)
	for range 2 {
		if result, err := j.Join(t.Context(), request); err != nil || !result.Pending {
			t.Fatalf("admitted join: Join() = %+v, %v; want a pending result", result, err)
		}
	}
	if restarts != 1 || node.requests != 2 {
		t.Errorf("got %d restarts and %d requests, want 1 and 2", restarts, node.requests)
	}
}
