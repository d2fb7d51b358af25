package proposer_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/proposer"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// fakeNode records the calls of a Proposer.
type fakeNode struct {
	joining, behind     bool
	catchUpErr, authErr error
	calls               []string
}

func (n *fakeNode) record(call string, err error) error {
	n.calls = append(n.calls, call)
	return err
}

func (n *fakeNode) ProposeAs(context.Context, model.Actor, ...command.Command) ([]command.Result, error) {
	return nil, n.record("propose", nil)
}
func (n *fakeNode) CatchUp(context.Context) error { return n.record("catch up", n.catchUpErr) }
func (n *fakeNode) IsInSync(context.Context) bool { return !n.behind }
func (n *fakeNode) Put(context.Context, command.Signed, model.Millis) error {
	return n.record("put offline", nil)
}
func (n *fakeNode) Flush(context.Context, string) { n.calls = append(n.calls, "flush") }

func (n *fakeNode) proposer() *proposer.Proposer {
	return proposer.New(proposer.Options{
		Node: "a", Raft: n, Offline: n, Now: time.Now,
		Joining:     func() bool { return n.joining },
		Revocable:   func(context.Context) bool { return true },
		Reauthorize: func(context.Context) error { return n.record("authorize", n.authErr) },
	})
}

var (
	ann  = model.Actor{Name: "token:ann"}
	note = command.Note("test", "target", "")
)

func TestPropose(t *testing.T) {
	for name, c := range map[string]struct {
		node    fakeNode
		actor   model.Actor
		calls   []string
		wantErr error
	}{
		"in sync":            {fakeNode{}, ann, []string{"authorize", "flush", "propose"}, nil},
		"behind":             {fakeNode{behind: true}, ann, []string{"catch up", "authorize", "flush", "propose"}, nil},
		"cannot catch up":    {fakeNode{behind: true, catchUpErr: consensus.ErrLagging}, ann, []string{"catch up"}, model.ErrUnavailable},
		"revoked token":      {fakeNode{authErr: model.ErrUnauthenticated}, ann, []string{"authorize"}, model.ErrUnauthenticated},
		"user during a join": {fakeNode{joining: true}, ann, nil, model.ErrUnavailable},
		"node during a join": {fakeNode{joining: true}, model.Actor{}, []string{"authorize", "flush", "propose"}, nil},
	} {
		_, err := c.node.proposer().Propose(t.Context(), c.actor, note)
		if !errors.Is(err, c.wantErr) || !slices.Equal(c.node.calls, c.calls) {
			t.Errorf("%s: got error %v and calls %q, want error %v and calls %q", name, err, c.node.calls, c.wantErr, c.calls)
		}
	}
}

// A node that lags behind a healthy cluster must not report a lost quorum, because the caller would
// then make the write offline.
func TestLaggingIsNotALostQuorum(t *testing.T) {
	n := fakeNode{behind: true, catchUpErr: &consensus.NoQuorumError{Cause: consensus.ErrLagging}}
	_, err := n.proposer().Propose(t.Context(), ann, note)
	if _, noQuorum := errors.AsType[*consensus.NoQuorumError](err); err == nil || noQuorum {
		t.Errorf("err = %v, want an error other than NoQuorumError", err)
	}
}

func TestProposeOfflineIsAuthorized(t *testing.T) {
	for _, n := range []fakeNode{{joining: true}, {authErr: model.ErrUnauthenticated}} {
		if err := n.proposer().ProposeOffline(t.Context(), ann, note); err == nil || slices.Contains(n.calls, "put offline") {
			t.Errorf("node %+v: ProposeOffline() = %v, want an error and no write", n, err)
		}
	}
}
