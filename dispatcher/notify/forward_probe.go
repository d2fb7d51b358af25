package notify

import (
	"context"
	"net/url"
	"sync"
	"time"

	"tocsin/dispatcher/notify/transport"
)

// ProbeResult is the result of posting an empty list to one address of a forwarding integration.
type ProbeResult struct {
	// Host is the address's host and port.
	Host string
	// Status is the HTTP status, or 0 if there was no response. Err contains no secrets.
	Status int
	Err    error
	// Ahead is how far the target's clock is ahead of this node's, in whole seconds.
	Ahead time.Duration
}

// Probe posts an empty list of alerts to all addresses concurrently. An empty list has no effect on
// the target. Probe returns nil if the integration does not forward.
func (i *Integration) Probe(ctx context.Context, now func() time.Time) []ProbeResult {
	if i.forward == nil {
		return nil
	}
	out := make([]ProbeResult, len(i.forward.conf.To))
	var posts sync.WaitGroup
	for n, target := range i.forward.conf.To {
		posts.Go(func() {
			p := ProbeResult{Host: target.Host}
			date, err := i.probe(ctx, target, &p)
			p.Err = err
			if !date.IsZero() {
				p.Ahead = date.Sub(now()).Truncate(time.Second)
			}
			out[n] = p
		})
	}
	posts.Wait()
	return out
}

// probe posts an empty list to one address and sets p.Status. It returns the time in the target's
// Date header.
func (i *Integration) probe(ctx context.Context, target *url.URL, p *ProbeResult) (date time.Time, err error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	att := &transport.Attempt{ProxySecrets: i.proxySecrets, Abort: abort}
	ctx = att.Bind(ctx)
	// Use a separate notifier, so that a failed probe does not close the connections of a send.
	n, err := i.notifiers.build()
	if err != nil {
		return date, i.maskError(err, att)
	}
	context.AfterFunc(ctx, n.conns.Close)
	date, _, err = i.forward.post(ctx, forwardTarget{n.client, target}, []postableAlert{})
	_ = att.Close() // the connection is closed anyway
	p.Status, _ = att.LastResponse()
	if err != nil {
		return date, i.maskError(err, att)
	}
	return date, nil
}
