package datadir

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"tocsin/dispatcher/loop"
)

// retryInterval is the delay after a failure to save the identity.
const retryInterval = time.Second

// IdentityStore holds the identity of a running node and saves it in the background, so that a hung
// disk blocks no reader. It is safe for concurrent use.
type IdentityStore struct {
	dir   string
	log   *slog.Logger
	dirty chan struct{}

	writing sync.Mutex // held while the file is written
	mu      sync.Mutex // guards current; no other lock is taken while it is held
	current Identity
}

// NewIdentityStore returns a store for id, which must already be saved in dir.
func NewIdentityStore(dir string, id Identity, log *slog.Logger) *IdentityStore {
	return &IdentityStore{dir: dir, log: log, dirty: make(chan struct{}, 1), current: id}
}

// Get returns the current identity, which may not be saved yet.
func (s *IdentityStore) Get() Identity {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// Update calls the change function on the identity. Run saves the result soon; call Save to wait
// for the disk.
func (s *IdentityStore) Update(change func(*Identity)) {
	s.mu.Lock()
	before := s.current
	change(&s.current)
	changed := s.current != before
	s.mu.Unlock()
	if changed {
		s.markDirty()
	}
}

// Save writes the current identity to disk.
func (s *IdentityStore) Save() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.Get().Save(s.dir)
}

// Run saves the identity after each change, and retries after errors. When ctx ends, it saves any
// pending change and returns.
func (s *IdentityStore) Run(ctx context.Context) {
	for {
		select {
		case <-s.dirty:
		case <-ctx.Done():
			select {
			case <-s.dirty:
				_ = s.Save()
			default:
			}
			return
		}
		if err := s.Save(); err != nil {
			s.log.Warn("Failed to save node identity; will retry", "err", err)
			if !loop.Sleep(ctx, retryInterval) {
				return
			}
			s.markDirty()
		}
	}
}

func (s *IdentityStore) markDirty() {
	select {
	case s.dirty <- struct{}{}:
	default:
	}
}
