package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"tocsin/cluster/transport"
)

func TestOutcomes(t *testing.T) {
	remoteError := func(v transport.Code) error { return &transport.RemoteError{Code: v, Message: "x"} }
	for _, c := range []struct {
		err  error
		want string
	}{
		{nil, "applied"},
		{raft.ErrNotLeader, "not_applied"},
		{raft.ErrLeadershipTransferInProgress, "not_applied"},
		{raft.ErrEnqueueTimeout, "not_applied"},
		{raft.ErrAbortedByRestore, "not_applied"},
		{errNotLeader, "not_applied"},
		{errNoLeader, "not_applied"},
		{transport.ErrNotSent, "not_applied"},
		{fmt.Errorf("%w: %w", transport.ErrNotSent, context.DeadlineExceeded), "not_applied"},
		{remoteError(transport.CodeNotLeader), "not_applied"},
		{remoteError(transport.CodeBusy), "not_applied"},

		{raft.ErrLeadershipLost, "unknown"},
		{raft.ErrRaftShutdown, "unknown"},
		{transport.ErrNoResponse, "unknown"},
		{fmt.Errorf("%w: %w", transport.ErrNoResponse, io.EOF), "unknown"},
		{remoteError(transport.CodeUnknown), "unknown"},
		{context.DeadlineExceeded, "unknown"},
		{context.Canceled, "unknown"},
		{ErrStorage, "unknown"}, // the sync may have succeeded
		{errDisconnected, "unknown"},
		{errors.New("write /raft/raft.db: no space left on device"), "unknown"},

		{ErrBusy, "hopeless"},
		{ErrTooLarge, "hopeless"},
		{ErrClosed, "hopeless"},
		{remoteError(transport.CodeRefused), "hopeless"},
	} {
		for _, err := range []error{c.err, wrapped(c.err)} {
			if got := outcomeOf(err).String(); got != c.want {
				t.Errorf("outcomeOf(%v) = %s, want %s", err, got, c.want)
			}
		}
	}
}

func wrapped(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("apply: %w", err)
}

// An error has the same outcome on the proposer as on the leader that returned it, unless a retry
// may succeed.
func TestRemoteErrorPreservesOutcome(t *testing.T) {
	for _, err := range []error{
		raft.ErrNotLeader, raft.ErrEnqueueTimeout, raft.ErrLeadershipLost, raft.ErrRaftShutdown,
		context.DeadlineExceeded, ErrStorage, ErrTooLarge, io.ErrUnexpectedEOF,
	} {
		onLeader, onProposer := outcomeOf(err), outcomeOf(toRemoteError(err))
		if onLeader != onProposer {
			t.Errorf("%v: %s on the leader, %s on the proposer; want the same outcome", err, onLeader, onProposer)
		}
	}
	// The leader's queue may have space later.
	if got := outcomeOf(toRemoteError(ErrBusy)); got != notApplied {
		t.Errorf("outcome of the leader's ErrBusy = %s on the proposer, want not_applied", got)
	}
}

func TestMissingLeaderIsNamedOnce(t *testing.T) {
	err := &NoQuorumError{Cause: errNoLeader}
	if want := (&NoQuorumError{}).Error(); err.Error() != want {
		t.Errorf("Error() = %q, want %q", err, want)
	}
}
