package transport

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// MaxBody is the maximum size of a request or response in bytes. It leaves space for the largest
// log entry and its envelope.
const MaxBody = 9 << 20

// headerBytes is the size of a frame's header: the length of the rest of the frame (4 bytes), the
// request ID (8) and the kind (1). The body follows. In a response, the kind holds the Code.
const headerBytes = 4 + 8 + 1

// errBadFrame means that the peer does not speak the RPC protocol.
var errBadFrame = errors.New("malformed rpc frame")

type frame struct {
	id   uint64
	kind uint8
	body []byte
}

// appendFrame appends the encoding of f to b.
func appendFrame(b []byte, f frame) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(headerBytes-4+len(f.body)))
	b = binary.BigEndian.AppendUint64(b, f.id)
	b = append(b, f.kind)
	return append(b, f.body...)
}

var errOverBudget = errors.New("too many bytes of requests in memory")

// budget limits the total bytes of frames held in memory.
type budget struct{ remaining atomic.Int64 }

func newBudget(bytes int) *budget {
	b := &budget{}
	b.remaining.Store(int64(bytes))
	return b
}

func (b *budget) acquire(n int) bool {
	if b.remaining.Add(-int64(n)) >= 0 {
		return true
	}
	b.release(n)
	return false
}

func (b *budget) release(n int) { b.remaining.Add(int64(n)) }

// chunkBytes is how much of a body is read and charged to the budget at a time.
const chunkBytes = 64 << 10

// readFrame reads one frame and charges its body to quota, unless quota is nil. On success, the
// caller must release len(body) bytes when it is done with the frame.
func readFrame(r io.Reader, quota *budget) (frame, error) {
	var head [headerBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return frame{}, err
	}
	n := int(binary.BigEndian.Uint32(head[:])) - (headerBytes - 4)
	if n < 0 || n > MaxBody {
		return frame{}, fmt.Errorf("%w: body of %d bytes", errBadFrame, n)
	}
	f := frame{id: binary.BigEndian.Uint64(head[4:]), kind: head[12]}
	if n == 0 {
		return f, nil
	}
	var err error
	f.body, err = readBody(r, n, quota)
	return f, err
}

// readBody reads n bytes. It allocates as data arrives, so that a peer cannot tie up memory just by
// announcing a large body.
func readBody(r io.Reader, n int, quota *budget) ([]byte, error) {
	var body bytes.Buffer
	body.Grow(min(n, chunkBytes))
	held := 0
	for held < n {
		part := min(chunkBytes, n-held)
		err := errOverBudget
		if quota == nil || quota.acquire(part) {
			held += part
			_, err = io.CopyN(&body, r, int64(part))
		}
		if err != nil {
			if quota != nil {
				quota.release(held)
			}
			return nil, err
		}
	}
	return body.Bytes(), nil
}

// frameWriter serializes frame writes from several goroutines.
type frameWriter struct {
	mu      sync.Mutex // guards buf and writes to conn
	conn    net.Conn
	timeout time.Duration
	buf     []byte
}

// write sends f. wroteAll is set if the connection accepted the entire frame, even if err is not
// nil.
func (w *frameWriter) write(f frame) (wroteAll bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.buf = appendFrame(w.buf[:0], f)
	if cap(w.buf) > 1<<20 {
		defer func() { w.buf = nil }()
	}
	if err := w.conn.SetWriteDeadline(time.Now().Add(w.timeout)); err != nil {
		return false, err
	}
	n, err := w.conn.Write(w.buf)
	return n == len(w.buf), err
}
