package dispatcher

import (
	"time"

	"tocsin/dispatcher/sender"
)

// Revision returns a number that grows whenever an alert or the configuration changes, so callers may cache a listing
// for as long as it stays the same. An alert that times out does not count as a change.
func (d *Dispatcher) Revision() uint64 { return d.revision.Load() }

// Degraded reports whether notifications are sent without a quorum.
func (d *Dispatcher) Degraded() bool { return !d.DegradedSince().IsZero() }

// DegradedSince returns the wall-clock time at which this node started to send without a quorum, or
// the zero time if it is not degraded. An unresponsive leader counts as a lost quorum.
func (d *Dispatcher) DegradedSince() time.Time { return d.sending.DegradedSince() }

// PausedUntil returns until when, on the wall clock, this node waits for a lost quorum before it sends without one. It
// returns the zero time if notifications are not paused, or if this node leaves them to other nodes.
func (d *Dispatcher) PausedUntil() time.Time {
	m := d.sending.Mode()
	left := time.Until(m.LostAt.Add(m.GracePeriod))
	if !m.NoQuorum || m.PeersSend || left <= 0 {
		return time.Time{}
	}
	return d.opts.Now().Add(left)
}

// DefersToPeers reports whether this node has no quorum and sends nothing, because it believes that other nodes have
// both a quorum and its alerts, or because it waits to be admitted (see DefersToMemberUntil).
func (d *Dispatcher) DefersToPeers() bool { return d.sending.Mode().PeersSend }

// DefersToMemberUntil is for a new node that the cluster has not admitted yet, and that therefore lacks the silences.
// It returns until when, on the wall clock, the node leaves notifications to the members (I28), or the zero time.
func (d *Dispatcher) DefersToMemberUntil() time.Time {
	until := d.sending.Mode().MemberSendsUntil
	if until.IsZero() {
		return until
	}
	return d.opts.Now().Add(time.Until(until))
}

// StartDelayEnd returns the wall-clock time at which --dispatch.start-delay ends, or the zero time if it has ended.
func (d *Dispatcher) StartDelayEnd() time.Time {
	left := time.Until(d.schedule.notBefore)
	if left <= 0 {
		return time.Time{}
	}
	return d.opts.Now().Add(left)
}

// Pending returns the number of deliveries with a notification that is due but not yet delivered.
func (d *Dispatcher) Pending() int { return int(d.pending.Load()) }

// SlowSends returns the integrations for which a send has been in flight for at least ten seconds.
func (d *Dispatcher) SlowSends() []sender.SlowSend { return d.sending.SlowSends() }
