// Package tcptime asks the kernel when data last went over a TCP connection. A
// process that stood still for a while cannot know that by itself. It also tells a dead
// connection from one whose peer is only slow.
//
// It is a leaf: what the answer means is for whoever asks. Where the system does not
// report it, as all but Linux, nothing is known.
package tcptime

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// SinceSent is how long ago the kernel last sent something on c, for the first time
// or again; false if that is not known. It is exact to a few milliseconds. c may be
// nil.
func SinceSent(c *net.TCPConn) (time.Duration, bool) {
	return since(c, func(i *unix.TCPInfo) uint32 { return i.Last_data_sent })
}

// SinceReceived is how long ago the kernel last received something on c, as
// SinceSent.
func SinceReceived(c *net.TCPConn) (time.Duration, bool) {
	return since(c, func(i *unix.TCPInfo) uint32 { return i.Last_data_recv })
}

func since(c *net.TCPConn, of func(*unix.TCPInfo) uint32) (time.Duration, bool) {
	i := info(c)
	if i == nil {
		return 0, false
	}
	return time.Duration(of(i)) * time.Millisecond, true
}

// Stalled reports whether the peer has acknowledged nothing for limit, although data or window
// probes were sent to it since. Unlike TCP_USER_TIMEOUT, it does not count a peer that is alive
// and keeps its window closed. It is false if the system cannot tell.
func Stalled(c *net.TCPConn, limit time.Duration) bool {
	i := info(c)
	if i == nil || time.Duration(i.Last_ack_recv)*time.Millisecond < limit {
		return false
	}
	return i.Unacked > 0 && i.Last_data_sent <= i.Last_ack_recv || i.Probes >= 2
}

// info returns nil if c is nil or closed.
func info(c *net.TCPConn) (i *unix.TCPInfo) {
	if c == nil {
		return nil
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return nil
	}
	_ = raw.Control(func(fd uintptr) { // i stays nil after an error
		if got, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			i = got
		}
	})
	return i
}
