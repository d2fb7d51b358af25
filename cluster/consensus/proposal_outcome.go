package consensus

import (
	"errors"

	"github.com/hashicorp/raft"

	"tocsin/cluster/transport"
)

// outcome classifies the result of one attempt to propose.
type outcome uint8

const (
	// applied means that the state machine returned results.
	applied outcome = iota
	// notApplied means that the proposal was not and will not be applied, so a retry is safe.
	notApplied
	// unknown means that the proposal may have been applied, or may still be.
	unknown
	// notRetryable means that the proposal was not applied and a retry would fail too.
	notRetryable
)

// String returns the outcome's metric label.
func (o outcome) String() string {
	return [...]string{"applied", "not_applied", "unknown", "hopeless"}[o]
}

// errNotLeader means that nothing was proposed because this node is not the leader.
var errNotLeader = errors.New("this node is not the leader")

// errNoLeader means that nothing was proposed because no leader is known.
var errNoLeader = errors.New("no leader known")

// notAppliedErrors guarantee that the proposal was never appended to a log. Raft returns
// ErrEnqueueTimeout if its queue never accepted the proposal. It returns ErrNotLeader and
// ErrLeadershipTransferInProgress before it appends the proposal.
var notAppliedErrors = []error{
	raft.ErrNotLeader, raft.ErrLeadershipTransferInProgress, raft.ErrEnqueueTimeout, raft.ErrAbortedByRestore,
	transport.ErrNotSent, errNotLeader, errNoLeader,
}

// notRetryableErrors are returned before anything is proposed, and are not retried.
var notRetryableErrors = []error{ErrBusy, ErrTooLarge, ErrClosed}

// outcomeOf classifies err. All classification happens here. Any unlisted error means an unknown
// outcome, for example lost leadership, Raft's shutdown (which also fails committed entries), a
// failed log write (the sync may have succeeded), a broken connection, or a timeout.
func outcomeOf(err error) outcome {
	if err == nil {
		return applied
	}
	for _, e := range notRetryableErrors {
		if errors.Is(err, e) {
			return notRetryable
		}
	}
	// The leader's classification takes precedence over anything that err wraps.
	var remoteErr *transport.RemoteError
	if errors.As(err, &remoteErr) {
		switch remoteErr.Code {
		case transport.CodeNotLeader, transport.CodeBusy:
			return notApplied
		case transport.CodeRefused:
			return notRetryable
		default:
			return unknown
		}
	}
	for _, e := range notAppliedErrors {
		if errors.Is(err, e) {
			return notApplied
		}
	}
	return unknown
}

// toRemoteError converts the error of a forwarded proposal to the leader's response.
func toRemoteError(err error) *transport.RemoteError {
	switch outcomeOf(err) {
	case notApplied:
		return &transport.RemoteError{Code: transport.CodeNotLeader}
	case notRetryable:
		if errors.Is(err, ErrBusy) || errors.Is(err, ErrClosed) {
			return &transport.RemoteError{Code: transport.CodeBusy, Message: err.Error()}
		}
		return &transport.RemoteError{Code: transport.CodeRefused, Message: err.Error()}
	default:
		return &transport.RemoteError{Code: transport.CodeUnknown, Message: err.Error()}
	}
}
