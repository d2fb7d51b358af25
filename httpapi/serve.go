package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/exporter-toolkit/web"

	"tocsin/httpapi/ingest"
)

// Connection limits.
//
// writeTimeout keeps a client that stops reading from holding a GET slot forever. GET /alerts
// extends the timeout while the client makes progress.
//
// Prometheus closes idle connections after five minutes. idleTimeout is longer, so that Prometheus
// never writes to a connection while the server is closing it.
const (
	readHeaderTimeout = 10 * time.Second
	readTimeout       = time.Minute
	writeTimeout      = 5 * time.Minute
	idleTimeout       = 6 * time.Minute
	maxHeaderBytes    = 64 << 10
)

// serverSet holds the running HTTP servers. Each listener has its own server, because
// exporter-toolkit modifies the http.Server passed to it.
type serverSet struct {
	mu     sync.Mutex
	all    []*http.Server
	closed bool
}

// newHTTPServer returns an http.Server for one network listener.
func (s *Server) newHTTPServer() *http.Server {
	return &http.Server{
		Handler:           s.handler,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnContext:       ingest.WithConn,
		ConnState:         s.connLimit.track,
	}
}

// Serve serves requests on all listeners until Shutdown is called, and then returns nil. It logs
// `msg="Listening on" address=…` for each listener. If one listener fails, Serve closes the rest
// and returns that error. It must be called at most once.
func (s *Server) Serve(listeners ...net.Listener) error {
	var wg sync.WaitGroup
	errs := make(chan error, len(listeners))
	for _, l := range listeners {
		srv, ok := s.servers.add(s.newHTTPServer())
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
	var firstErr error
	for err := range errs {
		if err != nil && firstErr == nil {
			firstErr = err
			s.servers.close()
		}
	}
	return firstErr
}

func (s *Server) serveOne(l net.Listener, srv *http.Server) error {
	err := web.Serve(l, srv, &web.FlagConfig{WebConfigFile: &s.opts.Web.ConfigFile}, s.opts.Logger)
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve HTTP on %s: %w", l.Addr(), err)
}

// Idle reports whether all connections from the network are between two requests. A new connection
// that has not sent a request yet is not idle.
func (s *Server) Idle() bool { return s.connLimit.allIdle() }

// Shutdown stops accepting requests and waits for the active ones. If ctx ends first, it closes
// their connections and returns ctx's error.
func (s *Server) Shutdown(ctx context.Context) error {
	all := s.servers.stop()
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

func (v *serverSet) add(srv *http.Server) (*http.Server, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.closed {
		v.all = append(v.all, srv)
	}
	return srv, !v.closed
}

func (v *serverSet) stop() []*http.Server {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
	return v.all
}

func (v *serverSet) close() {
	for _, srv := range v.stop() {
		_ = srv.Close()
	}
}
