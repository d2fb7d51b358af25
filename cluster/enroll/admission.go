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

// A node without a join token is admitted if it proves that it knows most secrets of the
// configuration. Such a node learns nothing new by joining. If the configuration has too few
// secrets for this proof, the node is identified by its address instead. An operator must have
// admitted or configured that address, and the server connects back to verify it.

// applicant is a node that has sent an enrollment request.
type applicant struct {
	conn     *conn
	request  request
	envelope envelope
}

// admitWithoutToken applies the join policy to an applicant that has neither a token nor a
// certificate. It returns the credential for authenticating this node's response, and the reason
// for admission. If it refuses the applicant, the error is an *unprovenError or pki.ErrTokenNeeded.
func (srv *Server) admitWithoutToken(ctx context.Context, app applicant) (cred credential, reason string, err error) {
	switch srv.ca.JoinPolicy().Require {
	case model.RequireNothing:
		cred, _, _ = srv.countSecrets(app)
		return cred, "the cluster is open", nil
	case model.RequireConfiguration:
		return srv.authenticate(ctx, app)
	default:
		return credential{}, "", pki.ErrTokenNeeded
	}
}

// authenticate checks that an applicant belongs to the cluster, using the rules documented at
// Proof. Its results have the same meaning as those of admitWithoutToken.
func (srv *Server) authenticate(ctx context.Context, app applicant) (cred credential, reason string, err error) {
	active, _ := srv.ca.proofs.get()
	if active == nil {
		return cred, "", errNoConfiguration
	}
	cred, count, total := srv.countSecrets(app)
	proven := 2*count > total
	switch {
	case proven && total > 1:
		return cred, "configuration secrets", nil
	case srv.isAdmittedAddress(app.request) && srv.verifyAddress(ctx, app):
		return cred, "admitted address", srv.bindAdmittedAddress(ctx, app.request)
	case total > 0 && !proven:
		return cred, "", fmt.Errorf("%w (it knows %d of %d)", srv.explainRefusal(ctx, app, proven, total), count, total)
	case total == 0 && active.Sensitive:
		return cred, "", srv.explainRefusal(ctx, app, proven, total)
	case srv.isExpected(ctx, app):
		return cred, "known address", nil
	case !srv.ca.JoinPolicy().OpenUntil.IsZero():
		return cred, "open period of a new cluster", srv.recordUnproven(ctx, app, proven)
	}
	return cred, "", srv.explainRefusal(ctx, app, proven, total)
}

// explainRefusal returns the error for an applicant that authenticate has refused.
func (srv *Server) explainRefusal(ctx context.Context, app applicant, proven bool, total int) error {
	e := &unprovenError{reason: reasonSecrets, address: app.request.Address}
	active, _ := srv.ca.proofs.get()
	switch {
	case srv.isAdmittedAddress(app.request):
		e.reason = reasonUnreachable
	case total > 0 && !proven:
	case !srv.isKnownAddress(ctx, app.request):
		e.reason = reasonNotAdmitted
	case !srv.verifyAddress(ctx, app):
		e.reason = reasonUnreachable
	case active.Passwords == "":
		e.reason = reasonNotAdmitted
	}
	return e
}

// countSecrets returns how many of the configuration's secrets an applicant has proved that it
// knows, and the total number of secrets. It also returns a credential made of those secrets, for
// the response.
//
// It tries the active configuration first. If the applicant knows too few of its secrets, it tries
// this node's configuration file, which may be about to become the active configuration.
func (srv *Server) countSecrets(app applicant) (cred credential, proven, total int) {
	switch {
	case app.conn.agreedKey != nil:
		return credential{key: app.conn.agreedKey, usePasswords: true}, 1, 1
	case app.conn.wrongPasswords:
		return credential{usePasswords: true}, 0, 1
	}
	active, file := srv.ca.proofs.get()
	for _, p := range []*Proof{active, file} {
		if p == nil || cred.shared != nil && len(p.Secrets) < total {
			continue
		}
		keys := pki.NewSharedKeys(p.Secrets)
		count := keys.CountProven(app.envelope.Shared, app.conn.remoteSide, app.conn.binding, app.envelope.Body)
		if cred.shared == nil || 2*count > len(keys) {
			cred, proven, total = credential{shared: keys}, count, len(keys)
		}
		if 2*proven > total {
			break
		}
	}
	return cred, proven, total
}

// isKnownAddress reports whether an applicant's address belongs to a configured peer or to another
// member.
func (srv *Server) isKnownAddress(ctx context.Context, req request) bool {
	address := req.Address
	if srv.peers.Gossip() != nil && srv.isPeerAddress(ctx, req) {
		return !srv.peers.IsOwnAddress(address)
	}
	cfg, raftRunning := srv.raft.Configuration()
	return raftRunning && slices.ContainsFunc(cfg.Servers, func(s consensus.Server) bool { return s.Address == address && s.ID != srv.self })
}

// isPeerAddress reports whether a configured peer resolves to an applicant's address. If none does,
// it resolves the names again, because a replaced machine often has a new address.
//
// On Kubernetes, a further pod of the StatefulSet counts too. The members list it only after they
// have restarted, and that waits until the new pod is ready.
func (srv *Server) isPeerAddress(ctx context.Context, req request) bool {
	g := srv.peers.Gossip()
	isListed := func() bool {
		addresses, _, _ := g.PeerAddresses()
		return slices.Contains(addresses, req.Address)
	}
	if isListed() || srv.ca.opts.AdmitsSiblings && g.IsSibling(ctx, req.Name, req.Address) {
		return true
	}
	if srv.lookups.Allow() {
		g.RefreshPeers(ctx)
	}
	return isListed()
}

func (srv *Server) isAdmittedAddress(req request) bool {
	return slices.ContainsFunc(srv.ca.JoinPolicy().Admitted, func(admission model.Admitted) bool {
		return admission.Address == req.Address && srv.ca.opts.Now().Before(admission.Until) && (admission.Node == "" || admission.Node == req.Node)
	})
}

// isExpected reports whether an applicant advertises a known or admitted address, and really
// listens at that address.
func (srv *Server) isExpected(ctx context.Context, app applicant) bool {
	return (srv.isKnownAddress(ctx, app.request) || srv.isAdmittedAddress(app.request)) && srv.verifyAddress(ctx, app)
}

// verifyAddress reports whether the applicant listens at the address that it advertises. It
// connects to that address, at most once per connection, and compares the public keys. The source
// address of the applicant's own connection proves nothing, because the connection may have been
// forwarded.
func (srv *Server) verifyAddress(ctx context.Context, app applicant) bool {
	if app.conn.addressVerified == nil {
		key, err := srv.keyAt(ctx, app.request.Address)
		if err != nil {
			srv.log.Info("Joining node does not respond at its advertised address",
				"node", truncate(string(app.request.Node)), "address", app.request.Address, "err", err)
		}
		ok := err == nil && len(app.conn.tls.PeerCertificates) > 0 && key.Equal(app.conn.tls.PeerCertificates[0].PublicKey)
		app.conn.addressVerified = &ok
	}
	return *app.conn.addressVerified
}

// keyAt returns the public key of the node that listens at address.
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

// authorize decides whether a node gets a certificate. It returns the credential for authenticating
// this node's response, and the reason for admission.
func (srv *Server) authorize(ctx context.Context, app applicant, node model.NodeID) (credential, string, error) {
	if srv.ca.IsRemoved(node) {
		return credential{}, "", fmt.Errorf("%w: %s", pki.ErrRemoved, node)
	}
	if token := app.request.Token; token != "" {
		key, err := srv.useToken(ctx, app, node)
		return credential{key: key}, "join token " + token, err
	}
	if presented := app.conn.tls; len(presented.PeerCertificates) > 0 {
		if name, err := srv.ca.opts.Trust.Verify(presented); err == nil {
			if name.Node != node && srv.hasMember(node) {
				return credential{}, "", errIsMember
			}
			cred, _, _ := srv.countSecrets(app)
			return cred, "certificate of node " + string(name.Node), nil
		}
	}
	// A server that is behind may still accept secrets or a policy that the cluster has replaced,
	// so it makes the applicant wait. However, a member that has lost its certificate is served
	// even without a quorum, because the cluster may need that member to regain its quorum.
	if !srv.raft.IsInSync(ctx) && (srv.raft.HasQuorum() || !srv.hasMember(node)) {
		return credential{}, "", errBehind
	}
	cred, reason, err := srv.admitWithoutToken(ctx, app)
	if err == nil {
		err = srv.checkID(ctx, app, node)
	}
	return cred, reason, err
}

// checkID keeps an applicant from taking the ID of a running member. It accepts a member's ID if
// the member is unreachable, or if the applicant has the same key as the node at the member's
// address.
func (srv *Server) checkID(ctx context.Context, app applicant, node model.NodeID) error {
	if !srv.hasMember(node) {
		return nil
	}
	key, err := srv.keyAt(ctx, srv.raft.Address(node))
	if err != nil || len(app.conn.tls.PeerCertificates) > 0 && key.Equal(app.conn.tls.PeerCertificates[0].PublicKey) {
		return nil
	}
	return fmt.Errorf("%w: %s", errIsMember, node)
}

func (srv *Server) hasMember(id model.NodeID) bool {
	cfg, raftRunning := srv.raft.Configuration()
	return !raftRunning || cfg.Has(id) // while Raft is down, assume that id is a member
}

// useToken checks a join token and records its use. If the token is unknown, it first catches up
// with the leader, because another node may just have created it.
func (srv *Server) useToken(ctx context.Context, app applicant, node model.NodeID) (*pki.TokenKey, error) {
	req := app.request
	if _, ok := srv.tokenRecord(req.Token); !ok {
		srv.raft.IsInSync(ctx)
	}
	for {
		r, ok := srv.tokenRecord(req.Token)
		if !ok {
			return nil, fmt.Errorf("%w: the cluster has no token %.12q; it was revoked or belongs to another cluster", pki.ErrWrongToken, req.Token)
		}
		admission, err := pki.ParseAdmission(r.Body)
		if err != nil {
			return nil, err
		}
		key, err := admission.TokenKey()
		if err != nil {
			return nil, err
		}
		next, err := admission.Admit(node, app.conn.provesKey(app.envelope, key), srv.ca.opts.Now())
		if err != nil {
			return nil, err
		}
		if authorities, _, _ := srv.ca.authorities(); admission.IsVoid(authorities) {
			return nil, pki.ErrTokenVoid // the applicant would not trust the current CA
		}
		if len(next.Used) == len(admission.Used) && next.Used[len(next.Used)-1] == admission.Used[len(admission.Used)-1] {
			return &key, nil // a retry by the same node
		}
		stored, err := srv.ca.putRecord(ctx, model.RecordJoinToken, req.Token, r.Rev, next.Encode())
		if err != nil || stored {
			return &key, err
		}
		// Another node used the token meanwhile. Try again.
	}
}

func (srv *Server) tokenRecord(token string) (model.Record, bool) {
	if _, err := pki.ParseTokenID(token); err != nil {
		return model.Record{}, false
	}
	return srv.ca.opts.Machine.View().Record(model.RecordJoinToken, token)
}
