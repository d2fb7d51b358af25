package consensus

import (
	"net"
	"slices"
	"time"
)

const (
	// writeChunk is how many bytes of a request must be written to extend its deadline.
	writeChunk = 64 << 10
	// A write returns once the kernel has the bytes. It may hold up to maxSendBuffer of them, and
	// each chunk of those may take chunkTimeout to arrive.
	maxSendBuffer = 4 << 20
	chunkTimeout  = 4 * time.Second
)

// streamConn is a connection of a streamLayer. It extends the deadline of a large request for as long
// as its bytes are being sent. Raft gives a request the same time whatever its size, and repeats it
// from the start, so a follower behind a slow link would never get it.
//
// Raft uses a connection for one request at a time, and starts each with SetDeadline.
type streamConn struct {
	net.Conn
	layer *streamLayer

	deadline time.Time // zero on an accepted connection
	written  int       // bytes of the current request
}

// SetDeadline implements net.Conn.
func (c *streamConn) SetDeadline(t time.Time) error {
	c.deadline, c.written = t, 0
	return c.Conn.SetDeadline(t)
}

// Write implements net.Conn.
func (c *streamConn) Write(p []byte) (total int, err error) {
	for chunk := range slices.Chunk(p, writeChunk) {
		n, err := c.Conn.Write(chunk)
		total += n
		if err == nil {
			err = c.extendDeadline(n)
		}
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// extendDeadline records that n more bytes were written.
func (c *streamConn) extendDeadline(n int) error {
	c.written += n
	buffered := min(c.written, maxSendBuffer) / writeChunk
	if buffered == 0 || c.deadline.IsZero() {
		return nil
	}
	if t := time.Now().Add(raftIOTimeout + time.Duration(buffered)*chunkTimeout); t.After(c.deadline) {
		c.deadline = t
	}
	return c.Conn.SetDeadline(c.deadline)
}

// Close implements net.Conn.
func (c *streamConn) Close() error {
	c.layer.mu.Lock()
	delete(c.layer.conns, c)
	c.layer.mu.Unlock()
	return c.Conn.Close()
}
