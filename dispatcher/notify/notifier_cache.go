package notify

import (
	"context"
	"fmt"
	"sync"
	"time"

	"tocsin/dispatcher/notify/transport"
)

// notifierCache provides an integration's current notifier, and rebuilds it when necessary. It is
// safe for concurrent use.
type notifierCache struct {
	build func() (*notifier, error)
	// failedAtStart is set if start could not build a notifier.
	failedAtStart bool

	mu sync.Mutex
	// current is nil before the first attempt and after a failure.
	current *notifier
}

// start builds a notifier to check the configuration, and returns it, or nil if that fails. It doesn't keep the
// notifier, because most integrations of a large configuration never send. Call it before the cache is shared.
func (cache *notifierCache) start() *notifier {
	n, err := cache.build()
	cache.failedAtStart = err != nil
	if cache.failedAtStart {
		return nil
	}
	return n
}

// BuildError returns the reason why the integration could not be built, unless it can be built now.
// The error may contain secrets.
func (i *Integration) BuildError() error {
	if !i.notifiers.failedAtStart {
		return nil
	}
	_, err := i.notifiers.build() // a new notifier has no connections to close
	return err
}

// turnTimeout is how long an attempt waits for a notifier that serializes attempts. After that, it
// assumes that the attempt ahead of it is hung, and builds a new notifier.
const turnTimeout = 5 * time.Second

// acquire returns the current notifier. The caller must call release.
func (cache *notifierCache) acquire(ctx context.Context, att *transport.Attempt) (*notifier, error) {
	var turnExpired <-chan time.Time
	fresh := false
	for {
		n, built, err := cache.use(fresh)
		switch {
		case err != nil:
			return nil, err
		case !built && n.secretSum != n.readFile.checksum(n.secretFiles):
			cache.retire(n)
			cache.leave(n)
			continue
		case built || n.turn == nil:
			n.takeTurn(att)
			return n, nil
		case turnExpired == nil:
			turnExpired = time.After(turnTimeout)
		}
		select {
		case n.turn <- struct{}{}:
			if cache.isCurrent(n) {
				n.takeTurn(att)
				return n, nil
			}
			<-n.turn
		case <-turnExpired:
			fresh = true
		case <-ctx.Done():
			err = fmt.Errorf("wait for the previous send: %w", context.Cause(ctx))
		}
		cache.leave(n)
		if err != nil {
			return nil, err
		}
	}
}

// takeTurn records att as the current attempt, so that requests without an attempt in their context
// can find it. If the notifier serializes attempts, the caller must hold n.turn.
func (n *notifier) takeTurn(att *transport.Attempt) {
	if n.turn != nil {
		n.current.Store(att)
	}
}

// use returns the current notifier and counts the caller as one of its users. It builds a new
// notifier if there is none, or if fresh is set. In that case it returns built = true, and the
// caller already holds n.turn.
func (cache *notifierCache) use(fresh bool) (n *notifier, built bool, err error) {
	cache.mu.Lock()
	n = cache.current
	if n != nil && !fresh {
		n.users++
		cache.mu.Unlock()
		return n, false, nil
	}
	cache.mu.Unlock()
	// Building reads files, which may block, so it runs without the lock.
	if n, err = cache.build(); err != nil {
		return nil, false, err
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if other := cache.current; other != nil && !fresh { // share the token of a concurrent attempt
		other.users++
		return other, false, nil
	}
	n.users = 1
	if n.turn != nil {
		n.turn <- struct{}{}
	}
	if old := cache.current; old != nil && old.users == 0 {
		old.conns.Close()
	}
	cache.current = n
	return n, true, nil
}

func (cache *notifierCache) isCurrent(n *notifier) bool {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	return cache.current == n
}

// retire prevents later attempts from using n. The caller must be, or have been, one of its users.
func (cache *notifierCache) retire(n *notifier) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.current == n {
		cache.current = nil
	}
}

// release undoes acquire, and retires n if retire is set.
func (cache *notifierCache) release(n *notifier, retire bool) {
	if retire {
		cache.retire(n)
	}
	n.used.Store(true)
	if n.turn != nil {
		// Leave n.current set. If the notifier is still running, its next request then finds the
		// attempt and sees that it was canceled.
		<-n.turn
	}
	cache.leave(n)
}

// leave unregisters a user. The last user of a retired notifier closes its connections.
func (cache *notifierCache) leave(n *notifier) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	n.users--
	if n.users == 0 && cache.current != n {
		n.conns.Close()
	}
}
