package join_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/cluster/join"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

// fakeNode is a node that is waiting for a member. It responds to JoinAt with result and err.
type fakeNode struct {
	join.Cluster
	result model.JoinResult
	err    error
}

func (n *fakeNode) JoinAt(context.Context, model.JoinRequest) (model.JoinResult, error) {
	return n.result, n.err
}

func (*fakeNode) Status() (s model.Status) {
	s.Node.Waiting = "a member"
	return s
}

func newJoiner(t *testing.T, node *fakeNode, record datadir.Join) (j *join.Joiner, dir string) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	state := join.NewState(record, join.StateOptions{
		DataDir: dir, Inherited: new(atomic.Pointer[model.Inherited]), Now: time.Now, Logger: log,
	})
	return join.New(state, join.Options{Cluster: node, Members: node, Machine: fsmtest.NewLog(t).Machine, Logger: log}), dir
}

func TestJoinReportsRefusalAndRestart(t *testing.T) {
	node, request := &fakeNode{err: errors.New("the cluster is closed")}, model.JoinRequest{Address: "node1:9094"}
	j, _ := newJoiner(t, node, datadir.Join{})
	if _, err := j.Join(t.Context(), request); !errors.Is(err, node.err) {
		t.Errorf("refused join: got error %v, want the refusal", err)
	}
	node.result.Pending, node.err = true, nil
	if result, err := j.Join(t.Context(), request); err != nil || !result.Pending {
		t.Errorf("admitted join: Join() = %+v, %v; want a pending result", result, err)
	}
}

// The member that has admitted a node may fail before the node has joined.
func TestPendingJoinContinuesAtAnotherAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, request := &fakeNode{err: errors.New("the cluster is closed")}, model.JoinRequest{Address: "node2:9094"}
		j, dir := newJoiner(t, node, datadir.Join{Address: "node1:9094", KeptIn: "previous", ImportToken: "secret"})
		_, err := j.Join(t.Context(), request)
		if saved, _ := datadir.LoadJoin(dir); !errors.Is(err, node.err) || saved.Address == request.Address {
			t.Errorf("refused: got error %v and the record %+v, want the refusal and no change", err, saved)
		}
		node.err = nil
		if result, err := j.Join(t.Context(), request); err != nil || !result.Pending || !strings.Contains(result.Message, "waiting for a member") {
			t.Errorf("admitted: Join() = %+v, %v; want a pending result with the reason", result, err)
		}
		if saved, err := datadir.LoadJoin(dir); err != nil || saved.Address != request.Address || saved.ImportToken != "secret" || !saved.IsPending() {
			t.Errorf("LoadJoin() = %+v, %v; want the pending join with the new address", saved, err)
		}
	})
}
