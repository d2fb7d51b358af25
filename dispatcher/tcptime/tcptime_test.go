package tcptime_test

import (
	"net"
	"runtime"
	"testing"
	"time"

	"tocsin/dispatcher/tcptime"
)

// The times of the last send and the last receive are independent.
func TestSince(t *testing.T) {
	if _, ok := tcptime.SinceSent(nil); ok {
		t.Error("got a result for a nil connection")
	}
	a, b := connectedPair(t)
	transfer := func(from, to net.Conn) {
		t.Helper()
		if _, err := from.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		if _, err := to.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
	}
	const pause = 300 * time.Millisecond
	transfer(a, b)
	time.Sleep(pause) // the kernel keeps these times, so a fake clock would not work
	transfer(b, a)
	received, receivedOK := tcptime.SinceReceived(a)
	sent, sentOK := tcptime.SinceSent(a)
	if runtime.GOOS != "linux" {
		if sentOK || receivedOK {
			t.Error("got a result on an unsupported system")
		}
		return
	}
	if slack := 50 * time.Millisecond; !sentOK || !receivedOK || sent-received < pause-slack {
		t.Errorf("SinceSent() = %v, %v and SinceReceived() = %v, %v; want both known, and %v apart", sent, sentOK, received, receivedOK, pause)
	}
}

func connectedPair(t *testing.T) (a, b *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	s, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = c.Close(), s.Close() })
	return c.(*net.TCPConn), s.(*net.TCPConn)
}

// A peer that does not read keeps its window closed, but it is alive.
func TestClosedWindowIsNotStalled(t *testing.T) {
	a, _ := connectedPair(t)
	_ = a.SetWriteDeadline(time.Now().Add(500 * time.Millisecond)) // the write blocks in the kernel, so this needs real time
	for chunk := make([]byte, 1<<20); ; {
		if _, err := a.Write(chunk); err != nil {
			break
		}
	}
	if tcptime.Stalled(a, 50*time.Millisecond) || tcptime.Stalled(nil, 0) {
		t.Error("a connection with a closed window counts as stalled")
	}
}
