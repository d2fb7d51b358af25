package proof

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cluster/enroll"
	"tocsin/dispatcher/config"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// Tracker holds the secrets of the active configuration and of this node's configuration file. The
// node uses them to authenticate other nodes and itself. Readers get the result of the last
// Refresh, so they never wait for a disk. It is safe for concurrent use.
type Tracker struct {
	files   config.Paths
	baseDir string
	machine *fsm.Machine
	log     *slog.Logger

	last atomic.Pointer[snapshot]

	mu              sync.Mutex // guards the fields below
	active, ownFile configProof
	// withdrawn holds the secrets from before the active version arrived: those of the previous
	// version, and those that this node's file had at that time. Such a secret remains valid only
	// if the active version has it too.
	withdrawn []string
	// secretFree holds the hashes of the stored configuration files that are known to have no
	// secrets.
	secretFree map[[sha256.Size]byte]bool
	// historyHasSecrets caches the result of stateHasSecrets for the version historyRev.
	historyHasSecrets bool
	historyRev        uint64
}

// New returns a Tracker for the node's configuration files and for the configuration versions in
// the state machine. Relative paths in a configuration start at baseDir. New reads the secrets once
// before it returns.
func New(files config.Paths, baseDir string, machine *fsm.Machine, logger *slog.Logger) *Tracker {
	p := &Tracker{files: files, baseDir: baseDir, machine: machine, log: logger}
	p.Refresh()
	return p
}

// snapshot is the result of Refresh for the configuration version rev. It is immutable.
type snapshot struct {
	rev          uint64
	active, file *enroll.Proof
}

// configProof is the proof that is derived from one configuration.
type configProof struct {
	proof *enroll.Proof
	// sum identifies the files that the proof was derived from. problem is the text of the last
	// error from reading them.
	sum     [sha256.Size]byte
	problem string
}

// Proofs returns the proofs of the active version and of this node's file. Both are nil between the
// arrival of a new version and the next Refresh, because the new version may have replaced the
// secrets.
func (p *Tracker) Proofs() (active, file *enroll.Proof) {
	r := p.last.Load()
	if r == nil || r.rev != revOf(p.machine.View().Config()) {
		return nil, nil
	}
	return r.active, r.file
}

// refreshInterval is how often the files that hold secrets are read again.
const refreshInterval = time.Minute

// Run calls Refresh for each new version. It also calls Refresh periodically, because a file that
// holds a secret can change without a new version. It returns nil when ctx is done.
func (p *Tracker) Run(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	defer p.machine.Observe(func(ch fsm.Change) {
		if !ch.Config {
			return
		}
		select {
		case changed <- struct{}{}:
		default:
		}
	})()
	tick := time.NewTicker(refreshInterval)
	defer tick.Stop()
	for {
		p.Refresh()
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-tick.C:
		}
	}
}

// Refresh reads the secrets of the active version and of the node's file again.
func (p *Tracker) Refresh() {
	p.mu.Lock()
	defer p.mu.Unlock()
	v, before := p.machine.View().Config(), p.active
	if v != nil {
		p.active.update(&model.ConfigVersion{YAML: v.YAML, Tocsin: v.Tocsin}, p.baseDir, p.log)
	}
	if text, err := config.ReadFile(p.files.Main); err == nil { // otherwise keep the previous proof
		extensions, _ := p.files.ReadExtensions() // a reload reports the error
		if fileVersion := (&model.ConfigVersion{YAML: text, Tocsin: extensions}); fileVersion.Sum() == p.active.sum {
			p.ownFile = p.active
		} else {
			p.ownFile.update(fileVersion, p.baseDir, p.log)
		}
	}
	if p.active.sum != before.sum {
		p.withdrawn = slices.Concat(before.secrets(), p.ownFile.secrets())
	}
	r := &snapshot{rev: revOf(v), active: p.active.proof, file: p.fileProof()}
	if v != nil && r.active == nil {
		r.active = r.file // this node cannot read the active version's secrets
	}
	if v != nil && r.active != nil && !r.active.Sensitive && p.stateHasSecrets(v.Rev) {
		r.active = &enroll.Proof{Sensitive: true}
	}
	p.last.Store(r)
}

// fileProof returns the proof of this node's file, without the withdrawn secrets. A secret that
// appears only in the file thus counts only if it was written after the active version arrived.
// This matches a reload, which also uses the file only if it has changed since then.
func (p *Tracker) fileProof() *enroll.Proof {
	if p.ownFile.proof == nil {
		return nil
	}
	newer := *p.ownFile.proof
	newer.Secrets = slices.DeleteFunc(slices.Clone(newer.Secrets), func(s string) bool {
		return slices.Contains(p.withdrawn, s) && !slices.Contains(p.active.secrets(), s)
	})
	return &newer
}

// stateHasSecrets reports whether any stored version may contain a secret. Old versions matter
// because a joining node can read them too. rev is the number of the active version.
func (p *Tracker) stateHasSecrets(rev uint64) bool {
	if p.historyRev == rev {
		return p.historyHasSecrets
	}
	versions, err := p.machine.ConfigHistory(0)
	if err != nil {
		p.log.Warn("Failed to read the configuration history; new nodes need a proof", "err", err)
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

// IsUnprovable reports whether the cluster has credentials to protect, but none of them is suitable
// for authenticating a new node.
func (p *Tracker) IsUnprovable() bool {
	active, _ := p.Proofs()
	return active != nil && active.Sensitive && len(active.Secrets) == 0 && active.Passwords == ""
}

func (cp *configProof) secrets() []string {
	if cp.proof == nil {
		return nil
	}
	return cp.proof.Secrets
}

// update derives the proof of v. After an error it keeps the previous secrets, and it may set the
// Sensitive flag but never clears it.
func (cp *configProof) update(v *model.ConfigVersion, baseDir string, log *slog.Logger) {
	found, err := config.ProofOf(v, baseDir)
	proof, old := enroll.Proof(found), cp.proof
	if err == nil {
		cp.problem = ""
		if old != nil && cp.sum == v.Sum() && len(proof.Secrets) < len(old.Secrets) {
			return // a file that holds a secret is probably being rewritten; keep the old proof
		}
		cp.sum, cp.proof = v.Sum(), &proof
		return
	}
	if cp.problem != err.Error() {
		cp.problem = err.Error()
		log.Warn("Failed to read secrets of the configuration; authenticating nodes with the previous ones", "err", err)
	}
	if old != nil && proof.Sensitive && !old.Sensitive {
		cp.proof = &enroll.Proof{Secrets: old.Secrets, Sensitive: true}
	}
}

// revOf returns the number of v, or 0 if v is nil.
func revOf(v *model.ConfigVersion) uint64 {
	if v == nil {
		return 0
	}
	return v.Rev
}
