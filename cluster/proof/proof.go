package proof

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cluster/enroll"
	"tocsin/dispatcher/config"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// proofs are what this node knows other nodes by, and proves itself with: the secrets of the
// active version and of its own file. Callers get the last result and never wait for a disk.
type Tracker struct {
	file    string
	baseDir string
	machine *fsm.Machine
	log     *slog.Logger

	last atomic.Pointer[proofResult]

	renewing    sync.Mutex // guards the rest
	active, own proven
	// withdrawn are the secrets that the active main file has replaced, or has overruled in this
	// node's file.
	withdrawn []string
	// plain holds the hashes of the stored files that are known to have no secrets.
	plain map[[sha256.Size]byte]bool
	// stored: the state had a secret at version storedRev.
	stored    bool
	storedRev uint64
}

// New returns a Tracker for the configuration file at path and the versions in machine. Relative
// paths in a configuration start at baseDir. It reads the secrets once before it returns.
func New(path, baseDir string, machine *fsm.Machine, logger *slog.Logger) *Tracker {
	p := &Tracker{file: path, baseDir: baseDir, machine: machine, log: logger}
	p.Refresh()
	return p
}

// proofResult is the result of proofs.renew for version rev. It is immutable.
type proofResult struct {
	rev          uint64
	active, file *enroll.Proof
}

// proven is what one configuration proves.
type proven struct {
	proof *enroll.Proof
	// sum identifies the texts that the proof was found in. problem is why it was not found the
	// last time.
	sum     [sha256.Size]byte
	problem string
}

// Proofs are the proofs for cluster.Security. There are none between the arrival of a version and
// the next renew, because the version may have replaced the secrets.
func (p *Tracker) Proofs() (active, file *enroll.Proof) {
	r := p.last.Load()
	if r == nil || r.rev != revOf(p.machine.View().Config()) {
		return nil, nil
	}
	return r.active, r.file
}

// proofRenewInterval is how often the files that hold secrets are read again.
const proofRenewInterval = time.Minute

// Run renews the proofs with each version, and each minute, because the files that
// secrets are in change without one.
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
	tick := time.NewTicker(proofRenewInterval)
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

// renew looks at the active version and at the node's file again.
func (p *Tracker) Refresh() {
	p.renewing.Lock()
	defer p.renewing.Unlock()
	v, before := p.machine.View().Config(), p.active
	if v != nil {
		p.active.renew(&model.ConfigVersion{YAML: v.YAML, Tocsin: v.Tocsin}, p.baseDir, p.log)
	}
	if text, err := os.ReadFile(p.file); err == nil { // else the file keeps its proof
		second, _ := os.ReadFile(config.ExtensionsPath(p.file)) // it is optional
		if own := (&model.ConfigVersion{YAML: text, Tocsin: second}); own.Sum() == p.active.sum {
			p.own = p.active
		} else {
			p.own.renew(own, p.baseDir, p.log)
		}
	}
	if p.active.sum != before.sum {
		p.withdrawn = slices.Concat(before.secrets(), p.own.secrets())
	}
	r := &proofResult{rev: revOf(v), active: p.active.proof, file: p.newerFile()}
	if v != nil && r.active == nil {
		r.active = r.file // the version's secrets cannot be read here
	}
	if v != nil && r.active != nil && !r.active.Guarded && p.stateHasSecrets(v.Rev) {
		r.active = &enroll.Proof{Guarded: true}
	}
	p.last.Store(r)
}

// newerFile returns the proof of this node's file without the withdrawn secrets. As for a reload,
// the file counts only for what was written to it after the active version arrived.
func (p *Tracker) newerFile() *enroll.Proof {
	if p.own.proof == nil {
		return nil
	}
	newer := *p.own.proof
	newer.Secrets = slices.DeleteFunc(slices.Clone(newer.Secrets), func(s string) bool {
		return slices.Contains(p.withdrawn, s) && !slices.Contains(p.active.secrets(), s)
	})
	return &newer
}

// stateHasSecrets reports whether any file of any kept version has a secret, or may have. A node
// that joins can read them all. rev is the active version.
func (p *Tracker) stateHasSecrets(rev uint64) bool {
	if p.storedRev == rev {
		return p.stored
	}
	all, err := p.machine.ConfigHistory(0)
	if err != nil {
		p.log.Warn("Failed to read the configuration history; new nodes need a proof", "err", err)
		return true
	}
	plain := make(map[[sha256.Size]byte]bool)
	has := func(name string, text []byte) bool {
		sum := sha256.Sum256(text)
		plain[sum] = plain[sum] || p.plain[sum] || !config.HasSecrets(name, text)
		return !plain[sum]
	}
	p.stored = slices.ContainsFunc(all, func(v *model.ConfigVersion) bool {
		return has(config.MainFile, v.YAML) || has(config.ExtensionsFile, v.Tocsin) ||
			slices.ContainsFunc(v.Teams, func(f model.ConfigFile) bool { return has(config.TeamFile(f.Name), f.Text) })
	})
	p.plain, p.storedRev = plain, rev
	return p.stored
}

// IsUnprovable reports whether the cluster has secrets, but none by which a new node could prove itself.
func (p *Tracker) IsUnprovable() bool {
	active, _ := p.Proofs()
	return active != nil && active.Guarded && len(active.Secrets) == 0 && active.Passwords == ""
}

func (k *proven) secrets() []string {
	if k.proof == nil {
		return nil
	}
	return k.proof.Secrets
}

// renew takes the proof of a version. No error leaves fewer secrets than there were, or
// opens what was closed.
func (k *proven) renew(v *model.ConfigVersion, baseDir string, log *slog.Logger) {
	found, err := config.ProofOf(v, baseDir)
	proof, old := enroll.Proof(found), k.proof
	if err == nil {
		k.problem = ""
		if old != nil && k.sum == v.Sum() && len(proof.Secrets) < len(old.Secrets) {
			return // somebody is just writing a file that a secret is in
		}
		k.sum, k.proof = v.Sum(), &proof
		return
	}
	if k.problem != err.Error() {
		k.problem = err.Error()
		log.Warn("not all secrets of the configuration can be read; other nodes are known by those that were read before", "err", err)
	}
	if old != nil && proof.Guarded && !old.Guarded {
		k.proof = &enroll.Proof{Secrets: old.Secrets, Guarded: true}
	}
}

// revOf returns the number of v, or 0 if v is nil.
func revOf(v *model.ConfigVersion) uint64 {
	if v == nil {
		return 0
	}
	return v.Rev
}
