package enroll

import (
	"sync"
	"time"
)

// One password comparison per guessInterval may fail, with a burst of maxGuesses.
const (
	guessInterval = time.Minute
	maxGuesses    = 10
)

// guessLimit limits password comparisons. A guess is taken before the other side can learn anything,
// and given back if it was right, so parallel or abandoned connections gain nothing. The zero value
// is ready, and safe for concurrent use.
type guessLimit struct {
	mu sync.Mutex
	// fullAt is when all guesses are available again.
	fullAt time.Time
}

// take uses up a guess, and reports whether there was one.
func (g *guessLimit) take() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.isAvailableLocked() {
		return false
	}
	g.fullAt = time.Now().Add(max(0, time.Until(g.fullAt)) + guessInterval)
	return true
}

// refund undoes one take.
func (g *guessLimit) refund() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fullAt = g.fullAt.Add(-guessInterval)
}

// isAvailable reports whether take would succeed now.
func (g *guessLimit) isAvailable() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.isAvailableLocked()
}

// isAvailableLocked is available for a caller that holds g.mu.
func (g *guessLimit) isAvailableLocked() bool {
	return time.Until(g.fullAt) <= (maxGuesses-1)*guessInterval
}
