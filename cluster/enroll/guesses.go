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
	// full is when all guesses are available again.
	full time.Time
}

// take uses up a guess, and reports whether there was one.
func (g *guessLimit) take() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.hasOne() {
		return false
	}
	g.full = time.Now().Add(max(0, time.Until(g.full)) + guessInterval)
	return true
}

// giveBack undoes one take.
func (g *guessLimit) giveBack() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.full = g.full.Add(-guessInterval)
}

// available reports whether take would succeed now.
func (g *guessLimit) available() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.hasOne()
}

// hasOne is available for a caller that holds g.mu.
func (g *guessLimit) hasOne() bool { return time.Until(g.full) <= (maxGuesses-1)*guessInterval }
