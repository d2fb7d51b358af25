//go:build !linux

package access

import "net"

// PeerOf returns an unknown peer, because this system does not report credentials.
func PeerOf(net.Conn) Peer { return Peer{UID: -1} }
