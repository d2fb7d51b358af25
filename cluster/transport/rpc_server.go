package transport

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// bodyTimeout limits the time from the header of a request or response to the end of its body.
const bodyTimeout = 10 * time.Second

// Handler handles one request. It must return soon after ctx is canceled, which happens if the caller
// gives up. A *RemoteError is sent to the caller unchanged, and any other error is sent as
// CodeUnknown.
type Handler func(ctx context.Context, body []byte) ([]byte, error)

// Routes maps each route to its handler.
type Routes map[Route]Handler

// Server serves requests from other nodes.
type Server struct {
	Routes Routes
	// MaxRunning limits the concurrent requests per connection. The default is 256.
	MaxRunning int
	// MaxConns limits the open connections. Further ones are closed immediately. The default is 64.
	MaxConns int
	// MaxBytes limits the total size of the requests that are being read or handled. A request that
	// would exceed the limit gets CodeBusy. The default is 64 MiB.
	MaxBytes int64
	// WriteTimeout limits the time for which a write may make no progress. The default is 10 s.
	WriteTimeout time.Duration
	// IdleTimeout is how long a connection stays open without a request. The default is 10 min.
	IdleTimeout time.Duration
	Logger      *slog.Logger // default: discard
}

// Serve handles connections from l until ctx is canceled or l is closed. It returns after all
// handlers have returned.
func (s *Server) Serve(ctx context.Context, l net.Listener) {
	ctx, cancel := context.WithCancel(ctx)
	maxBytes := cmp.Or(s.MaxBytes, 64<<20)
	budget := semaphore.NewWeighted(maxBytes)
	mux := http.NewServeMux()
	for route, h := range s.Routes {
		mux.Handle(http.MethodPost+" "+string(route), serveRoute(ctx, h, budget))
	}
	var conns atomic.Int64
	srv := &http.Server{
		Handler: mux, Protocols: http2(), ReadTimeout: bodyTimeout, IdleTimeout: cmp.Or(s.IdleTimeout, 10*time.Minute),
		HTTP2:       &http.HTTP2Config{MaxConcurrentStreams: cmp.Or(s.MaxRunning, 256), WriteByteTimeout: cmp.Or(s.WriteTimeout, 10*time.Second)},
		BaseContext: func(net.Listener) context.Context { return ctx },
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				conns.Add(-1)
			} else if state == http.StateNew && conns.Add(1) > int64(cmp.Or(s.MaxConns, 64)) {
				_ = c.Close()
			}
		},
		ErrorLog: slog.NewLogLogger(cmp.Or(s.Logger, slog.New(slog.DiscardHandler)).Handler(), slog.LevelDebug),
	}
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	_ = srv.Serve(l) // returns only once l is closed
	cancel()
	_ = srv.Close()
	// Close does not wait for handlers, but each of them holds a part of the budget.
	_ = budget.Acquire(context.WithoutCancel(ctx), maxBytes)
}

// serveRoute adapts h to net/http. The request counts against budget until h has returned.
func serveRoute(ctx context.Context, h Handler, budget *semaphore.Weighted) http.HandlerFunc {
	handle := func(r *http.Request) ([]byte, error) {
		cost := 1 + min(max(0, r.ContentLength), MaxBody)
		if ctx.Err() != nil || !budget.TryAcquire(cost) {
			return nil, &RemoteError{Code: CodeBusy, Message: "the node is stopping, or has too many bytes of requests in memory"}
		}
		defer budget.Release(cost)
		body, err := readBody(r.Body, r.ContentLength)
		if err != nil {
			return nil, &RemoteError{Code: CodeBusy, Message: "read the request: " + err.Error()}
		}
		return h(r.Context(), body)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := handle(r)
		status := http.StatusOK
		if err != nil {
			remote, ok := errors.AsType[*RemoteError](err)
			if !ok {
				remote = &RemoteError{Code: CodeUnknown, Message: err.Error()}
			}
			status, body = int(remote.Code), []byte(remote.Message)
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(bodyTimeout)) // HTTP/2 supports it
		w.WriteHeader(status)
		_, _ = w.Write(body) // the caller reports a lost response
	}
}
