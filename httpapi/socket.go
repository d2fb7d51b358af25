package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"time"

	"tocsin/httpapi/access"
)

// socketMode restricts the admin socket to the node's user and root.
const socketMode = 0o600

// maxSocketConnections limits the connections to the admin socket.
const maxSocketConnections = 64

// ErrSocketInUse is returned if another process is listening on the admin socket.
var ErrSocketInUse = errors.New("another process is listening on it")

// ListenSocket opens the admin socket at path, accessible only to its owner. It replaces a stale
// socket, and returns an error if path is any other kind of file.
func ListenSocket(path string) (net.Listener, error) {
	if err := removeStaleSocket(path); err != nil {
		return nil, fmt.Errorf("listen on the admin socket %s: %w", path, err)
	}
	// Set the mode before the file exists, so that no other user can connect in between.
	lc := net.ListenConfig{Control: setSocketMode}
	l, err := lc.Listen(context.Background(), "unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen on the admin socket %s: %w", path, err)
	}
	if err := os.Chmod(path, socketMode); err != nil {
		return nil, errors.Join(fmt.Errorf("listen on the admin socket %s: %w", path, err), l.Close())
	}
	return l, nil
}

func removeStaleSocket(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.Mode().Type() != fs.ModeSocket {
		return errors.New("the path exists and is not a socket")
	}
	if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
		_ = c.Close()
		return ErrSocketInUse
	}
	return os.Remove(path)
}

// ServeSocket serves requests on the admin socket until Shutdown is called, and then returns nil.
// Every caller has the admin role, so the file mode is the only access control. The socket has no
// TLS and no basic authentication. Requests may omit the route prefix, because local commands do
// not know it.
func (s *Server) ServeSocket(l net.Listener) error {
	s.gate.AnnounceSocket()
	srv := s.newHTTPServer()
	srv.Handler = withPrefix(s.prefix, s.socketHandler)
	srv.ConnState = newConnLimit(maxSocketConnections).track
	srv.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return access.WithPeer(ctx, access.PeerOf(c))
	}
	if _, ok := s.servers.add(srv); !ok {
		return l.Close()
	}
	if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP on %s: %w", l.Addr(), err)
	}
	return nil
}
