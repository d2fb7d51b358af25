package rollout

import (
	"context"
	"sync"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// candidateTTL is how long a checked configuration is kept for its load. It takes much memory, and a version that was
// checked only for `tocsin config plan` is never loaded.
const candidateTTL = 10 * time.Second

// Candidate keeps the configuration that the last check has compiled, so that the load that follows need not compile it
// again. All checks and loads must have the same [config.Options], apart from those that only checks use. The zero
// value is ready to use, and safe for concurrent use.
type Candidate struct {
	mu     sync.Mutex
	config *config.Config
	expiry *time.Timer
}

// check checks v and the files that it names, and makes it the candidate if it passes.
func (c *Candidate) check(ctx context.Context, v *model.ConfigVersion, o config.Options) config.Examination {
	e := config.Examine(ctx, proposedFile, v, o)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.expiry != nil {
		c.expiry.Stop()
	}
	c.config = e.Config
	c.expiry = time.AfterFunc(candidateTTL, func() { c.take() })
	return e
}

// is reports whether the candidate has the files of v.
func (c *Candidate) is(v *model.ConfigVersion) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.config != nil && c.config.Sum == v.Sum()
}

// load is like [config.Load]. It removes the candidate, so that two loads never share their receivers.
func (c *Candidate) load(v *model.ConfigVersion, o config.Options) (*config.Config, error) {
	if checked := c.take(); checked != nil && checked.Sum == v.Sum() {
		return checked.For(v), nil
	}
	return config.Load(v, o)
}

// take removes and returns the candidate, which may be nil.
func (c *Candidate) take() *config.Config {
	c.mu.Lock()
	defer c.mu.Unlock()
	checked := c.config
	c.config = nil
	return checked
}
