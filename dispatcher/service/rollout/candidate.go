package rollout

import (
	"context"
	"sync"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// candidateLifetime is how long a checked configuration waits to be loaded. It takes much memory, and
// a version that was only planned never arrives.
const candidateLifetime = 10 * time.Second

// Candidate passes the configuration that the last check has compiled to the load that follows it. All
// checks and loads must have the same [config.Options], apart from those that only checks use.
//
// The zero value is ready to use. A Candidate is safe for concurrent use.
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
	c.expiry = time.AfterFunc(candidateLifetime, func() { c.take() })
	return e
}

// is reports whether the candidate has the files of v.
func (c *Candidate) is(v *model.ConfigVersion) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.config != nil && c.config.Sum == v.Sum()
}

// load is like [config.Load]. It uses up the candidate, so that each load has new receivers.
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
