package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"tocsin/fsm/model"
)

// diskFailureHint starts with the repair, because the node may be the only one.
const diskFailureHint = "free up or repair the disk, and retry, or use another node if there is one"

var (
	// ErrNoQuorum means that nothing was applied because no leader was reachable in time. The error
	// is a *NoQuorumError.
	ErrNoQuorum = errors.New("no quorum")
	// ErrOutcomeUnknown means that the proposal timed out and may still be applied. Proposing the
	// same commands again is safe.
	ErrOutcomeUnknown = model.Errorf(model.ErrUnknownOutcome, "%v", model.ErrUnknownOutcome)
	// ErrBehind means that the commands were committed, but this node did not apply them in time.
	// It is returned together with the results.
	ErrBehind = model.Errorf(model.ErrUnknownOutcome, "the cluster applied the write, but this node has not caught up with it yet")
	// ErrBusy means that nothing was applied because the proposal queue is full.
	ErrBusy = model.Errorf(model.ErrUnavailable, "too many writes are waiting on this node; try again")
	// ErrTooLarge means that a proposal exceeds the maximum size of a log entry.
	ErrTooLarge = model.Errorf(model.ErrInvalid, "proposal too large")
	// ErrTooNew means that a member does not support a command yet. The error is a *TooNewError.
	ErrTooNew = model.Errorf(model.ErrInvalid, "not supported by all nodes yet")
	// ErrClaimNotLive means that a claim cannot be renewed because it has ended.
	ErrClaimNotLive = errors.New("claim is not live")
	// ErrRejected means that the state machine rejected a command.
	ErrRejected = errors.New("rejected by the state machine")
	// ErrUnknownPeer means that a node is not in the Raft configuration.
	ErrUnknownPeer = model.Errorf(model.ErrNotFound,
		"no such node in the cluster; `tocsin raft list-peers` shows the IDs and names of the members")
	// ErrRefused means that another node refused a request.
	ErrRefused = model.Errorf(model.ErrInvalid, "refused")
	// ErrClosed means that the node is stopping or has stopped.
	ErrClosed = model.Errorf(model.ErrUnavailable, "this node is stopping; retry after it has restarted, or use another node if there is one")
	// ErrStorage means that this node has left Raft temporarily because its disk failed or hangs.
	// Its text is short because it prefixes the cause in the node's status and in startup errors.
	ErrStorage error = &model.Error{Kind: model.ErrUnavailable, Message: "disk failure", Hint: diskFailureHint}
)

// NoQuorumError is the detailed form of ErrNoQuorum.
type NoQuorumError struct {
	// Leader is the last known leader and LeaderAPI is its API address. Either may be empty.
	Leader    model.NodeID
	LeaderAPI string
	// NotMember is set if this node has not joined a cluster. Retries fail until it does.
	NotMember bool
	// DiskFailed is set if this node left Raft because of its disk. The other nodes may have a
	// quorum.
	DiskFailed bool
	// RetryAfter is the suggested delay before a retry, at least one second.
	RetryAfter time.Duration
	// Cause is the error of the last attempt. It may be nil.
	Cause error
}

// Error implements error.
func (e *NoQuorumError) Error() string {
	leader := errNoLeader.Error()
	if e.Leader != "" {
		leader = fmt.Sprintf("last known leader %s", e.Leader)
	}
	if e.Cause == nil || e.Cause.Error() == leader {
		return fmt.Sprintf("%v: %s", ErrNoQuorum, leader)
	}
	return fmt.Sprintf("%v: %s: %v", ErrNoQuorum, leader, e.Cause)
}

// Is reports whether target is ErrNoQuorum.
func (e *NoQuorumError) Is(target error) bool { return target == ErrNoQuorum }

// Unwrap returns the error that clients see, a *model.Error that wraps e.Cause.
func (e *NoQuorumError) Unwrap() error {
	var public *model.Error
	switch {
	case e.NotMember:
		public = &model.Error{
			Kind: model.ErrUnavailable,
			Message: "nothing was written: this node is in no cluster, which silences and the configuration need; " +
				"alerts are still accepted and notifications sent",
		}
	case e.DiskFailed:
		public = &model.Error{Kind: model.ErrUnavailable, Message: "nothing was written: this node's disk has failed; " + diskFailureHint}
	default:
		public = model.NoQuorum(cmp.Or(e.LeaderAPI, string(e.Leader)))
	}
	public.RetryAfter, public.Cause = e.RetryAfter, e.Cause
	return public
}

// TooNewError is the detailed form of ErrTooNew. A member must stop if it finds an unknown command
// in the log, so a command is proposed only once all members support it.
type TooNewError struct {
	// Need is the required command version, and Have is the version that all members support.
	Need, Have uint32
	// Old describes the members that do not support Need. It is empty if all members support it,
	// but the cluster has not raised its version yet.
	Old []string
}

// Error names the nodes that are too old.
func (e *TooNewError) Error() string {
	if len(e.Old) == 0 {
		return fmt.Sprintf("%v: it needs command version %d, and the cluster is about to upgrade from version %d; try again in a moment",
			ErrTooNew, e.Need, e.Have)
	}
	return fmt.Sprintf("%v: it needs command version %d, and %s cannot apply it; upgrade it, or remove it from the cluster, and try again",
		ErrTooNew, e.Need, strings.Join(e.Old, " and "))
}

// Unwrap returns ErrTooNew.
func (e *TooNewError) Unwrap() error { return ErrTooNew }

// NoQuorum returns true. It lets packages recognize the error without importing this one.
func (e *NoQuorumError) NoQuorum() bool { return true }
