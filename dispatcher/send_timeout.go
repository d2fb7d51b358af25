package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tocsin/dispatcher/notify"
)

// sendTimeouts holds the timeouts for one kind of integration.
type sendTimeouts struct {
	// initial is the timeout of a first send; a shorter group interval lowers it. longest is the
	// most that the timeout can grow to after sends have timed out.
	initial, longest time.Duration
	hedge            hedgePolicy
}

// timeoutsFor returns the timeouts for the integration with this identity.
func timeoutsFor(identity string) sendTimeouts {
	switch {
	case notify.Deduplicates(identity):
		return sendTimeouts{2 * time.Minute, 5 * time.Minute, hedgePolicy{delay: 15 * time.Second}}
	case notify.IsMail(identity):
		// An SMTP server may take five minutes to send its greeting (RFC 5321, 4.5.3.2).
		return sendTimeouts{6 * time.Minute, 10 * time.Minute, hedgePolicy{delay: 40 * time.Second, exclusive: true}}
	default:
		return sendTimeouts{initial: 50 * time.Second, longest: 5 * time.Minute}
	}
}

// timeoutGrowth is the factor by which the timeout grows after a send has timed out, so that a
// receiver that is always slow eventually gets its notification.
const timeoutGrowth = 3

var (
	errDeadline = fmt.Errorf("the receiver did not respond in time: %w", context.DeadlineExceeded)
	errRemoved  = errors.New("the receiver was removed from the configuration")
)

// sendTimeout returns how long the next send may take, and the policy for starting a second
// attempt.
func (d *delivery) sendTimeout() (time.Duration, hedgePolicy) {
	t := timeoutsFor(d.key.Integration)
	initial := min(t.initial, max(d.group.route.GroupInterval, maxSendTime))
	t.hedge.interval = max(initial, t.hedge.delay)
	timeout := max(initial, d.state.backoff.minTimeout, d.dispatcher.limiter.minTimeout(d.permit))
	if timeout <= t.hedge.delay {
		return timeout, hedgePolicy{}
	}
	return timeout, t.hedge
}

// adjustTimeout sets the timeout of later sends, given the timeout and the duration of the last
// send. If the send timed out, the timeout grows only for this notification. If it succeeded
// slowly, the timeout also grows for the integration's other groups.
func (d *delivery) adjustTimeout(timeout, took time.Duration, res notify.Result) {
	limiter := d.dispatcher.limiter
	d.state.backoff.minTimeout = 0
	switch {
	case took < maxSendTime:
		limiter.observe(d.permit, paceQuick, 0)
	case res.Err == nil:
		limiter.observe(d.permit, paceSlow, min(timeout, timeoutGrowth*took))
	case took < timeout:
		d.state.backoff.minTimeout = timeout
		limiter.observe(d.permit, paceSlow, limiter.minTimeout(d.permit))
	default:
		d.state.backoff.minTimeout = min(timeoutGrowth*timeout, timeoutsFor(d.key.Integration).longest)
		limiter.observe(d.permit, paceSlow, 0)
	}
}

// isRemoved reports whether a reload has removed the delivery's integration.
func (d *delivery) isRemoved() bool {
	run := d.dispatcher.current.Load()
	return run != d.run && !run.setup.hasIntegration(d.key.Receiver, d.key.Integration)
}

// Timeouts for connecting to a receiver. The timeout grows with each failure, because some
// receivers are slow.
const (
	initialConnectTimeout = 4 * time.Second
	maxConnectTimeout     = 30 * time.Second
)

func (d *delivery) connectTimeout(out *outgoing) time.Duration {
	return min(maxConnectTimeout, time.Duration(1+min(out.failures, 10))*initialConnectTimeout)
}
