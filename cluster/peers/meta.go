package peers

import (
	"sync"

	"tocsin/cluster/gossip"
	"tocsin/fsm"
)

// localState are what this node says of itself to the others.
type localState struct {
	mu        sync.Mutex // guards the rest
	configRev *uint64    // config version; nil until ConfigLoaded
	draining  bool
	sending   bool // takes turns
}

// ConfigLoaded announces which version of the configuration this node runs. Until it is called, that is
// the version in the state machine. A node that does not run the cluster's version ranks last.
func (ps *Peers) ConfigLoaded(rev uint64) { ps.updateLocal(func() { ps.local.configRev = &rev }) }

// EnableSending lets this node send from now on. Until it is called the node ranks last everywhere: it
// may not have all alerts yet.
func (ps *Peers) EnableSending() { ps.updateLocal(func() { ps.local.sending = true }) }

// SetDraining has the others send in place of this node from now on, or not any more; it goes on
// serving.
func (ps *Peers) SetDraining(draining bool) { ps.updateLocal(func() { ps.local.draining = draining }) }

func (ps *Peers) updateLocal(change func()) {
	ps.local.mu.Lock()
	change()
	ps.local.mu.Unlock()
	ps.PublishMeta()
	ps.refreshRanks()
}

func (ps *Peers) isDraining() bool {
	ps.local.mu.Lock()
	defer ps.local.mu.Unlock()
	return ps.local.draining
}

// currentRev is the cluster's version of the configuration.
func currentRev(m *fsm.Machine) uint64 {
	if c := m.View().Config(); c != nil {
		return c.Rev
	}
	return 0
}

// Meta are what this node publishes about itself now.
func (ps *Peers) Meta() gossip.Meta {
	m, id, held := ps.opts.Self, ps.opts.Identity.Get(), ps.opts.Raft.HasQuorum()
	m.Raft, m.Cluster, m.ConfigRev = ps.address, id.Cluster, currentRev(ps.opts.Machine)
	if r, ok := ps.currentIncarnation(); ok {
		m.Incarnation = r.Incarnation.Encode()
	}
	_, storageErr := ps.opts.Raft.DiskFailure()
	ps.local.mu.Lock()
	defer ps.local.mu.Unlock()
	if ps.local.configRev != nil {
		m.ConfigRev = *ps.local.configRev
	}
	for flag, set := range map[gossip.Flags]bool{
		gossip.FlagDegraded:      !held && id.Member,
		gossip.FlagQuorum:        held && id.Member,
		gossip.FlagDraining:      ps.local.draining,
		gossip.FlagStorageFailed: storageErr != nil,
		gossip.FlagSilent:        !ps.local.sending || ps.behind.Load(),
	} {
		if set {
			m.Flags |= flag
		}
	}
	return m
}

// PublishMeta publishes this node's changed facts by gossip.
func (ps *Peers) PublishMeta() {
	if ps.gossip == nil {
		return
	}
	meta := ps.Meta()
	if err := ps.gossip.UpdateMeta(func(m *gossip.Meta) { *m = meta }); err != nil {
		ps.log.Error("cannot publish this node's state", "err", err)
	}
}
