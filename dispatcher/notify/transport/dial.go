package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/time/rate"
)

// DialFunc opens a connection, like net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Dialer opens all connections of an integration, whatever the protocol: to the receiver, to a
// proxy and to an OAuth 2.0 token endpoint. It is safe for concurrent use.
type Dialer struct {
	// base has the resolver and, for a team, the address check.
	base net.Dialer
	// strict replaces the resolver of base for a name that has known addresses.
	strict *net.Resolver
	// override, if set, opens the connections in place of the base dialer.
	override  DialFunc
	addresses *addressCache
	log       *slog.Logger
	// fallbackLogs limits the warnings about DNS, because an outage affects every connection.
	fallbackLogs *rate.Sometimes
}

// DialOptions configures a dialer.
type DialOptions struct {
	// Dial, if set, opens all connections and bypasses the address checks.
	Dial DialFunc
	// Team forbids connections to the node's own machine and to a cloud's metadata service, unless
	// LocalAddresses is set too.
	Team, LocalAddresses bool
	// Logger may be nil.
	Logger *slog.Logger
}

// strictResolver fails as soon as a name server does. The default resolver goes on to the next search
// domain, where a wildcard record can lead to another host.
var strictResolver = &net.Resolver{StrictErrors: true}

const fallbackLogInterval = 10 * time.Minute

// NewDialer returns a dialer for the integrations of one receiver.
func NewDialer(o DialOptions) *Dialer {
	d := &Dialer{strict: strictResolver, override: o.Dial, addresses: &sharedAddresses}
	d.log = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	d.fallbackLogs = &rate.Sometimes{Interval: fallbackLogInterval}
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

// dialWithin resolves the address and connects to it. If DNS fails or is slow, it falls back to the known
// IP addresses, unless DNS reports that the name does not exist. A lookup that it gives up on is repeated
// in the background, for later attempts.
func (d *Dialer) dialWithin(ctx context.Context, network, address string, timeout time.Duration) (net.Conn, error) {
	// A net.Dialer needs a deadline in order to give up on an unresponsive IP address and try the
	// next one. The extra second lets the attempt's own timeout fire first.
	ctx, cancel := context.WithTimeout(ctx, timeout+time.Second)
	defer cancel()
	lookupCtx, cancelLookup := context.WithCancel(ctx)
	defer cancelLookup()
	base := d.base
	var resolved atomic.Bool
	base.Control = func(network, address string, c syscall.RawConn) error {
		resolved.Store(true)
		if d.base.Control == nil {
			return nil
		}
		return d.base.Control(network, address, c)
	}
	isKnown := func() bool { return len(d.addresses.get(address)) > 0 }
	fallBack := func() {
		if !resolved.Load() && isKnown() {
			cancelLookup()
		}
	}
	refresh := d.addresses.refreshOf(address)
	if isKnown() {
		base.Resolver = d.strict
		defer time.AfterFunc(timeout/2, fallBack).Stop()
	} else if refresh != nil {
		defer context.AfterFunc(refresh, fallBack)()
	}
	c, err := base.DialContext(lookupCtx, network, address)
	if err == nil {
		d.addresses.set(address, c.RemoteAddr().String())
		return c, nil
	}
	dns, ok := errors.AsType[*net.DNSError](err)
	if !ok || dns.IsNotFound || !isKnown() && ctx.Err() == nil {
		return nil, err // a longer lookup would not help
	}
	select {
	case <-d.addresses.refresh(d.base.Resolver, address).Done(): // soon, if a name server reports an error
	case <-lookupCtx.Done():
	}
	if ctx.Err() != nil {
		return nil, err
	}
	c, knownErr := d.DialKnown(ctx, network, address)
	if knownErr != nil {
		return nil, fmt.Errorf("%w; at the last known address: %w", err, knownErr)
	}
	d.fallbackLogs.Do(func() {
		d.log.Warn("DNS failed; using the last known address, which a restart forgets", "address", c.RemoteAddr())
	})
	return c, nil
}

// minAddressTimeout is the least time that one of several IP addresses gets, as in package net.
const minAddressTimeout = 2 * time.Second

// DialKnown tries the IP addresses that are known for address in turn. They share the time until the deadline of ctx.
func (d *Dialer) DialKnown(ctx context.Context, network, address string) (c net.Conn, err error) {
	deadline, _ := ctx.Deadline()
	base, known := d.base, d.addresses.get(address)
	err = errors.New("it is no longer known")
	for i, ip := range known {
		base.Timeout = max(minAddressTimeout, time.Until(deadline)/time.Duration(len(known)-i))
		if c, err = base.DialContext(ctx, network, ip); err == nil {
			d.addresses.set(address, ip)
			break
		}
	}
	return c, err
}
