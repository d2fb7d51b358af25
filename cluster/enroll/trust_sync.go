package enroll

import (
	"context"
	"fmt"
	"time"

	"tocsin/cluster/pki"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// renewalCheckInterval is how often a node checks whether its certificate is due for renewal.
const renewalCheckInterval = time.Minute

// Sync updates this node's certificate, gossip keys and list of removed nodes from the replicated
// state.
func (ca *CA) Sync() {
	if ca.opts.Trust == nil {
		return
	}
	removed := make(map[model.NodeID]bool)
	for id := range ca.Removed() {
		removed[id] = true
	}
	ca.opts.Trust.SetRemoved(removed)
	if !ca.opts.Trust.IsExternal() {
		if a, rev, ok := ca.authorities(); ok {
			ring, _ := ca.gossipRing()
			if _, err := ca.opts.Trust.Follow(a, rev, ring); err != nil {
				ca.opts.Logger.Error("Failed to update this node's certificate; will retry", "err", err)
			}
		}
	}
	ca.applyGossipKeys()
}

// observe wakes runSync when records change.
func (ca *CA) observe(c fsm.Change) {
	if !c.Records {
		return
	}
	select {
	case ca.changed <- struct{}{}:
	default:
	}
}

// runSync implements Run.
func (ca *CA) runSync(ctx context.Context) {
	wait := renewalCheckInterval
	for {
		t := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			t.Stop()
			return
		case <-ca.changed:
		case <-t.C:
		}
		t.Stop()
		ca.Sync()
		wait = renewalCheckInterval
		if recheckDelay := ca.opts.Port.CloseRefused(); recheckDelay > 0 {
			wait = recheckDelay
		}
	}
}

// installGrant saves a verified grant and starts to use it. It adds the members' addresses to
// gossip as seeds.
func (ca *CA) installGrant(g pki.Grant, members []string, token *pki.Token, from string) error {
	if err := ca.opts.Trust.Adopt(g); err != nil {
		return fmt.Errorf("save certificate: %w", err)
	}
	reason := "configuration secrets"
	switch {
	case token != nil:
		reason = token.String()
	case ca.proofs.isEmpty():
		reason = "peer address"
	}
	authority := g.Bundle.Signer(g.Certificate)
	ca.opts.Logger.Info("Received a certificate", "cluster", g.Bundle.Cluster(), "from", from,
		"ca", pki.FingerprintOf(authority), "trusted_by", reason, "expires", g.Certificate.NotAfter)
	ca.applyGossipKeys()
	if ca.opts.Peers.Gossip() != nil {
		ca.opts.Peers.Gossip().AddSeeds(members)
	}
	return nil
}

// GossipKeys returns the gossip keys, with the primary key first, and reports whether they are
// shared with a cluster. The keys come from the replicated state. If the state has none yet, they
// come from the grant that this node received when it enrolled. If there is no grant either, the
// node uses a key that it generated itself, which is not shared.
func (ca *CA) GossipKeys() (keys [][]byte, shared bool) {
	ring, _ := ca.gossipRing()
	if len(ring.Items) == 0 {
		ring = ca.opts.Trust.GossipKeys()
	}
	for _, item := range ring.Items {
		switch {
		case len(item.Secret) == 0:
		case item.ID == ring.Using:
			keys = append([][]byte{item.Secret}, keys...)
		default:
			keys = append(keys, item.Secret)
		}
	}
	if len(keys) == 0 {
		return [][]byte{ca.gossipKey.Secret}, false
	}
	return keys, true
}

// applyGossipKeys passes the current keys to gossip.
func (ca *CA) applyGossipKeys() {
	if ca.opts.Trust == nil {
		return
	}
	ring, _ := ca.gossipRing()
	if ca.opts.Peers.Gossip() != nil {
		keys, shared := ca.GossipKeys()
		if err := ca.opts.Peers.Gossip().SetKeys(keys, shared); err != nil {
			ca.opts.Logger.Error("Failed to set the gossip keys", "err", err)
			return
		}
	}
	ca.mu.Lock()
	ca.gossipReport = pki.Report{Accepts: ring.IDs(), Uses: ring.Using}
	ca.mu.Unlock()
}
