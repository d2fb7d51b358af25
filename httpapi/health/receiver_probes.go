package health

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"

	"tocsin/dispatcher/notify/transport"
	"tocsin/httpapi/doctor"
)

// dialTimeout limits one connection attempt, including the TLS handshake.
const dialTimeout = 3 * time.Second

// dialResult holds the fields of the same names in doctor.Target.
type dialResult struct {
	Error     string
	DNSFailed bool
}

// dial probes address. If DNS fails, it tries the last known address, as a notification does.
func (c *Collector) dial(ctx context.Context, address string, withTLS bool) dialResult {
	connect := c.opts.DialReceiver
	if connect == nil {
		connect = new(net.Dialer).DialContext
	}
	problem, err := probe(ctx, connect, address, withTLS)
	dns, ok := errors.AsType[*net.DNSError](err)
	if !ok || dns.IsNotFound {
		return dialResult{Error: problem}
	}
	if _, err := probe(ctx, transport.NewDialer(transport.DialOptions{}).DialKnown, address, withTLS); err == nil {
		problem = ""
	}
	return dialResult{Error: problem, DNSFailed: true}
}

// probe connects to address, performs a TLS handshake if withTLS is set, and closes the connection.
// It returns any error with its description. It does not verify certificates, because the trusted CAs
// depend on the integration.
func probe(ctx context.Context, connect transport.DialFunc, address string, withTLS bool) (problem string, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := connect(ctx, "tcp", address)
	if err != nil {
		return doctor.DescribeNetError(err), err
	}
	defer conn.Close()
	if !withTLS {
		return "", nil
	}
	host, _, _ := net.SplitHostPort(address)
	secure := tls.Client(conn, &tls.Config{ServerName: host, InsecureSkipVerify: true}) //nolint:gosec // nothing is sent
	if err := secure.HandshakeContext(ctx); err != nil {
		return "TLS: " + doctor.DescribeNetError(err), err
	}
	return "", nil
}

// isTimeout reports whether err is a timeout.
func isTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout()
}

// maxDials limits the number of concurrent connection attempts.
const maxDials = 16

// dialTargets connects to each distinct address once, and stores the errors in targets.
func (c *Collector) dialTargets(ctx context.Context, targets []doctor.Target) {
	type endpoint struct {
		address string
		tls     bool
	}
	results := map[endpoint]*dialResult{}
	for i := range targets {
		if t := &targets[i]; t.Address != "" && t.Error == "" {
			results[endpoint{t.Address, t.TLS}] = new(dialResult)
		}
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxDials)
	for p, result := range results {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			*result = c.dial(ctx, p.address, p.tls)
		})
	}
	wg.Wait()
	for i := range targets {
		if r := results[endpoint{targets[i].Address, targets[i].TLS}]; r != nil && targets[i].Error == "" {
			targets[i].Error, targets[i].DNSFailed = r.Error, r.DNSFailed
		}
	}
}

// probeReceivers connects to the addresses of all integrations.
func (c *Collector) probeReceivers(ctx context.Context) []doctor.Target {
	running := c.configs.Running()
	if running == nil {
		return nil
	}
	var out []doctor.Target
	for _, t := range running.Targets() {
		out = append(out, doctor.Target{
			Receiver: t.Receiver, Integration: t.Integration, Address: t.Address, TLS: t.TLS, Proxy: t.Proxy, Error: t.Problem,
		})
	}
	c.dialTargets(ctx, out)
	return out
}
