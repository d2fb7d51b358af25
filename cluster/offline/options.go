package offline

import (
	"context"
	"log/slog"

	"tocsin/cluster/gossip"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Ledger is the replicated state into which overlays and writes are merged.
type Ledger interface {
	Propose(ctx context.Context, cmds ...command.Command) ([]command.Result, error)
	// CatchUp waits until this node's state includes every acknowledged write.
	CatchUp(ctx context.Context) error
	// HasQuorum reports whether a leader is reachable, and this node has caught up with it.
	HasQuorum() bool
	IsLeader() bool
	// HasMember reports whether a node is in the Raft configuration.
	HasMember(id model.NodeID) bool
}

// Peers sends messages to the other nodes.
type Peers interface {
	// Members returns all known nodes, including this one.
	Members() []gossip.Member
	// Broadcast gossips a small message to all nodes. It replaces a queued message with the same
	// name.
	Broadcast(name string, message []byte)
	// Send sends one overlay to the node at address.
	Send(ctx context.Context, address string, overlay []byte) error
	// Swap sends an encoded bundle to the node at address, and returns that node's bundle.
	Swap(ctx context.Context, address string, all []byte) ([]byte, error)
}

// File persists this node's own overlays and writes. The Put and Drop methods do not wait for the
// disk. Sync returns when all earlier changes are durable.
type File interface {
	Overlays() ([]model.Overlay, error)
	PutOverlay(o model.Overlay)
	DropOverlay(o model.Overlay)
	Writes() ([][]byte, error)
	PutWrite(name string, b []byte)
	DropWrite(name string)
	Sync(ctx context.Context) error
}

// Options configures Deliveries. All fields except File and Authorize are required.
type Options struct {
	Self    model.NodeID
	Machine *fsm.Machine // this node's replica of the state
	Ledger  Ledger
	Peers   Peers
	File    File // if nil, data is kept only in memory
	Logger  *slog.Logger
	// Authorize checks a write against the access policy in this node's state. It returns an error
	// if the actor was not permitted to make the write at the given time. If Authorize is nil, all
	// writes are permitted.
	Authorize func(actor model.Actor, madeAt model.Millis) error
}
