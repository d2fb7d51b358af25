package enroll

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The authority of a cluster that is being founded. The founder makes it, gives
// every other founder its certificate when that has promised to take part, and
// puts it into the state as soon as there is one.

// errTokenOfExistingCluster says that a join token cannot found a cluster.
var errTokenOfExistingCluster = errors.New("the join token is of a cluster that is there; name one of its nodes with --cluster.peer, " +
	"or found a new cluster with a token of `tocsin raft token create --offline`")

// bootstrapAuthority is the authority of the cluster that this node founds.
func (ca *CA) bootstrapAuthority(cluster model.ClusterID) (*pki.Authority, error) {
	if t := ca.opts.JoinToken; t != nil && !t.Authority.IsZero() {
		return nil, errTokenOfExistingCluster
	}
	ca.mu.Lock()
	defer ca.mu.Unlock()
	if ca.bootstrapCA != nil && ca.bootstrapCA.Cluster() == cluster {
		return ca.bootstrapCA, nil
	}
	a, err := pki.NewAuthority(cluster, ca.opts.Now())
	if err != nil {
		return nil, err
	}
	ca.bootstrapCA = a
	return a, nil
}

// IssueOwnCertificate gives the founder its own certificate.
func (ca *CA) IssueOwnCertificate(cluster model.ClusterID) error {
	if ca.IsDisabled() {
		return nil
	}
	if ca.opts.Trust.Cluster() == cluster {
		return nil
	}
	a, err := ca.bootstrapAuthority(cluster)
	if err != nil {
		return err
	}
	key, err := pki.NewKey()
	if err != nil {
		return err
	}
	c, err := a.Sign(pki.Request{Node: ca.opts.Self, Key: &key.PublicKey}, ca.opts.Now())
	if err != nil {
		return err
	}
	return ca.opts.Trust.Adopt(pki.Grant{
		Certificate: c, Key: key, Bundle: pki.Bundle{a.Certificate}, Gossip: ca.initialGossipRing(),
	})
}

// initialGossipRing returns the new cluster's first ring, with this node's own gossip key.
func (ca *CA) initialGossipRing() pki.Ring {
	ring, _ := pki.Ring{}.Add(ca.gossipKey)
	return ring
}

// Invite gets another founder's promise and gives it its certificate. at is the address where it
// answered.
func (cl *Client) Invite(ctx context.Context, at string, v bootstrap.Voter, f bootstrap.Proposal) error {
	a, err := cl.ca.bootstrapAuthority(f.Cluster)
	if err != nil {
		return err
	}
	e, closeConn, err := cl.dial(ctx, at)
	if err != nil {
		return err
	}
	defer closeConn()
	cred, err := cl.prove(e, cl.token)
	if err != nil {
		return err
	}
	promised, known, err := e.roundTrip(request{Kind: kindInvite, Node: cl.self, Name: cl.name, Address: cl.ca.address(), Proposal: &f}, cred)
	if err == nil {
		err = cred.require(known)
	}
	if err != nil {
		return err
	}
	r, err := pki.ParseRequest(promised.CSR)
	if err != nil {
		return err
	}
	if r.Node != v.ID {
		return fmt.Errorf("%w: %s", transport.ErrOtherNode, r.Node)
	}
	c, err := a.Sign(r, cl.ca.opts.Now())
	if err != nil {
		return err
	}
	_, _, err = e.roundTrip(request{Kind: kindGrant, Node: cl.self, Grant: &grantMessage{
		Certificate: c.Raw, Bundle: pki.Bundle{a.Certificate}.Raw(), Gossip: cl.ca.initialGossipRing(),
	}}, cred)
	return err
}

// checkBootstrapGrant verifies a founder's grant. The authority is trusted because of the token or, without
// one, because of this node's promise.
func (ca *CA) checkBootstrapGrant(g *grantMessage, key *ecdsa.PrivateKey, cluster model.ClusterID) (pki.Grant, error) {
	bundle, err := pki.ParseBundle(g.Bundle)
	if err != nil {
		return pki.Grant{}, err
	}
	c, err := x509.ParseCertificate(g.Certificate)
	if err != nil {
		return pki.Grant{}, fmt.Errorf("read the certificate: %w", err)
	}
	name, err := bundle.Vet([]*x509.Certificate{c}, pki.Vetting{Cluster: cluster, Now: ca.opts.Now()})
	if err != nil {
		return pki.Grant{}, err
	}
	if name.Node != ca.opts.Self || !key.PublicKey.Equal(c.PublicKey) {
		return pki.Grant{}, fmt.Errorf("%w: the certificate is for somebody else", pki.ErrBadRequest)
	}
	return pki.Grant{Certificate: c, Key: key, Bundle: bundle, Gossip: g.Gossip}, nil
}

// InitState writes a new cluster's authority, gossip keys, join policy and founders' token to the state.
// If the proposer is gone, the leader lacks its authority's key: it creates a second authority and
// trusts both.
func (ca *CA) InitState(t *consensus.Term) error {
	switch {
	case ca.opts.Trust == nil:
		return nil
	case ca.opts.Trust.External():
		return ca.initGossipKey(t)
	}
	if _, _, ok := ca.authorities(); ok {
		return nil
	}
	a, err := ca.initialAuthorities()
	if err != nil {
		return err
	}
	gossip := ca.opts.Trust.GossipKeys()
	if len(gossip.Items) == 0 {
		gossip = ca.initialGossipRing()
	}
	token, policy := ca.opts.JoinToken, ca.initialPolicy()
	cmds := []command.Command{
		command.PutRecord{Record: model.RecordPKI, Name: recordAuthorities, Body: a.Encode()},
		command.PutRecord{Record: model.RecordPKI, Name: recordGossip, Body: gossip.Encode()},
		command.PutRecord{Record: model.RecordPolicy, Name: recordJoin, Body: encodePolicy(policy)},
	}
	if token != nil && token.Authority.IsZero() {
		cmds = append(cmds, command.PutRecord{
			Record: model.RecordJoinToken, Name: token.ID.String(), Body: pki.AdmissionOf(*token, 0, "the founders", ca.opts.Now()).Encode(),
		})
	}
	if _, err := t.Propose(t.Context(), cmds...); err != nil {
		return fmt.Errorf("put the cluster's authority into the state: %w", err)
	}
	ca.opts.Logger.Info("the cluster has its authority", "authority", a.Using, "to_join", policy.Require)
	ca.Sync()
	return nil
}

// initGossipKey puts the first key of the gossip into the state, where the certificates are the
// operator's.
func (ca *CA) initGossipKey(t *consensus.Term) error {
	if ring, _ := ca.gossipRing(); len(ring.Items) > 0 {
		return nil
	}
	ring := ca.initialGossipRing()
	if _, err := t.Propose(t.Context(), command.PutRecord{Record: model.RecordPKI, Name: recordGossip, Body: ring.Encode()}); err != nil {
		return fmt.Errorf("put the key of the gossip into the state: %w", err)
	}
	ca.Sync()
	return nil
}

func (ca *CA) initialAuthorities() (pki.Authorities, error) {
	cluster := ca.opts.Machine.View().Cluster()
	var a pki.Authorities
	for _, c := range ca.opts.Trust.Bundle() {
		if name, err := pki.NameOf(c); err == nil && name.Cluster == cluster {
			id := pki.FingerprintOf(c).String()
			a.Items = append(a.Items, pki.Item{ID: id, Public: c.Raw})
		}
	}
	signer, err := ca.bootstrapAuthority(cluster)
	if err != nil {
		return a, err
	}
	it, err := signer.Item(ca.opts.Now())
	if err != nil {
		return a, err
	}
	a.Items = slices.DeleteFunc(a.Items, func(o pki.Item) bool { return o.ID == it.ID })
	a.Items, a.Using = append(a.Items, it), it.ID
	return a, nil
}

// DeleteCertificate deletes the certificate of an aborted cluster. Errors are those of the disk.
func (ca *CA) DeleteCertificate() error {
	if ca.opts.Trust == nil {
		return nil
	}
	ca.opts.Trust.Forget()
	ca.applyGossipKeys()
	if err := os.Remove(filepath.Join(ca.opts.DataDir, datadir.CredentialsFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// The side of the other founders.

// handleInvite gives the proposer this node's promise, and accepts a certificate from it.
func (srv *Server) handleInvite(ctx context.Context, from applicant) error {
	e, req := from.conn, from.request
	cred, err := srv.authenticateProposer(ctx, from)
	if err != nil {
		return err
	}
	if req.Proposal == nil || len(req.Proposal.Voters) == 0 || req.Proposal.Voters[0].ID != req.Node {
		return fmt.Errorf("%w: it names no founders", pki.ErrBadRequest)
	}
	if err := srv.bootstrapper.Promise(*req.Proposal); err != nil {
		return err
	}
	own, err := pki.NewKey()
	if err != nil {
		return err
	}
	csr, err := pki.NewRequest(srv.self, own)
	if err != nil {
		return err
	}
	if err := e.send(response{Node: string(srv.self), CSR: csr}, cred); err != nil {
		return nil // it is gone
	}
	var take request
	s, err := e.receive(&take)
	if err != nil {
		return nil
	}
	if err := cred.require(e.provesCredential(s, cred)); err != nil {
		return err
	}
	if take.Kind != kindGrant || take.Grant == nil {
		return fmt.Errorf("%w: it gives no certificate", pki.ErrBadRequest)
	}
	g, err := srv.ca.checkBootstrapGrant(take.Grant, own, req.Proposal.Cluster)
	if err != nil {
		return err
	}
	if err := srv.installBootstrapGrant(g, req.Proposal.Cluster, e.RemoteAddr().String()); err != nil {
		return err
	}
	return e.send(response{Node: string(srv.self)}, cred)
}

// installBootstrapGrant takes the certificate of a new cluster, unless this node has a Raft log by
// now: another founder may have been faster.
func (srv *Server) installBootstrapGrant(g pki.Grant, cluster model.ClusterID, from string) error {
	if !srv.bootstrapper.IsPromised(cluster) {
		return transport.Refusef("this node is part of another cluster now")
	}
	return srv.ca.installGrant(g, nil, srv.ca.opts.JoinToken, from)
}

// authenticateProposer makes sure that two founders have the same token or, without one, the same
// configuration.
func (srv *Server) authenticateProposer(ctx context.Context, from applicant) (credential, error) {
	t, shown := srv.ca.opts.JoinToken, from.request.Token
	switch {
	case t == nil && shown == "":
		cred, _, err := srv.authenticate(ctx, from)
		return cred, err
	case t == nil:
		return credential{}, fmt.Errorf("%w: node %s has join token %.12s, and this one none; give all founders the same --cluster.join-token-file",
			pki.ErrTokenNeeded, from.request.Node, shown)
	case shown == "":
		return credential{}, pki.ErrTokenNeeded
	}
	cred := srv.ca.proofs.credential(t)
	if shown != t.ID.String() || !from.conn.provesCredential(from.envelope, cred) {
		return credential{}, fmt.Errorf("%w: the founders have different ones", pki.ErrWrongToken)
	}
	return cred, nil
}
