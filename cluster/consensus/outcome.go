package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"tocsin/cluster/transport"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// outcome says what is known of a proposal after an attempt.
type outcome uint8

const (
	// applied: the results are the state machine's.
	applied outcome = iota
	// notApplied: the cluster has not applied it and will not by itself, so
	// it may be tried again without a second look.
	notApplied
	// unknown: it may have been applied, or may still be.
	unknown
	// hopeless: not applied, and trying again will not help.
	hopeless
)

// String is a word for metrics.
func (o outcome) String() string {
	return [...]string{"applied", "not_applied", "unknown", "hopeless"}[o]
}

// errNotLeading says that this node does not lead, so nothing was proposed.
var errNotLeading = errors.New("this node does not lead")

// errNobodyLeads says that no leader is known, so nothing was proposed.
var errNobodyLeads = errors.New("no leader known")

// errRetired says that this node takes no part in Raft any more, so nothing was proposed.
var errRetired = errors.New("this node takes no part in the agreement any more")

// The errors after which nothing can have been applied. Each is only given where
// the proposal did not get into a log: Raft's ErrEnqueueTimeout only if its queue
// never took it, ErrNotLeader and ErrLeadershipTransferInProgress only before it
// is appended.
var certainlyNot = []error{
	raft.ErrNotLeader, raft.ErrLeadershipTransferInProgress, raft.ErrEnqueueTimeout, raft.ErrAbortedByRestore,
	transport.ErrNotSent, errNotLeading, errNobodyLeads, errRetired,
}

// The errors that trying again cannot cure, and that are given before anything
// is proposed.
var neverWill = []error{ErrBusy, ErrTooLarge, ErrClosed}

// outcomeOf is the one place that decides what an error means. What it does not
// know is unknown: a lost leadership, a shutdown of Raft (which answers so for
// committed entries too), a failed write of the log (the sync may have got
// through), a connection that broke, time that ran out.
func outcomeOf(err error) outcome {
	if err == nil {
		return applied
	}
	for _, e := range neverWill {
		if errors.Is(err, e) {
			return hopeless
		}
	}
	// An unknown outcome on the other side is unknown here, whatever it wraps.
	var refusal *transport.RemoteError
	if errors.As(err, &refusal) {
		switch refusal.Code {
		case transport.CodeNotLeader, transport.CodeBusy:
			return notApplied
		case transport.CodeRefused:
			return hopeless
		default:
			return unknown
		}
	}
	for _, e := range certainlyNot {
		if errors.Is(err, e) {
			return notApplied
		}
	}
	return unknown
}

// verdictOf is how the leader tells another node what became of a forwarded
// proposal.
func verdictOf(err error) *transport.RemoteError {
	switch outcomeOf(err) {
	case notApplied:
		return &transport.RemoteError{Code: transport.CodeNotLeader}
	case hopeless:
		if errors.Is(err, ErrBusy) || errors.Is(err, ErrClosed) {
			return &transport.RemoteError{Code: transport.CodeBusy, Message: err.Error()}
		}
		return &transport.RemoteError{Code: transport.CodeRefused, Message: err.Error()}
	default:
		return &transport.RemoteError{Code: transport.CodeUnknown, Message: err.Error()}
	}
}

var (
	// ErrNoQuorum says that nothing was applied because no leader could be
	// reached in time. The error is a *NoQuorumError.
	ErrNoQuorum = errors.New("no quorum")
	// ErrOutcomeUnknown says that time ran out while it was not known whether
	// the commands were or will be applied. Proposing the same commands again
	// is safe.
	ErrOutcomeUnknown = model.Errorf(model.ErrUnknownOutcome, "%v", model.ErrUnknownOutcome)
	// ErrBehind says that the commands were applied by the cluster, but this
	// node's state has not got there in time. The results come with it.
	ErrBehind = model.Errorf(model.ErrUnknownOutcome, "the cluster applied the write, but this node has not caught up with it yet")
	// ErrBusy says that nothing was applied because the queue is full.
	ErrBusy = model.Errorf(model.ErrUnavailable, "too many writes are waiting on this node; try again")
	// ErrTooLarge says that one proposal is larger than a Raft entry may be.
	ErrTooLarge = model.Errorf(model.ErrInvalid, "proposal too large")
	// ErrTooNew says that a command is newer than a member of the cluster. The error
	// is a *TooNewError.
	ErrTooNew = model.Errorf(model.ErrInvalid, "not every node of the cluster knows this yet")
	// ErrClaimNotLive says that the claim to renew has ended.
	ErrClaimNotLive = errors.New("claim is not live")
	// ErrRejected says that the state machine turned a command down.
	ErrRejected = errors.New("rejected by the state machine")
	// ErrUnknownPeer says that no such node is in the Raft configuration.
	ErrUnknownPeer = model.Errorf(model.ErrNotFound, "no such node in the cluster; `tocsin raft list-peers` shows the IDs and names of the members")
	// ErrRefused says that another node would not do what it was asked.
	ErrRefused = model.Errorf(model.ErrInvalid, "refused")
	// ErrClosed says that the node is stopping or has stopped.
	ErrClosed = model.Errorf(model.ErrUnavailable, "this node is stopping; use another node")
	// ErrStorage says that this node's disk failed or hangs, so that it takes
	// no part in Raft for now.
	ErrStorage = model.Errorf(model.ErrUnavailable, "this node's disk failed, so the node has left Raft for now; use another node")
)

// NoQuorumError is ErrNoQuorum with what a client can do about it.
type NoQuorumError struct {
	// Leader is the last known leader, "" if none. LeaderAPI is its API
	// address, if known.
	Leader    model.NodeID
	LeaderAPI string
	// Outside: this node is in no cluster, so trying again here is of no use before it is.
	Outside bool
	// DiskFailed is set if this node is out of Raft because of its disk. The others may have a quorum.
	DiskFailed bool
	// RetryAfter is when trying again makes sense, at least a second.
	RetryAfter time.Duration
	// Cause is the last error met, may be nil.
	Cause error
}

// Error says who leads, as far as is known.
func (e *NoQuorumError) Error() string {
	who := "no leader known"
	if e.Leader != "" {
		who = fmt.Sprintf("last known leader %s", e.Leader)
	}
	if e.Cause == nil {
		return fmt.Sprintf("%v: %s", ErrNoQuorum, who)
	}
	return fmt.Sprintf("%v: %s: %v", ErrNoQuorum, who, e.Cause)
}

// Is makes errors.Is(err, ErrNoQuorum) hold.
func (e *NoQuorumError) Is(target error) bool { return target == ErrNoQuorum }

// Unwrap returns the error that clients see, a *model.Error that wraps e.Cause.
func (e *NoQuorumError) Unwrap() error {
	var public *model.Error
	switch {
	case e.Outside:
		public = &model.Error{Kind: model.ErrUnavailable, Message: "nothing was written: this node is in no cluster, which silences and the configuration need; alerts are still accepted and notifications sent"}
	case e.DiskFailed:
		public = &model.Error{Kind: model.ErrUnavailable, Message: "nothing was written: this node's disk has failed; use another node"}
	default:
		public = model.NoQuorum(cmp.Or(e.LeaderAPI, string(e.Leader)))
	}
	public.RetryAfter, public.Cause = e.RetryAfter, e.Cause
	return public
}

// Command versions. The state says which one every member knows; nothing newer is
// proposed, because a member that does not know a command has to stop.

// TooNewError is ErrTooNew with what has to be done.
type TooNewError struct {
	// Need is the command version that was needed, Have the one that all
	// members know.
	Need, Have uint32
	// Old are the members that know less than Need, by name, with the version
	// of their program; none if they have only not been asked yet.
	Old []string
}

// Error names the nodes that are too old.
func (e *TooNewError) Error() string {
	if len(e.Old) == 0 {
		return fmt.Sprintf("%v: it needs command version %d, and the cluster is about to go from %d to it; try again in a moment", ErrTooNew, e.Need, e.Have)
	}
	return fmt.Sprintf("%v: it needs command version %d, and %s cannot apply that; upgrade it, or remove it from the cluster, and try again",
		ErrTooNew, e.Need, strings.Join(e.Old, " and "))
}

// Unwrap returns ErrTooNew.
func (e *TooNewError) Unwrap() error { return ErrTooNew }

// CommandVersion is the newest that may be proposed.
func (r *Raft) CommandVersion() uint32 { return max(1, r.opts.Machine.View().MinVersion()) }

// checkVersion is an error if a member does not know one of cmds.
func (r *Raft) checkVersion(cmds []command.Command) error {
	need, have := command.Since(cmds...), r.CommandVersion()
	if need <= have {
		return nil
	}
	e := &TooNewError{Need: need, Have: have}
	for node := range r.opts.Machine.View().Nodes() {
		if node.Commands < need {
			e.Old = append(e.Old, fmt.Sprintf("node %s (tocsin %s)", cmp.Or(node.Name, string(node.ID)), cmp.Or(node.Version, "of unknown version")))
		}
	}
	return e
}

// NoQuorum returns true. It lets packages recognize the error without importing this one.
func (e *NoQuorumError) NoQuorum() bool { return true }
