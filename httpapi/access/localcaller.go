package access

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"strings"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// Peer holds the credentials of a client of the admin socket.
type Peer struct {
	// UID is the user ID, or -1 if it is unknown.
	UID int
}

type peerKey struct{}

// WithPeer marks ctx as the context of a connection to the admin socket.
func WithPeer(ctx context.Context, p Peer) context.Context {
	return context.WithValue(ctx, peerKey{}, p)
}

// forwardingHeaders are the headers by which proxies mark a forwarded request.
var forwardingHeaders = [...]string{
	"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Forwarded-Server", "X-Real-Ip", "Via",
}

// identifyByAddress identifies the caller by its connection alone, ignoring credentials. A caller
// on the node's own machine is an admin, unless the connection could be the trusted proxy's. Any
// other caller is anonymous.
func (g *Gate) identifyByAddress(r *http.Request, snap *snapshot) caller {
	if p, ok := r.Context().Value(peerKey{}).(Peer); ok {
		name := "unix"
		if p.UID >= 0 {
			name += ":" + strconv.Itoa(p.UID)
		}
		return caller{actor: model.Actor{Name: name}, grants: []grant{{role: Admin}}}
	}
	if !snap.policy.LoopbackOff && isLocal(r) && !snap.configured.isFromProxy(r) {
		return caller{actor: model.Actor{Name: Local}, grants: []grant{{role: Admin}}}
	}
	return anonymousCaller(remoteHost(r), snap.policy)
}

// isOnSocket reports whether r arrived on the admin socket.
func isOnSocket(r *http.Request) bool { return r.Context().Value(peerKey{}) != nil }

// isLocal reports whether a request comes from this machine. The connection must come from a
// loopback address, and nothing may suggest that it was made for someone else:
//
//   - A team's receiver has not sent it.
//   - The request has no forwarding header.
//   - It does not use HTTP/1.0. By default nginx proxies with HTTP/1.0, adds no header, and
//     sets Host to the upstream address.
//   - Host is a loopback name. After DNS rebinding, Host is the attacker's domain. Behind a
//     TCP proxy, it is the machine's public name.
func isLocal(r *http.Request) bool {
	if !r.ProtoAtLeast(1, 1) || notify.IsFromTeam(r) {
		return false
	}
	for _, h := range forwardingHeaders {
		if r.Header.Get(h) != "" {
			return false
		}
	}
	ip := net.ParseIP(remoteHost(r))
	return ip != nil && ip.IsLoopback() && isLoopback(r.Host)
}

func isLoopback(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.Trim(host, "[]")
	if ip := net.ParseIP(host); ip != nil {
		return ip.IsLoopback()
	}
	return strings.EqualFold(host, "localhost")
}

// remoteHost returns the IP address of the client, or "" on the admin socket.
func remoteHost(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return ""
	}
	return host
}
