//go:build !linux

package tcptime

import (
	"net"
	"time"
)

// SinceSent always returns false on this system.
func SinceSent(*net.TCPConn) (time.Duration, bool) { return 0, false }

// SinceReceived always returns false on this system.
func SinceReceived(*net.TCPConn) (time.Duration, bool) { return 0, false }

// Stalled always returns false on this system.
func Stalled(*net.TCPConn, time.Duration) bool { return false }
