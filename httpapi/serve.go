package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/prometheus/exporter-toolkit/web"

	"tocsin/httpapi/access"
	"tocsin/httpapi/intake"
)

// The limits of connections. A body may take a minute; an answer five, so that
// a reader who stops reading does not hold a place for good (GET /alerts moves
// that end while the reader reads). Idle connections live longer than the five
// minutes after which Prometheus drops its own, so that neither side sends into
// a connection that the other is just closing.
const (
	readHeaderTimeout = 10 * time.Second
	readTimeout       = time.Minute
	writeTimeout      = 5 * time.Minute
	idleTimeout       = 6 * time.Minute
	maxHeaderBytes    = 64 << 10
)

// serving are the HTTP servers under way: one a listener, because
// exporter-toolkit changes the server that it is given.
type serving struct {
	mu     sync.Mutex
	all    []*http.Server
	closed bool
}

// HTTPServer is a new net/http server around Handler with the limits that this
// package wants. Serve makes its own.
func (s *Server) HTTPServer() *http.Server {
	return &http.Server{
		Handler:           s.handler,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnContext:       intake.WithConn,
		ConnState:         s.connLimit.note,
	}
}

// Serve answers requests on all listeners until Shutdown, then returns nil. It
// logs `msg="Listening on" address=…` for each. If one fails, all end, and the
// error is that one's. Call it once.
func (s *Server) Serve(listeners ...net.Listener) error {
	var wg sync.WaitGroup
	errs := make(chan error, len(listeners))
	for _, l := range listeners {
		srv, ok := s.serving.add(s.HTTPServer())
		if !ok {
			_ = l.Close()
			continue
		}
		wg.Go(func() { errs <- s.serveOne(l, srv) })
	}
	go func() {
		wg.Wait()
		close(errs)
	}()
	var failed error
	for err := range errs {
		if err != nil && failed == nil {
			failed = err
			s.serving.close()
		}
	}
	return failed
}

func (s *Server) serveOne(l net.Listener, srv *http.Server) error {
	err := web.Serve(l, srv, &web.FlagConfig{WebConfigFile: &s.opts.Web.ConfigFile}, s.opts.Logger)
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve HTTP on %s: %w", l.Addr(), err)
}

// Idle reports whether no connection from the network has a request in progress or has yet to send
// its first one.
func (s *Server) Idle() bool { return s.connLimit.allIdle() }

// Shutdown stops taking requests and waits for those under way until ctx ends;
// then it cuts them off and returns ctx's error.
func (s *Server) Shutdown(ctx context.Context) error {
	all := s.serving.stop()
	errs := make(chan error, len(all))
	for _, srv := range all {
		go func() {
			err := srv.Shutdown(ctx)
			if err != nil {
				_ = srv.Close()
			}
			errs <- err
		}()
	}
	var joined error
	for range all {
		joined = errors.Join(joined, <-errs)
	}
	if joined != nil {
		return fmt.Errorf("shut down the HTTP server: %w", joined)
	}
	return nil
}

func (v *serving) add(srv *http.Server) (*http.Server, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.closed {
		v.all = append(v.all, srv)
	}
	return srv, !v.closed
}

func (v *serving) stop() []*http.Server {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
	return v.all
}

func (v *serving) close() {
	for _, srv := range v.stop() {
		_ = srv.Close()
	}
}

// socketMode lets the node's own user in, and root.
const socketMode = 0o600

// socketConnections bounds the connections to the admin socket.
const socketConnections = 64

// ErrSocketInUse says that another process answers on the admin socket.
var ErrSocketInUse = errors.New("another process listens there")

// ListenSocket opens the admin socket at path, which only the owner may reach.
// What a process left there that is gone is taken away; anything but a socket is
// left alone.
func ListenSocket(path string) (net.Listener, error) {
	if err := clearSocket(path); err != nil {
		return nil, fmt.Errorf("listen on the admin socket %s: %w", path, err)
	}
	// The mode is set before there is a file, so that nobody comes in between.
	lc := net.ListenConfig{Control: ownersOnly}
	l, err := lc.Listen(context.Background(), "unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen on the admin socket %s: %w", path, err)
	}
	if err := os.Chmod(path, socketMode); err != nil {
		return nil, errors.Join(fmt.Errorf("listen on the admin socket %s: %w", path, err), l.Close())
	}
	return l, nil
}

func clearSocket(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.Mode().Type() != fs.ModeSocket {
		return errors.New("there is something that is no socket")
	}
	if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
		_ = c.Close()
		return ErrSocketInUse
	}
	return os.Remove(path)
}

// ServeSocket answers requests on the admin socket until Shutdown, then returns nil. Every
// caller on it is an admin: the mode of its file controls access. There is no TLS and there
// are no users on it, and paths need no route prefix: a command on the node does not know
// that.
func (s *Server) ServeSocket(l net.Listener) error {
	srv := s.HTTPServer()
	srv.Handler = withPrefix(s.prefix, s.admin)
	srv.ConnState = newConnLimit(socketConnections).note
	srv.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return access.WithPeer(ctx, access.PeerOf(c))
	}
	if _, ok := s.serving.add(srv); !ok {
		return l.Close()
	}
	if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP on %s: %w", l.Addr(), err)
	}
	return nil
}
