package nodeauth

import (
	"log/slog"
	"net"
	"sync"
	"time"
)

// Refusals counts refused peers and logs each kind of refusal at most once a minute per host. It is
// safe for concurrent use.
type Refusals struct {
	Logger *slog.Logger

	mu         sync.Mutex // guards the fields below
	lastLogged map[string]time.Time
	count      uint64
}

// Limits for the log messages of Refusals.
const (
	refusalLogInterval = time.Minute
	maxRefusalKeys     = 1024
)

// Log counts a refusal and logs msg with the address, the reason and its hint. It logs the same
// message for the same host at most once a minute. args are additional slog attributes.
func (r *Refusals) Log(msg string, from net.Addr, reason error, args ...any) {
	host := hostOf(from)
	if !r.allow(msg + host) {
		return
	}
	args = append(args, "address", host, "reason", reason)
	if hint := Hint(reason); hint != "" {
		args = append(args, "next", hint)
	}
	r.Logger.Warn(msg, args...) //nolint:sloglint // every caller passes a constant
}

// Count returns the number of refusals, including those that were not logged.
func (r *Refusals) Count() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.count
}

func (r *Refusals) allow(key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	now := time.Now()
	if at, ok := r.lastLogged[key]; ok && now.Sub(at) < refusalLogInterval {
		return false
	}
	if r.lastLogged == nil {
		r.lastLogged = make(map[string]time.Time)
	}
	if len(r.lastLogged) >= maxRefusalKeys {
		for k, at := range r.lastLogged {
			if now.Sub(at) >= refusalLogInterval {
				delete(r.lastLogged, k)
			}
		}
	}
	if len(r.lastLogged) >= maxRefusalKeys {
		return false
	}
	r.lastLogged[key] = now
	return true
}

func hostOf(a net.Addr) string {
	if a == nil {
		return ""
	}
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	return host
}
