package enroll

import (
	"maps"
	"net"
	"sync"
	"time"
)

// Failed comparisons of secrets with one host are limited to one per guessInterval, with a burst of
// maxGuesses. Hosts beyond the first maxGuessingHosts share one limit.
const (
	guessInterval    = 10 * time.Second
	maxGuesses       = 10
	maxGuessingHosts = 16
)

// guessLimit rate-limits comparisons of secrets for each remote host, so that a node with a wrong
// secret cannot lock out the others. Each comparison consumes a guess up front, before the peer
// can learn anything from it. The guess is refunded if the secrets match. An attacker therefore
// gains nothing from parallel or abandoned connections. The zero value is ready to use, and safe
// for concurrent use.
type guessLimit struct {
	mu sync.Mutex
	// fullAt is when all guesses of a host are available again. The key "" is the shared limit.
	fullAt map[string]time.Time
}

// take consumes a guess of the host at remote, if one is available. Call refund at most once, if the
// secrets match.
func (g *guessLimit) take(remote net.Addr) (refund func(), ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	key, ok := g.find(remote)
	if !ok {
		return nil, false
	}
	if g.fullAt == nil {
		g.fullAt = make(map[string]time.Time)
	}
	g.fullAt[key] = time.Now().Add(max(0, time.Until(g.fullAt[key])) + guessInterval)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.fullAt[key] = g.fullAt[key].Add(-guessInterval)
	}, true
}

// isAvailable reports whether take would succeed now.
func (g *guessLimit) isAvailable(remote net.Addr) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, ok := g.find(remote)
	return ok
}

// find returns the key of the limit for remote, and whether it has a guess left. The caller must
// hold g.mu.
func (g *guessLimit) find(remote net.Addr) (key string, available bool) {
	maps.DeleteFunc(g.fullAt, func(_ string, at time.Time) bool { return !at.After(time.Now()) })
	key, _, _ = net.SplitHostPort(remote.String())
	if _, known := g.fullAt[key]; !known && len(g.fullAt) >= maxGuessingHosts {
		key = ""
	}
	return key, time.Until(g.fullAt[key]) <= (maxGuesses-1)*guessInterval
}
