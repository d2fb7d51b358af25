package ingest

import (
	"io"
	"net/http"
	"slices"
	"sync"

	"tocsin/dispatcher/alert"
)

// maxPreallocBytes limits the memory allocated for a body in advance, even if its Content-Length is
// larger.
const maxPreallocBytes = 1 << 20

// requestBuffers holds the memory of one request, for reuse by later ones.
type requestBuffers struct {
	body   []byte
	alerts []alert.Alert
}

var bufferPool = sync.Pool{New: func() any { return new(requestBuffers) }}

func (r *requestBuffers) release() {
	if cap(r.body) <= maxPreallocBytes {
		clear(r.alerts)
		bufferPool.Put(r)
	}
}

// readBody is like io.ReadAll, but reuses the given buffer. It allocates at most once if the
// Content-Length is known and is at most maxPreallocBytes.
func readBody(r *http.Request, body []byte) ([]byte, error) {
	size := min(max(r.ContentLength, 0), maxPreallocBytes)
	body = slices.Grow(body[:0], int(size)+1)
	for {
		if len(body) == cap(body) {
			body = slices.Grow(body, len(body)) // append would copy a large body five times
		}
		n, err := r.Body.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if err == io.EOF {
			return body, nil
		}
		if err != nil {
			return nil, err
		}
	}
}
