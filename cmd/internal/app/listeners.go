package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/coreos/go-systemd/v22/activation"
	"github.com/mdlayher/vsock"

	"tocsin/httpapi"
)

// errNoSystemdSockets is returned if socket activation is enabled but systemd passed no sockets.
var errNoSystemdSockets = errors.New("systemd passed no sockets: is there a .socket unit?")

// listenWeb opens the API's listeners. If one fails, it closes those that it has already opened.
func listenWeb(w WebSettings) ([]net.Listener, error) {
	if w.SystemdSocket {
		ls, err := activation.Listeners()
		// Listeners returns nil for each descriptor that is not a stream socket.
		ls = slices.DeleteFunc(ls, func(l net.Listener) bool { return l == nil })
		if err == nil && len(ls) == 0 {
			err = errNoSystemdSockets
		}
		if err != nil {
			return nil, fmt.Errorf("--web.systemd-socket: %w", err)
		}
		return ls, nil
	}
	var open []net.Listener
	for _, address := range w.ListenAddresses {
		l, err := listenOne(address)
		if err != nil {
			closeListeners(open)
			return nil, listenError("--web.listen-address", address, err)
		}
		open = append(open, l)
	}
	return open, nil
}

func listenOne(address string) (net.Listener, error) {
	if !strings.HasPrefix(address, "vsock://") {
		return net.Listen("tcp", address)
	}
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(u.Port(), 10, 32)
	if err != nil {
		return nil, fmt.Errorf("port %q is not a number", u.Port())
	}
	return vsock.Listen(uint32(port), nil)
}

// listenError wraps err with the name of the flag to change.
func listenError(flag, address string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("listen on %s=%s: %w: stop the other program, or set another address with %s", flag, address, err, flag)
	}
	return fmt.Errorf("listen on %s=%s: %w", flag, address, err)
}

func closeListeners(ls []net.Listener) {
	for _, l := range ls {
		l.Close() // nothing was served on it
	}
}

// openListeners binds the API's addresses. It runs early, because later steps need the port, and
// because a port that is already in use is the most common reason for a failed start.
func (n *Node) openListeners() error {
	s := &n.opts.Settings
	n.listeners = n.opts.Overrides.Listeners
	if n.listeners == nil && !n.opts.Overrides.NoWeb {
		ls, err := n.opts.web.open(s.Web)
		if err != nil {
			return err
		}
		n.listeners = ls
		n.closers.push("HTTP listeners", closeTimeout, func(context.Context) error {
			closeListeners(ls)
			return nil
		})
	}
	external, err := externalURL(s.Web.ExternalURL, n.WebAddress())
	if err != nil {
		return err
	}
	n.externalURL = external
	return nil
}

// openAdminSocket opens the admin socket, or returns nil if it is disabled. A failure is only logged,
// because notifications do not need the socket.
func (n *Node) openAdminSocket() net.Listener {
	settings := n.opts.Settings
	settings.DataDir = n.opts.storagePath() // where clients look for the socket
	path := settings.adminSocketPath()
	if path == "" || n.opts.Overrides.Listeners != nil {
		return nil
	}
	l, err := listenAdminSocket(path, os.Getenv("RUNTIME_DIRECTORY"))
	if err == nil {
		n.opts.Logger.Info("Opened admin socket", "socket", l.Addr())
		return l
	}
	n.opts.Logger.Warn("Failed to open admin socket; administration needs a token",
		"err", err, "next", "set --web.admin-socket to a short, writable path on a local disk")
	return nil
}

// listenAdminSocket listens at path. Under systemd, commands also look in the service's runtime directory, so
// that gets a link, or the socket itself if path fails. `systemctl reload` then works with any data directory.
func listenAdminSocket(path, runtimeDir string) (net.Listener, error) {
	if runtimeDir == "" {
		return httpapi.ListenSocket(path)
	}
	usual := filepath.Join(runtimeDir, DefaultAdminSocket)
	if _, err := os.Readlink(usual); err == nil {
		_ = os.Remove(usual) // left by a restart within this process
	}
	l, err := httpapi.ListenSocket(path)
	if err != nil {
		return httpapi.ListenSocket(usual)
	}
	if target, err := filepath.Abs(path); err == nil {
		_ = os.Symlink(target, usual) // fails if the socket is there itself
	}
	return l, nil
}
