package transport

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"
)

// Handler handles one RPC request. It must return soon after ctx is canceled. A *RemoteError is
// sent to the caller unchanged, and any other error is sent as CodeUnknown.
type Handler func(ctx context.Context, kind uint8, body []byte) ([]byte, error)

// Server serves RPC requests from other nodes.
type Server struct {
	Handler Handler
	// MaxRunning limits the concurrent handlers per connection. At the limit, the server stops
	// reading from the connection. The default is 256.
	MaxRunning int
	// MaxConns limits the open connections. Further ones are closed immediately. The default is 64.
	MaxConns int
	// WriteTimeout limits the time to send one response. The default is 10 s.
	WriteTimeout time.Duration
	// IdleTimeout is how long a connection stays open without a request. The default is 10 min.
	IdleTimeout time.Duration
	// FrameTimeout limits the time from the first to the last byte of a request. The default is 10
	// s.
	FrameTimeout time.Duration
	// MaxBytes limits the total size of the requests that are being read or handled. If a request
	// would exceed the limit, its connection is closed. The default is 64 MiB.
	MaxBytes int
	Logger   *slog.Logger // default: discard
}

// Serve handles connections from l until ctx is canceled or l is closed. It returns after all
// handlers have returned.
func (s *Server) Serve(ctx context.Context, l net.Listener) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = l.Close() })
	defer stop()
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	conns := make(chan struct{}, orDefault(s.MaxConns, 64))
	quota := newBudget(orDefault(s.MaxBytes, 64<<20))
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		select {
		case conns <- struct{}{}:
			wg.Go(func() {
				defer func() { <-conns }()
				s.serveConn(ctx, c, quota)
			})
		default:
			_ = c.Close()
		}
	}
}

func (s *Server) serveConn(ctx context.Context, c net.Conn, quota *budget) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	defer c.Close()
	running := make(chan struct{}, orDefault(s.MaxRunning, 256))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	w := &frameWriter{conn: c, timeout: orDefault(s.WriteTimeout, 10*time.Second)}
	r := bufio.NewReaderSize(c, 64<<10)
	for {
		f, err := s.readRequest(c, r, quota)
		if err != nil {
			if (errors.Is(err, errBadFrame) || errors.Is(err, errOverBudget)) && s.Logger != nil {
				s.Logger.Warn("Closing RPC connection", "remote", c.RemoteAddr(), "err", err)
			}
			return
		}
		select {
		case running <- struct{}{}:
		case <-ctx.Done():
			quota.release(len(f.body))
			return
		}
		wg.Go(func() {
			defer func() { <-running; quota.release(len(f.body)) }()
			if _, err := w.write(s.handle(ctx, f)); err != nil {
				cancel()
			}
		})
	}
}

// readRequest reads the next request from c.
func (s *Server) readRequest(c net.Conn, r *bufio.Reader, quota *budget) (frame, error) {
	if err := c.SetReadDeadline(time.Now().Add(orDefault(s.IdleTimeout, 10*time.Minute))); err != nil {
		return frame{}, err
	}
	if _, err := r.Peek(1); err != nil {
		return frame{}, err
	}
	if err := c.SetReadDeadline(time.Now().Add(orDefault(s.FrameTimeout, 10*time.Second))); err != nil {
		return frame{}, err
	}
	return readFrame(r, quota)
}

func (s *Server) handle(ctx context.Context, f frame) frame {
	body, err := s.Handler(ctx, f.kind, f.body)
	if err == nil && len(body) <= MaxBody {
		return frame{id: f.id, kind: uint8(CodeOK), body: body}
	}
	remoteErr := &RemoteError{Code: CodeUnknown, Message: "response too large"}
	if err != nil && !errors.As(err, &remoteErr) {
		remoteErr.Message = err.Error()
	}
	return frame{id: f.id, kind: uint8(remoteErr.Code), body: []byte(remoteErr.Message)}
}

func orDefault[T int | time.Duration](v, d T) T {
	if v <= 0 {
		return d
	}
	return v
}
