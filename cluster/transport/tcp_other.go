//go:build !linux

package transport

import "net"

// tuneRetransmits does nothing on systems without TCP_USER_TIMEOUT.
func tuneRetransmits(net.Conn) {}
