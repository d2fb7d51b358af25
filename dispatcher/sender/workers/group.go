package workers

import "sync"

// Group is like a sync.WaitGroup, but starts no goroutine once it is closed. The zero value is ready for use.
// It does not limit concurrency; package permit does.
type Group struct {
	running sync.WaitGroup

	mu     sync.Mutex // guards closed; held while a goroutine is started, so that Stop cannot miss it
	closed bool
}

// Start runs f on a new goroutine. It returns false instead if the group is closed.
func (g *Group) Start(f func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.running.Go(f)
	}
	return !g.closed
}

// Close makes later calls of Start fail. It is idempotent.
func (g *Group) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
}

// Stop closes the group and waits for its goroutines.
func (g *Group) Stop() {
	g.Close()
	g.running.Wait()
}
