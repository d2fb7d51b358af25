package proof

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cluster/enroll"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/loop"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// Options configure a Tracker. All fields are required.
type Options struct {
	Files   config.Paths
	Machine *fsm.Machine
	// Kubernetes makes the secrets in Files count even if the cluster has a configuration. A new pod
	// has the current files, which may be newer than the active version.
	Kubernetes bool
	// IsAPIClosed reports whether anonymous requests may do less than by default. It may read files.
	IsAPIClosed func() bool
	Logger      *slog.Logger
}

// Tracker holds the secrets of the active configuration and of this node's files. Readers get the
// result of the last Refresh, so they never wait for a disk. It is safe for concurrent use.
type Tracker struct {
	opts Options
	last atomic.Pointer[snapshot]
	wake chan struct{}

	mu            sync.Mutex // guards the fields below
	active, files secretSource
	// secretFree holds the hashes of the stored configuration files that are known to have no
	// secrets.
	secretFree map[[sha256.Size]byte]bool
	// historyHasSecrets caches the result of stateHasSecrets for the version historyRev.
	historyHasSecrets bool
	historyRev        uint64
	// hasSeenSecrets is set once any secret was readable, or may have been in a file that did not parse.
	hasSeenSecrets bool
}

// New returns a Tracker. It reads the secrets once before it returns.
func New(opts Options) *Tracker {
	p := &Tracker{opts: opts, wake: make(chan struct{}, 1)}
	p.Refresh()
	return p
}

// snapshot is the result of Refresh for the configuration version rev. It is immutable.
type snapshot struct {
	rev     uint64
	secrets enroll.Secrets
}

// Secrets implements enroll.Options.Secrets. It returns false between the arrival of a new version
// and the next Refresh, because the new version may have replaced the secrets.
func (p *Tracker) Secrets() (enroll.Secrets, bool) {
	s := p.last.Load()
	if s.rev != model.RevOf(p.opts.Machine.View().Config()) {
		return enroll.Secrets{}, false
	}
	return s.secrets, true
}

// refreshInterval is how often the files that hold secrets are read again.
const refreshInterval = time.Minute

// Run calls Refresh for each new version. It also calls Refresh periodically, because a file that
// holds a secret can change without a new version. It returns nil when ctx is done.
func (p *Tracker) Run(ctx context.Context) error {
	defer p.opts.Machine.Observe(func(ch fsm.Change) {
		if ch.Config {
			p.RefreshSoon()
		}
	})()
	p.Refresh()
	for range loop.Rounds(ctx, refreshInterval, p.wake) {
		p.Refresh()
	}
	return nil
}

// RefreshSoon makes Run call Refresh. It does not block.
func (p *Tracker) RefreshSoon() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Refresh reads the secrets of the active version and of the node's files again.
func (p *Tracker) Refresh() {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.opts.Machine.View().Config()
	s := enroll.Secrets{ClosedAPI: p.opts.IsAPIClosed()}
	if v != nil {
		p.active.update(&model.ConfigVersion{YAML: v.YAML, Tocsin: v.Tocsin}, p.opts)
		p.active.addTo(&s)
		s.Needed = s.Needed || p.stateHasSecrets(v.Rev)
	}
	if v == nil || p.opts.Kubernetes {
		if text, err := config.ReadFile(p.opts.Files.Main); err == nil { // otherwise keep the previous secrets
			extensions, _ := p.opts.Files.ReadExtensions() // a reload reports the error
			p.files.update(&model.ConfigVersion{YAML: text, Tocsin: extensions}, p.opts)
		}
		p.files.addTo(&s)
	}
	p.hasSeenSecrets = p.hasSeenSecrets || len(s.Accepted) > 0 || v != nil && p.stateHasSecrets(v.Rev) || p.files.isUnparsed
	s.NeverRead = s.Needed && !p.hasSeenSecrets
	p.last.Store(&snapshot{rev: model.RevOf(v), secrets: s})
}

// stateHasSecrets reports whether any stored version may contain a secret. Old versions matter
// because a joining node can read them too. rev is the number of the active version.
func (p *Tracker) stateHasSecrets(rev uint64) bool {
	if p.historyRev == rev {
		return p.historyHasSecrets
	}
	versions, err := p.opts.Machine.ConfigHistory(0)
	if err != nil {
		p.opts.Logger.Warn("Failed to read the configuration history; new nodes need a proof", "err", err)
		return true
	}
	secretFree := make(map[[sha256.Size]byte]bool)
	hasSecrets := func(name string, text []byte) bool {
		sum := sha256.Sum256(text)
		secretFree[sum] = secretFree[sum] || p.secretFree[sum] || !config.HasSecrets(name, text)
		return !secretFree[sum]
	}
	p.historyHasSecrets = slices.ContainsFunc(versions, func(v *model.ConfigVersion) bool {
		return hasSecrets(config.MainFile, v.YAML) || hasSecrets(config.ExtensionsFile, v.Tocsin) ||
			slices.ContainsFunc(v.Teams, func(f model.ConfigFile) bool { return hasSecrets(config.TeamFile(f.Name), f.Text) })
	})
	p.secretFree, p.historyRev = secretFree, rev
	return p.historyHasSecrets
}

// IsUnprovable reports whether the cluster holds secrets, but none that a new node could prove.
func (p *Tracker) IsUnprovable() bool {
	s, _ := p.Secrets()
	return s.Needed && len(s.Accepted) == 0
}

// secretSource holds the secrets of one configuration.
type secretSource struct {
	set enroll.SecretSet
	// file is the digest of the main file.
	file string
	// sum identifies the configuration. problem is the text of the last error from reading its secrets.
	sum     [sha256.Size]byte
	problem string
	// isUnparsed is set if that error is config.ErrUnparsed.
	isUnparsed bool
}

// update reads the secrets of v. If a file has become unreadable, it keeps the previous secrets,
// because the file is probably being rewritten.
func (src *secretSource) update(v *model.ConfigVersion, opts Options) {
	if src.sum != v.Sum() {
		src.file = config.ContentDigest(v.YAML)
	}
	set, err := opts.Files.Secrets(v)
	src.isUnparsed = errors.Is(err, config.ErrUnparsed)
	if err == nil {
		src.set, src.sum, src.problem = set, v.Sum(), ""
		return
	}
	if src.problem != err.Error() {
		src.problem = err.Error()
		opts.Logger.Warn("Failed to read secrets of the configuration; new nodes may need a join token", "err", err)
	}
	if src.sum != v.Sum() {
		src.set, src.sum = set, v.Sum()
	}
}

// addTo makes s accept the source's secrets, and prove them to other nodes.
func (src *secretSource) addTo(s *enroll.Secrets) {
	s.File = cmp.Or(src.file, s.File)
	s.Needed = s.Needed || len(src.set) > 0 || src.problem != ""
	if len(src.set) > 0 && !maps.Equal(src.set, s.Own) {
		s.Own = src.set
		s.Accepted = append(s.Accepted, src.set)
	}
}
