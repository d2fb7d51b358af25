package access

import (
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// Limits on failed attempts from one address.
const (
	// An address may fail failureBurst times in a row, and after that once per failureInterval.
	failureBurst    = 10
	failureInterval = 6 * time.Second
	// maxAddresses limits the number of addresses with their own limiter. Further addresses share
	// one.
	maxAddresses = 4096
)

// throttle rate-limits failed authentication attempts by address. Only failures count, so a caller
// with a valid token is never slowed down by another caller behind the same address.
type throttle struct {
	now func() time.Time

	mu       sync.Mutex
	limiters map[string]*rate.Limiter // guarded by mu
}

func newThrottle(now func() time.Time) *throttle {
	return &throttle{now: now, limiters: map[string]*rate.Limiter{}}
}

// allow counts a failure from address, and reports whether it is within the limit.
func (t *throttle) allow(address string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	if t.limiters[address] == nil && len(t.limiters) >= maxAddresses {
		// A limiter that has refilled completely is equivalent to a new one, so it can be deleted.
		maps.DeleteFunc(t.limiters, func(_ string, l *rate.Limiter) bool { return l.TokensAt(now) >= failureBurst })
		if len(t.limiters) >= maxAddresses {
			address = ""
		}
	}
	if t.limiters[address] == nil {
		t.limiters[address] = rate.NewLimiter(rate.Every(failureInterval), failureBurst)
	}
	return t.limiters[address].AllowN(now, 1)
}
