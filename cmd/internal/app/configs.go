package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/intake"
)

// configs has the node run the cluster's active configuration, and carries
// what the file says into the cluster.
type configs struct {
	opts    configOptions
	metrics *configMetrics
	// wake has a token while there may be a version to load.
	wake chan struct{}
	// running is what the dispatcher has, shown what the API shows of it.
	running atomic.Pointer[config.Config]
	shown   atomic.Pointer[intake.Config]
	// own is the file that this node ran last without a version of a cluster.
	own atomic.Pointer[model.ConfigVersion]

	// applying is held while the dispatcher is given a configuration, so that
	// a restart of the timers cannot bring an older one back.
	applying sync.Mutex

	mu      sync.Mutex
	loaded  chan struct{} // closed and replaced when running changes or fails to; guarded by mu
	failure error         // of loading the version badRev; guarded by mu
	badRev  uint64        // guarded by mu
}

type configOptions struct {
	File    string
	Machine *fsm.Machine
	// Propose has the cluster apply a command.
	Propose func(context.Context, model.Actor, ...command.Command) ([]command.Result, error)
	// CatchUp waits until Machine includes every acknowledged write.
	CatchUp func(context.Context) error
	// Ballot is an error if another voter could not load the version.
	Ballot func(context.Context, *model.ConfigVersion) error
	// First runs before anything else. The channel that it returns is closed when the
	// cluster may have its first version; nil: at once.
	First func(context.Context) <-chan struct{}
	// Compared reports whether there are other nodes that this one may be
	// compared with; nil: there are none.
	Compared func() bool
	// Now is the wall clock; needed where Compared is.
	Now func() time.Time
	// Ready is closed when this node may judge that the cluster has no
	// configuration yet.
	Ready <-chan struct{}
	// Apply has the dispatcher run a configuration; Renumber says that the cluster
	// has it under another number; Announce publishes the version that runs.
	Apply    func(*config.Config) error
	Renumber func(rev uint64)
	Announce func(rev uint64)
	// Previous is the configuration of the cluster that this node has left, or nil. It runs instead
	// of the file until the new cluster's version arrives.
	Previous *model.ConfigVersion
	Said     fileMemory
	Load     config.Options
	Guard    *loadGuard
	Author   string
	Logger   *slog.Logger
}

// compareEvery is how often the file is compared with the active version, and
// a version that could not be loaded is tried again.
const compareEvery = time.Minute

// seedEvery is how often a node proposes the first version until there is one. After
// as long without any it runs its own file; see standIn.
const seedEvery = 2 * time.Second

func newConfigs(o configOptions, m *configMetrics) *configs {
	return &configs{opts: o, metrics: m, wake: make(chan struct{}, 1), loaded: make(chan struct{})}
}

// run follows the active version until ctx ends.
func (c *configs) run(ctx context.Context) error {
	atStart, _ := config.Bundle(c.opts.File)
	var reload sync.WaitGroup
	defer reload.Wait()
	var first <-chan struct{}
	if c.opts.First != nil {
		first = c.opts.First(ctx)
		defer func(ended <-chan struct{}) { <-ended }(first)
	}
	cancel := c.opts.Machine.Observe(func(ch fsm.Change) {
		if ch.Config {
			c.poke()
		}
	})
	defer cancel()
	c.poke()
	compare := time.NewTicker(compareEvery)
	defer compare.Stop()
	seed := time.NewTicker(seedEvery)
	defer seed.Stop()
	ready := c.opts.Ready
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.wake:
			c.follow()
		case <-compare.C:
			c.follow()
			c.compare()
		case <-ready:
			if ready, first = first, nil; ready != nil {
				continue
			}
			c.seed(ctx)
			c.follow() // first, so that its success does not hide a failure of the reload
			c.compare()
			reload.Go(func() { c.reloadAtStart(ctx, atStart) })
		case <-seed.C:
			if ready == nil {
				c.seed(ctx)
			}
			c.standIn()
		}
	}
}

func (c *configs) poke() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// seed makes the file the first version of a cluster that has none.
func (c *configs) seed(ctx context.Context) {
	v := c.opts.Machine.View()
	if v.Config() != nil || v.Cluster() == "" {
		return
	}
	file, err := c.file()
	if err != nil {
		c.opts.Logger.Error("the cluster has no configuration yet, and this node's file cannot be its first", "file", c.opts.File, "err", err)
		return
	}
	file.Comment = "the configuration file of the first node"
	file.Follow(nil)
	c.remember(c.ownFiles(file, file)...) // so that an edit that comes at once counts as one
	// All nodes that seed the same cluster use the same token, so that only
	// the first one does. A node whose own state is behind cannot know that the
	// cluster has a configuration, and must not put its old file over it.
	rev, err := c.propose(ctx, command.PutConfig{Seed: true, Token: seedToken(v.Cluster()), Version: *file})
	if errors.Is(err, model.ErrConflict) {
		return
	}
	if err != nil {
		c.opts.Logger.Warn("could not make the configuration file the cluster's first version; it will be tried again", "err", err)
		return
	}
	if active := c.opts.Machine.View().Config(); active != nil && active.Sum() == file.Sum() {
		c.opts.Logger.Info("the configuration file is the cluster's first version", "file", c.opts.File, "rev", rev)
	}
}

// put is propose for a version that all other voters can load, too: a node that
// cannot load what the cluster runs is denied its claims (I13). The first
// version of a cluster is not asked about, since nobody runs one yet.
func (c *configs) put(ctx context.Context, p command.PutConfig) (uint64, error) {
	if err := c.keepsTemplates(&p.Version); err != nil {
		return 0, err
	}
	if err := c.opts.Ballot(ctx, &p.Version); err != nil {
		return 0, err
	}
	return c.propose(ctx, p)
}

// propose has the cluster make a version the active one and returns its number.
func (c *configs) propose(ctx context.Context, put command.PutConfig) (uint64, error) {
	put.Version.Author = cmp.Or(put.Version.Author, c.opts.Author)
	results, err := c.opts.Propose(ctx, access.Actor(ctx), put)
	if err != nil {
		return 0, err
	}
	return results[0].Rev, results[0].Err()
}

// follow loads the active version, if it is not what runs.
func (c *configs) follow() {
	active := c.opts.Machine.View().Config()
	running := c.running.Load()
	if active == nil || running != nil && running.Rev == active.Rev {
		return
	}
	c.came(active) // before anybody can see the version, and then write the file
	loaded, err := c.take(active)
	if err != nil {
		c.opts.Logger.Error("this node cannot load the cluster's configuration and goes on with the one that it has", "rev", active.Rev, "err", err)
		c.metrics.reloaded(false)
		c.settle(active.Rev, err)
		return
	}
	c.shown.Store(showConfig(loaded))
	c.opts.Announce(loaded.Rev)
	c.metrics.runs(loaded, c.quiet(running, active))
	c.metrics.reloaded(true)
	c.settle(loaded.Rev, nil)
	c.opts.Logger.Info("the configuration is in force", "rev", active.Rev, "hash", active.Hash(), "author", active.Author)
	for _, problem := range c.teams().SkippedFiles() {
		c.opts.Logger.Error("A part of the configuration does not run", "problem", problem)
	}
	c.compare()
}

// quiet is how long the hash of a version that this node has just loaded, after
// running another or none, is not shown.
func (c *configs) quiet(before *config.Config, v *model.ConfigVersion) time.Duration {
	if c.opts.Compared == nil || !c.opts.Compared() || v.Rev == 1 {
		return 0 // there is nobody, or nothing, to differ from
	}
	if before != nil {
		return hashQuiet
	}
	age := c.opts.Now().Sub(v.Stamp.Time())
	return max(0, min(hashQuiet, hashQuiet-age))
}

// take has the dispatcher run a version. If it runs the same texts already, as the
// file of this node perhaps, only the number changes and the groups' timers go on.
func (c *configs) take(v *model.ConfigVersion) (*config.Config, error) {
	c.applying.Lock()
	defer c.applying.Unlock()
	if running := c.running.Load(); running != nil && running.Sum == v.Sum() {
		same := running.WithRevision(v.Rev)
		c.opts.Renumber(v.Rev)
		c.running.Store(same)
		return same, nil
	}
	return c.load(v)
}

// load is with applying held.
func (c *configs) load(v *model.ConfigVersion) (*config.Config, error) {
	end := c.opts.Guard.begin(v)
	loaded, err := config.Load(v, c.opts.Load)
	if err == nil {
		err = c.opts.Apply(loaded)
	}
	if end(err == nil); err != nil {
		return nil, err
	}
	c.running.Store(loaded)
	return loaded, nil
}

// settle gives the result of loading rev to its waiters.
func (c *configs) settle(rev uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.badRev, c.failure = rev, err
	close(c.loaded)
	c.loaded = make(chan struct{})
}

// waitLoaded waits until this node runs rev or a newer version, or cannot.
func (c *configs) waitLoaded(ctx context.Context, rev uint64) error {
	for {
		c.mu.Lock()
		loaded, failure, bad := c.loaded, c.failure, c.badRev
		c.mu.Unlock()
		if running := c.running.Load(); running != nil && running.Rev >= rev {
			return nil
		}
		if failure != nil && bad >= rev {
			return failure
		}
		select {
		case <-loaded:
		case <-ctx.Done():
			return fmt.Errorf("wait for configuration %d: %w", rev, ctx.Err())
		}
	}
}

// teams are those of what runs.
func (c *configs) teams() config.Teams {
	if running := c.running.Load(); running != nil {
		return running.Extensions.Teams
	}
	return nil
}

func revOf(v *model.ConfigVersion) uint64 {
	if v == nil {
		return 0
	}
	return v.Rev
}

func showConfig(c *config.Config) *intake.Config {
	receivers := make([]intake.Receiver, 0, len(c.ReceiverNames))
	for _, r := range c.ReceiverNames {
		receivers = append(receivers, intake.Receiver{Name: r.Name, Labels: r.Labels})
	}
	return &intake.Config{Rev: c.Rev, Original: c.Masked(), Receivers: receivers, ResolveTimeout: c.ResolveTimeout, Teams: c.Extensions.Teams}
}
