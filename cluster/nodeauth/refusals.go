package nodeauth

import (
	"log/slog"
	"net"
	"sync/atomic"

	"tocsin/cluster/logthrottle"
	"tocsin/cluster/netaddr"
)

// Refusals counts refused peers and logs each kind of refusal at most once a minute per host. It is
// safe for concurrent use.
type Refusals struct {
	Logger *slog.Logger

	throttle logthrottle.Throttle
	count    atomic.Uint64
}

// Log counts a refusal and logs msg with the address, the reason and its hint. It logs the same
// message for the same host at most once a minute. args are additional slog attributes.
func (r *Refusals) Log(msg string, from net.Addr, reason error, args ...any) {
	r.count.Add(1)
	host := netaddr.Host(from)
	if !r.throttle.Allow(msg + host) {
		return
	}
	args = append(args, "address", host, "reason", reason)
	if hint := Hint(reason); hint != "" {
		args = append(args, "next", hint)
	}
	r.Logger.Warn(msg, args...) //nolint:sloglint // every caller passes a constant
}

// Count returns the number of refusals, including those that were not logged.
func (r *Refusals) Count() uint64 { return r.count.Load() }
