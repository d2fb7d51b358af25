//go:build !linux

package tcptime

import (
	"net"
	"time"
)

// SinceSent is not known here.
func SinceSent(*net.TCPConn) (time.Duration, bool) { return 0, false }

// SinceReceived is not known here.
func SinceReceived(*net.TCPConn) (time.Duration, bool) { return 0, false }

// Stalled is not known here.
func Stalled(*net.TCPConn, time.Duration) bool { return false }
