// Package tcptime asks the kernel when data last went over a TCP connection. A
// process that stood still for a while cannot know that by itself. It also limits how
// long sent data may wait for its acknowledgement.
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

func since(c *net.TCPConn, of func(*unix.TCPInfo) uint32) (age time.Duration, ok bool) {
	if c == nil {
		return 0, false
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, false
	}
	err = raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil {
			age, ok = time.Duration(of(info))*time.Millisecond, true
		}
	})
	return age, ok && err == nil
}

// LimitUnacked has the kernel break c when sent data is not acknowledged within limit.
func LimitUnacked(c *net.TCPConn, limit time.Duration) {
	raw, err := c.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
	})
}
