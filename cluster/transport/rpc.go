package transport

import (
	"errors"
	"fmt"
)

// The kinds of RPC request. The numbers are part of the wire format. Followers respond to the kinds
// marked "leader only" with CodeNotLeader.
const (
	KindPropose     uint8 = iota + 1 // commit an envelope of commands; leader only
	KindRenew                        // renew a claim; leader only
	KindIndex                        // get the leader's applied index
	KindProgress                     // get the progress of a node's log
	KindJoin                         // add a member; leader only
	KindBootstrap                    // agree to bootstrap a cluster
	KindKeys                         // get the keys that a node uses
	KindTransfer                     // transfer leadership; leader only
	KindOverlay                      // deliver an overlay that is too large for gossip
	KindState                        // get a node's state and wall clock
	KindAskVoter                     // put an application-defined request to a voter
	KindOverlays                     // exchange all overlays
	KindExamine                      // get diagnostics of a node and its machine
	KindRemove                       // remove a member; leader only
	KindIdentify                     // get a node's identity, before joining a cluster
	KindChecksum                     // get the state checksum at a log index
	KindReadIndex                    // like KindIndex, but verify leadership first; leader only
	KindCheckJoin                    // check whether KindJoin would succeed; leader only
	KindStopping                     // announce that the sender is shutting down
	KindConfigFiles                  // get the checksums of a node's own configuration files
)

// Refusef returns a *RemoteError with CodeRefused, which tells the caller not to retry.
func Refusef(format string, args ...any) error {
	return &RemoteError{Code: CodeRefused, Message: fmt.Sprintf(format, args...)}
}

// Code is the status of an RPC response. The numbers are part of the wire format.
type Code uint8

// Response codes.
const (
	// CodeOK means that the request succeeded. The body is the result.
	CodeOK Code = iota
	// CodeNotLeader means that the request had no effect. The body is the leader's address, if the
	// node knows it.
	CodeNotLeader
	// CodeUnknown means that the request may have taken effect.
	CodeUnknown
	// CodeRefused means that the request had no effect and must not be retried. The body is the
	// reason.
	CodeRefused
	// CodeBusy means that the request had no effect and may be retried later.
	CodeBusy
)

// RemoteError is a response with a code other than CodeOK.
type RemoteError struct {
	Code Code
	// Message is the reason or, for CodeNotLeader, the leader's address.
	Message string
}

// Error implements error.
func (r *RemoteError) Error() string {
	switch r.Code {
	case CodeNotLeader:
		if r.Message == "" {
			return "peer is not the leader and knows no leader"
		}
		return "peer is not the leader; the leader is " + r.Message
	case CodeUnknown:
		return "peer does not know the outcome: " + r.Message
	case CodeBusy:
		return "peer is busy: " + r.Message
	default:
		return "peer refused: " + r.Message
	}
}

var (
	// ErrNotSent means that the peer cannot have received the request.
	ErrNotSent = errors.New("request was not sent")
	// ErrNoResponse means that the peer may have received the request, but no response arrived.
	ErrNoResponse = errors.New("no response")
)

func notSent(err error) error { return fmt.Errorf("%w: %w", ErrNotSent, err) }

func noResponse(err error) error { return fmt.Errorf("%w: %w", ErrNoResponse, err) }
