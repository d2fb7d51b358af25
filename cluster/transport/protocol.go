package transport

import (
	"errors"
	"fmt"
	"net"
)

// The ALPN names of the protocols between nodes. Increase the version when a change is incompatible
// with older nodes.
const (
	ProtocolRaft     = "tocsin-raft/1"
	ProtocolRPC      = "tocsin-rpc/2"
	ProtocolExchange = "tocsin-exchange/2"
	// ProtocolEnroll is used by nodes that do not have the cluster key.
	ProtocolEnroll = "tocsin-enroll/2"
)

var (
	// errUnknownProtocol means that the protocol has no listener.
	errUnknownProtocol = errors.New("unknown protocol")
	// errMuxClosed means that the Mux or the protocol's listener was closed.
	errMuxClosed = fmt.Errorf("mux closed: %w", net.ErrClosed)
)

// ProtocolGossip identifies memberlist's streams. They do not use TLS, and are
// recognized by their first byte.
const ProtocolGossip = "gossip"

var errTooManyStreams = errors.New("too many gossip streams")
