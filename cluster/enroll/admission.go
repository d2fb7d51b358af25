package enroll

import (
	"context"
	"crypto/ecdsa"
	"fmt"
	"slices"

	"tocsin/cluster/consensus"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Who may join without a join token. A node that shows that it knows most secrets of the
// configuration is let in: there is nothing left to hide from it. If the configuration has too few
// secrets for that, the address counts: this node connects back to the newcomer, at an address that
// an operator or the configuration has named.

// applicant is a node that asks to join.
type applicant struct {
	conn     *conn
	request  request
	envelope envelope
}

// admitWithoutToken decides whether a node with neither token nor certificate may join. how is the
// reason; by is what this node proves in return. Errors: *notKnownError, pki.ErrTokenNeeded.
func (srv *Server) admitWithoutToken(ctx context.Context, c applicant) (cred credential, reason string, err error) {
	switch srv.ca.JoinPolicy().Require {
	case model.RequireNothing:
		cred, _, _ = srv.countSecrets(c)
		return cred, "the cluster is open", nil
	case model.RequireConfiguration:
		return srv.authenticate(ctx, c)
	default:
		return credential{}, "", pki.ErrTokenNeeded
	}
}

// authenticate reports how a node has shown that it belongs to the cluster. The table is in the
// documentation of Proof.
func (srv *Server) authenticate(ctx context.Context, c applicant) (cred credential, reason string, err error) {
	active, _ := srv.ca.proofs.get()
	if active == nil {
		return cred, "", errNoConfiguration
	}
	cred, count, total := srv.countSecrets(c)
	known := 2*count > total
	switch {
	case known && total > 1:
		return cred, "it has the configuration", nil
	case srv.isAdmitted(c.request) && srv.verifyAddress(ctx, c):
		return cred, "its address was admitted", srv.bindAdmittedAddress(ctx, c.request)
	case total > 0 && !known:
		return cred, "", fmt.Errorf("%w (it knows %d of %d)", srv.explainRefusal(ctx, c, known, total), count, total)
	case total == 0 && active.Guarded:
		return cred, "", srv.explainRefusal(ctx, c, known, total)
	case srv.isExpected(ctx, c):
		return cred, "it is at a known address", nil
	case !srv.ca.JoinPolicy().OpenUntil.IsZero():
		return cred, "the cluster is new, and was founded by a node without peers", srv.recordUnproven(ctx, c, known)
	}
	return cred, "", srv.explainRefusal(ctx, c, known, total)
}

// explainRefusal is the reason for refusing a newcomer that recognise did not recognise.
func (srv *Server) explainRefusal(ctx context.Context, c applicant, known bool, total int) error {
	e := &unprovenError{reason: reasonSecrets, address: c.request.Address}
	active, _ := srv.ca.proofs.get()
	switch {
	case srv.isAdmitted(c.request):
		e.reason = reasonUnreachable
	case total > 0 && !known:
	case !srv.isKnownAddress(ctx, e.address):
		e.reason = reasonNotAdmitted
	case !srv.verifyAddress(ctx, c):
		e.reason = reasonUnreachable
	case active.Passwords == "":
		e.reason = reasonNotAdmitted
	}
	return e
}

// countSecrets counts the secrets that a newcomer knows: of the active configuration, or of this node's own
// file, which may be about to replace it. by proves the same secrets.
func (srv *Server) countSecrets(c applicant) (cred credential, known, total int) {
	switch {
	case c.conn.agreed != nil:
		return credential{key: c.conn.agreed, passwords: true}, 1, 1
	case c.conn.wrongPasswords:
		return credential{passwords: true}, 0, 1
	}
	active, file := srv.ca.proofs.get()
	for _, p := range []*Proof{active, file} {
		if p == nil || cred.shared != nil && len(p.Secrets) < total {
			continue
		}
		keys := pki.NewSharedKeys(p.Secrets)
		count := keys.Proven(c.envelope.Shared, c.conn.other, c.conn.binding, c.envelope.Body)
		if cred.shared == nil || 2*count > len(keys) {
			cred, known, total = credential{shared: keys}, count, len(keys)
		}
		if 2*known > total {
			break
		}
	}
	return cred, known, total
}

// isKnownAddress reports whether an address is that of a peer that this node was given, or of a
// member.
func (srv *Server) isKnownAddress(ctx context.Context, address string) bool {
	if srv.peers.Gossip() != nil && srv.isPeerAddress(ctx, address) {
		return !srv.peers.IsOwnAddress(address)
	}
	cfg, up := srv.raft.Configuration()
	return up && slices.ContainsFunc(cfg.Servers, func(s consensus.Server) bool { return s.Address == address && s.ID != srv.self })
}

// isPeerAddress reports whether the name of a peer resolves to an address. It looks the name up
// again if needed: a replaced machine often has another address.
func (srv *Server) isPeerAddress(ctx context.Context, address string) bool {
	named, _, _ := srv.peers.Gossip().PeerAddresses()
	if !slices.Contains(named, address) && srv.lookups.Allow() {
		srv.peers.Gossip().RefreshPeers(ctx)
		named, _, _ = srv.peers.Gossip().PeerAddresses()
	}
	return slices.Contains(named, address)
}

func (srv *Server) isAdmitted(req request) bool {
	return slices.ContainsFunc(srv.ca.JoinPolicy().Admitted, func(a model.Admitted) bool {
		return a.Address == req.Address && srv.ca.opts.Now().Before(a.Until) && (a.Node == "" || a.Node == req.Node)
	})
}

// isExpected reports whether a newcomer is at a known or admitted address, and answers there.
func (srv *Server) isExpected(ctx context.Context, c applicant) bool {
	return (srv.isKnownAddress(ctx, c.request.Address) || srv.isAdmitted(c.request)) && srv.verifyAddress(ctx, c)
}

// verifyAddress connects back to the address that a newcomer has given, once a connection. The source
// address of the newcomer's own connection proves nothing: it may be forwarded.
func (srv *Server) verifyAddress(ctx context.Context, c applicant) bool {
	if c.conn.addressVerified == nil {
		key, err := srv.keyAt(ctx, c.request.Address)
		if err != nil {
			srv.log.Info("a node that wants to join does not answer at its address",
				"node", truncate(string(c.request.Node)), "address", c.request.Address, "err", err)
		}
		is := err == nil && len(c.conn.tls.PeerCertificates) > 0 && key.Equal(c.conn.tls.PeerCertificates[0].PublicKey)
		c.conn.addressVerified = &is
	}
	return *c.conn.addressVerified
}

// keyAt is the key of the node that listens at an address.
func (srv *Server) keyAt(ctx context.Context, address string) (*ecdsa.PublicKey, error) {
	c, err := certificateAt(ctx, srv.dialer, address, transport.ProtocolEnroll)
	if err != nil {
		return nil, err
	}
	key, ok := c.PublicKey.(*ecdsa.PublicKey)
	if !ok {
		return nil, pki.ErrForeign
	}
	return key, nil
}

// authorize decides whether a node gets a certificate. It returns what this node proves in return, and
// the reason.
func (srv *Server) authorize(ctx context.Context, from applicant, node model.NodeID) (credential, string, error) {
	if srv.ca.IsRemoved(node) {
		return credential{}, "", fmt.Errorf("%w: %s", pki.ErrRemoved, node)
	}
	if token := from.request.Token; token != "" {
		key, err := srv.useToken(ctx, from, node)
		return credential{key: key}, "join token " + token, err
	}
	if shown := from.conn.tls; len(shown.PeerCertificates) > 0 {
		if name, err := srv.ca.opts.Trust.Vet(shown); err == nil {
			if name.Node != node && srv.hasMember(node) {
				return credential{}, "", errIsMember
			}
			cred, _, _ := srv.countSecrets(from)
			return cred, "certificate of node " + string(name.Node), nil
		}
	}
	// A node that is behind may still know secrets or a policy that the cluster has replaced. Only a
	// member that has lost its certificate cannot wait, because the quorum may depend on it.
	if !srv.raft.IsInSync(ctx) && (srv.raft.HasQuorum() || !srv.hasMember(node)) {
		return credential{}, "", errBehind
	}
	cred, reason, err := srv.admitWithoutToken(ctx, from)
	if err == nil {
		err = srv.checkID(ctx, from, node)
	}
	return cred, reason, err
}

// checkID refuses a member's ID to a newcomer, unless it is that member and has lost its
// certificate, or that member is unreachable.
func (srv *Server) checkID(ctx context.Context, from applicant, node model.NodeID) error {
	if !srv.hasMember(node) {
		return nil
	}
	key, err := srv.keyAt(ctx, srv.raft.Address(node))
	if err != nil || len(from.conn.tls.PeerCertificates) > 0 && key.Equal(from.conn.tls.PeerCertificates[0].PublicKey) {
		return nil
	}
	return fmt.Errorf("%w: %s", errIsMember, node)
}

func (srv *Server) hasMember(id model.NodeID) bool {
	cfg, up := srv.raft.Configuration()
	return !up || cfg.Has(id) // while Raft is down here, that is not known
}

// useToken checks a join token and records its use. For an unknown token it catches up first, because
// another node may just have created it.
func (srv *Server) useToken(ctx context.Context, from applicant, node model.NodeID) (*pki.TokenKey, error) {
	req := from.request
	if _, ok := srv.tokenRecord(req.Token); !ok {
		srv.raft.IsInSync(ctx)
	}
	for {
		r, ok := srv.tokenRecord(req.Token)
		if !ok {
			return nil, fmt.Errorf("%w: the cluster has no token %.12q; it was revoked, or is of another cluster", pki.ErrWrongToken, req.Token)
		}
		a, err := pki.ParseAdmission(r.Body)
		if err != nil {
			return nil, err
		}
		key, err := a.TokenKey()
		if err != nil {
			return nil, err
		}
		next, err := a.Admit(node, from.conn.provesKey(from.envelope, key), srv.ca.opts.Now())
		if err != nil {
			return nil, err
		}
		if own, _, _ := srv.ca.authorities(); a.Void(own) {
			return nil, pki.ErrTokenVoid // the node would not trust this authority
		}
		if len(next.Used) == len(a.Used) && next.Used[len(next.Used)-1] == a.Used[len(a.Used)-1] {
			return &key, nil // a retry of the same node
		}
		done, err := srv.ca.putRecord(ctx, model.RecordJoinToken, req.Token, r.Rev, next.Encode())
		if err != nil || done {
			return &key, err
		}
		// Another node has used the token meanwhile: retry.
	}
}

func (srv *Server) tokenRecord(token string) (model.Record, bool) {
	if _, err := pki.ParseTokenID(token); err != nil {
		return model.Record{}, false
	}
	return srv.ca.opts.Machine.View().Record(model.RecordJoinToken, token)
}
