package transport

import (
	"io"
	"net"
	"time"
)

const (
	lingerTimeout = time.Second
	lingerBytes   = 16 << 10
)

// Linger gives the peer time to read the last response before c is closed. If a TCP connection is
// closed while it has unread input, it is reset, and the peer loses any data that it has not read
// yet.
func Linger(c net.Conn) {
	c = unwrapConn(c)
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_ = c.SetDeadline(time.Now().Add(lingerTimeout))
	_, _ = io.CopyN(io.Discard, c, lingerBytes)
}
