package pki

import (
	"crypto/ecdsa"
	"crypto/x509"
	"fmt"
	"time"
)

// Grant holds the credentials that a node receives when it enrolls.
type Grant struct {
	Certificate *x509.Certificate
	Key         *ecdsa.PrivateKey
	Bundle      Bundle
	Gossip      Ring
	// Rev is the log index of the last change to the CAs.
	Rev uint64
}

// Adopt makes g this node's identity and saves it. Errors are ErrMalformed, ErrUnknownCA or those
// of Options.Save.
func (t *Trust) Adopt(g Grant) error {
	key, err := MarshalKey(g.Key)
	if err != nil {
		return err
	}
	if g.Bundle.Signer(g.Certificate) == nil {
		return fmt.Errorf("adopt a certificate: %w", ErrUnknownCA)
	}
	t.mu.Lock()
	err = t.use(identity{Key: key, Certificate: g.Certificate.Raw, Bundle: g.Bundle.Raw(), Gossip: g.Gossip, Rev: g.Rev})
	t.dirty = t.dirty || err == nil
	t.mu.Unlock()
	if err != nil {
		return err
	}
	return t.save()
}

// Follow updates this node from the CAs and gossip keys in the replicated state, and reports
// whether anything changed. The node trusts all the CAs, and issues itself a certificate from the
// CA in use when one is due. Call Follow after each change of the state, and periodically.
//
// rev is the log index of the last change to the CAs. Follow ignores the call if it has already
// seen a later index, because a joining node replays older states whose CAs may have been retired
// since.
func (t *Trust) Follow(state CARing, rev uint64, gossip Ring) (changed bool, err error) {
	changed, err = t.follow(state, rev, gossip)
	if err != nil {
		return changed, err
	}
	return changed, t.save()
}

func (t *Trust) follow(state CARing, rev uint64, gossip Ring) (changed bool, err error) {
	bundle, signer, err := state.Open()
	if err != nil {
		return false, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if rev < t.identity.Rev {
		return false, nil
	}
	next := t.identity
	next.Bundle, next.Rev = bundle.Raw(), rev
	if len(gossip.Items) > 0 {
		next.Gossip = gossip
	}
	if signer != nil && t.needsRenewal(signer, state.RenewBefore) {
		if err := t.renew(signer, &next, state.RenewBefore); err != nil {
			return false, err
		}
	}
	if t.leaf == nil && next.Certificate == nil || next.equal(t.identity) {
		return false, nil
	}
	if err := t.use(next); err != nil {
		return false, err
	}
	t.dirty = true
	return true, nil
}

// needsRenewal reports whether the node needs a new certificate. The caller must hold t.mu.
func (t *Trust) needsRenewal(signer *CA, renewBefore time.Time) bool {
	if t.leaf == nil {
		return true
	}
	name, err := NameOf(t.leaf)
	switch {
	case err != nil || name != (Name{Cluster: signer.Cluster(), Node: t.opts.Node}):
		return true
	case t.leaf.CheckSignatureFrom(signer.Certificate) != nil:
		return true
	default:
		return !t.opts.Now().Before(RenewAt(t.leaf)) || IssuedAt(t.leaf).Before(renewBefore)
	}
}

// renew stores a new key and certificate in k.
func (t *Trust) renew(signer *CA, k *identity, renewBefore time.Time) error {
	now := t.opts.Now()
	if now.Before(renewBefore) {
		now = renewBefore // the clock of the node that requested the renewal is ahead of ours
	}
	key, err := NewKey()
	if err != nil {
		return err
	}
	c, err := signer.Sign(Request{Node: t.opts.Node, Key: &key.PublicKey}, now)
	if err != nil {
		return err
	}
	if k.Key, err = MarshalKey(key); err != nil {
		return err
	}
	k.Certificate = c.Raw
	t.opts.Logger.Info("Issued new node certificate", "ca", signer.Fingerprint(), "expires", c.NotAfter)
	return nil
}

// Forget discards this node's identity in memory and returns to the provisional certificate.
func (t *Trust) Forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.identity, t.bundle, t.leaf, t.presented, t.dirty = identity{}, nil, nil, t.provisional, false
}
