package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// DialFunc opens a connection, like net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Dialer opens all connections of an integration, whatever the protocol: to the receiver, to a
// proxy and to an OAuth 2.0 token endpoint. It is safe for concurrent use.
type Dialer struct {
	// base has the resolver and, for a team, the address check.
	base net.Dialer
	// override, if set, opens the connections in place of the base dialer.
	override  DialFunc
	addresses *addressCache
}

// DialOptions configures a dialer.
type DialOptions struct {
	// Dial, if set, opens all connections and bypasses the address checks.
	Dial DialFunc
	// Team forbids connections to the node's own machine and to a cloud's metadata service, unless
	// LocalAddresses is set too.
	Team, LocalAddresses bool
}

// NewDialer returns a dialer for the integrations of one receiver.
func NewDialer(o DialOptions) *Dialer {
	d := &Dialer{override: o.Dial, addresses: &sharedAddresses}
	if o.Team {
		d.addresses = &addressCache{} // a team must not evict other receivers' addresses
	}
	if o.Team && !o.LocalAddresses {
		d.base.Control = checkTeamAddress
	}
	return d
}

// CheckAddresses makes a dialer of another library refuse the same addresses as d.
func (d *Dialer) CheckAddresses(other *net.Dialer) { other.Control = d.base.Control }

// defaultConnectTimeout applies if the message has no ConnectTimeout.
const defaultConnectTimeout = 30 * time.Second

// Dial connects to the address. On success, it extends the connect timeout of the attempt in ctx.
func (d *Dialer) Dial(ctx context.Context, network, address string) (c net.Conn, err error) {
	att, timeout := AttemptFrom(ctx), defaultConnectTimeout
	if att != nil {
		timeout = cmp.Or(att.ConnectTimeout, timeout)
	}
	if d.override != nil {
		c, err = d.override(ctx, network, address)
	} else {
		c, err = d.dialWithin(ctx, network, address, timeout)
	}
	if err == nil {
		att.extendConnecting()
	}
	return c, err
}

// dialWithin resolves the address and connects to it. If DNS fails or uses more than half of the
// timeout, it falls back to the IP address that last worked. It does not fall back if DNS reports
// that the name does not exist.
func (d *Dialer) dialWithin(ctx context.Context, network, address string, timeout time.Duration) (net.Conn, error) {
	// A net.Dialer needs a timeout in order to give up on an unresponsive IP address and try the
	// next one. The extra second lets the attempt's own timeout fire first.
	base := d.base
	base.Timeout = timeout + time.Second
	var resolved atomic.Bool
	base.Control = func(network, address string, c syscall.RawConn) error {
		resolved.Store(true)
		if d.base.Control == nil {
			return nil
		}
		return d.base.Control(network, address, c)
	}
	lookupCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	lastAddr := d.addresses.get(address)
	if lastAddr != "" {
		defer time.AfterFunc(timeout/2, func() {
			if !resolved.Load() {
				cancel()
			}
		}).Stop()
	}
	c, err := base.DialContext(lookupCtx, network, address)
	if err == nil {
		d.addresses.set(address, c.RemoteAddr().String())
		return c, nil
	}
	dns, ok := errors.AsType[*net.DNSError](err)
	resolverAnswered := resolved.Load() || ok && dns.IsNotFound
	if lastAddr == "" || resolverAnswered || ctx.Err() != nil {
		return nil, err
	}
	c, lastErr := base.DialContext(ctx, network, lastAddr)
	if lastErr != nil {
		return nil, fmt.Errorf("%w; at the last known address: %w", err, lastErr)
	}
	return c, nil
}

// addressCache maps host:port to the ip:port that last accepted a connection.
type addressCache struct {
	mu     sync.Mutex
	byName map[string]string
}

// sharedAddresses serves all receivers of the main configuration file, and survives reloads.
var sharedAddresses addressCache

const maxKnownAddresses = 1024

func (cache *addressCache) get(name string) string {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	return cache.byName[name]
}

func (cache *addressCache) set(name, ip string) {
	if name == ip {
		return
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.byName == nil {
		cache.byName = make(map[string]string)
	}
	if cache.byName[name] == "" && len(cache.byName) >= maxKnownAddresses {
		for evicted := range cache.byName {
			delete(cache.byName, evicted)
			break
		}
	}
	cache.byName[name] = ip
}
