package datadir

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// retryInterval is the pause after an identity could not be written.
const retryInterval = time.Second

// IdentityStore has the identity of a node that runs, and writes it when it has changed. A disk that
// hangs holds up nobody who reads it. All methods may be called from several goroutines.
type IdentityStore struct {
	dir   string
	log   *slog.Logger
	dirty chan struct{}

	writing sync.Mutex // held while the file is written
	mu      sync.Mutex // guards identity; nothing else is locked while it is held
	current Identity
}

// NewIdentityStore keeps id, which is in dir already.
func NewIdentityStore(dir string, id Identity, log *slog.Logger) *IdentityStore {
	return &IdentityStore{dir: dir, log: log, dirty: make(chan struct{}, 1), current: id}
}

// Get is the identity as it is now, in the file or not.
func (s *IdentityStore) Get() Identity {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// Update changes the identity. Run writes it soon; Save writes it at once.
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

// Save writes the identity as it is now. Errors are those of the disk.
func (s *IdentityStore) Save() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.Get().Save(s.dir)
}

// Run writes the identity when it has changed, until ctx ends and the last change is written.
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
			s.log.Warn("the node's identity could not be kept; it will be tried again", "err", err)
			select {
			case <-time.After(retryInterval):
				s.markDirty()
			case <-ctx.Done():
				return
			}
		}
	}
}

func (s *IdentityStore) markDirty() {
	select {
	case s.dirty <- struct{}{}:
	default:
	}
}
