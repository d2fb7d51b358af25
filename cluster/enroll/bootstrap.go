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

// The node that proposes a new cluster creates the cluster's CA. It issues a certificate to each
// initial member that has promised to take part. The first leader then writes the CA to the
// replicated state.

// errTokenOfExistingCluster means that the join token is tied to a CA, and so cannot bootstrap a
// cluster.
var errTokenOfExistingCluster = errors.New("the join token belongs to an existing cluster; name one of its nodes with --cluster.peer, " +
	"or bootstrap a new cluster with a token from `tocsin raft token create --offline`")

// bootstrapAuthority returns the CA of the cluster that this node bootstraps.
func (ca *CA) bootstrapAuthority(cluster model.ClusterID) (*pki.CA, error) {
	if t := ca.opts.JoinToken; t != nil && !t.CA.IsZero() {
		return nil, errTokenOfExistingCluster
	}
	return ca.ownAuthority(cluster)
}

// ownAuthority returns this node's CA for a cluster whose state has none, creating it on first use.
func (ca *CA) ownAuthority(cluster model.ClusterID) (*pki.CA, error) {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	if ca.bootstrapCA != nil && ca.bootstrapCA.Cluster() == cluster {
		return ca.bootstrapCA, nil
	}
	a, err := pki.NewCA(cluster, ca.opts.Now())
	if err != nil {
		return nil, err
	}
	ca.bootstrapCA = a
	return a, nil
}

// IssueOwnCertificate issues this node's certificate for a cluster that it is about to bootstrap.
// It does nothing if the node already has one, or if the CA is disabled.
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

// initialGossipRing returns a new cluster's key ring, which holds this node's own gossip key.
func (ca *CA) initialGossipRing() pki.Ring {
	ring, _ := pki.Ring{}.Add(ca.gossipKey)
	return ring
}

// Invite asks the initial member v, at the given address, for its promise, and then issues a
// certificate to it.
func (cl *Client) Invite(ctx context.Context, address string, v bootstrap.Voter, proposal bootstrap.Proposal) error {
	a, err := cl.ca.bootstrapAuthority(proposal.Cluster)
	if err != nil {
		return err
	}
	ec, closeConn, err := cl.dial(ctx, address)
	if err != nil {
		return err
	}
	defer closeConn()
	cred, err := cl.clientCredential(ec, cl.token)
	if err != nil {
		return err
	}
	resp, proven, err := ec.roundTrip(request{Kind: kindInvite, Node: cl.self, Name: cl.name, Address: cl.ca.address(), Proposal: &proposal}, cred)
	if err == nil {
		err = cred.checkPeer(proven)
	}
	if err != nil {
		return err
	}
	r, err := pki.ParseRequest(resp.CSR)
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
	_, _, err = ec.roundTrip(request{Kind: kindGrant, Node: cl.self, Grant: &grantMessage{
		Certificate: c.Raw, Bundle: pki.Bundle{a.Certificate}.Raw(), Gossip: cl.ca.initialGossipRing(),
	}}, cred)
	return err
}

// checkBootstrapGrant verifies the proposer's grant. This node trusts the new CA because the
// proposer knows the join token or, if there is no token, because this node has accepted its
// proposal.
func (ca *CA) checkBootstrapGrant(g *grantMessage, key *ecdsa.PrivateKey, cluster model.ClusterID) (pki.Grant, error) {
	bundle, err := pki.ParseBundle(g.Bundle)
	if err != nil {
		return pki.Grant{}, err
	}
	c, err := x509.ParseCertificate(g.Certificate)
	if err != nil {
		return pki.Grant{}, fmt.Errorf("parse certificate: %w", err)
	}
	name, err := bundle.Verify([]*x509.Certificate{c}, pki.VerifyOptions{Cluster: cluster, Now: ca.opts.Now()})
	if err != nil {
		return pki.Grant{}, err
	}
	if name.Node != ca.opts.Self || !key.PublicKey.Equal(c.PublicKey) {
		return pki.Grant{}, fmt.Errorf("%w: the certificate was issued for another node", pki.ErrBadRequest)
	}
	return pki.Grant{Certificate: c, Key: key, Bundle: bundle, Gossip: g.Gossip}, nil
}

// InitState writes a new cluster's CA, gossip key, join policy and bootstrap token to the
// replicated state, if they are missing. Only the proposer has the key of the first CA. If another
// node becomes the first leader, it therefore creates a second CA, and the cluster trusts both.
func (ca *CA) InitState(t *consensus.Term) error {
	switch {
	case ca.opts.Trust == nil:
		return nil
	case ca.opts.Trust.IsExternal():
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
	if token != nil && token.CA.IsZero() {
		cmds = append(cmds, command.PutRecord{
			Record: model.RecordJoinToken, Name: token.ID.String(), Body: pki.NewAdmission(*token, 0, "bootstrap", ca.opts.Now()).Encode(),
		})
	}
	if _, err := t.Propose(t.Context(), cmds...); err != nil {
		return fmt.Errorf("store the cluster CA: %w", err)
	}
	ca.opts.Logger.Info("Created the cluster CA", "ca", a.Using, "join_requires", policy.Require)
	ca.Sync()
	return nil
}

// initGossipKey writes the first gossip key of a cluster with external certificates.
func (ca *CA) initGossipKey(t *consensus.Term) error {
	if ring, _ := ca.gossipRing(); len(ring.Items) > 0 {
		return nil
	}
	ring := ca.initialGossipRing()
	if _, err := t.Propose(t.Context(), command.PutRecord{Record: model.RecordPKI, Name: recordGossip, Body: ring.Encode()}); err != nil {
		return fmt.Errorf("store the gossip key: %w", err)
	}
	ca.Sync()
	return nil
}

func (ca *CA) initialAuthorities() (pki.CARing, error) {
	cluster := ca.opts.Machine.View().Cluster()
	var a pki.CARing
	for _, c := range ca.opts.Trust.Bundle() {
		if name, err := pki.NameOf(c); err == nil && name.Cluster == cluster {
			id := pki.FingerprintOf(c).String()
			a.Items = append(a.Items, pki.Item{ID: id, Public: c.Raw})
		}
	}
	signer, err := ca.ownAuthority(cluster)
	if err != nil {
		return a, err
	}
	item, err := signer.Item(ca.opts.Now())
	if err != nil {
		return a, err
	}
	a.Items = slices.DeleteFunc(a.Items, func(o pki.Item) bool { return o.ID == item.ID })
	a.Items, a.Using = append(a.Items, item), item.ID
	return a, nil
}

// DeleteCertificate deletes the certificate of an aborted bootstrap from memory and disk.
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

// handleInvite gives the proposer this node's promise, and accepts a certificate from it.
func (srv *Server) handleInvite(ctx context.Context, app applicant) error {
	ec, req := app.conn, app.request
	cred, err := srv.authenticateProposer(ctx, app)
	if err != nil {
		return err
	}
	if req.Proposal == nil || len(req.Proposal.Voters) == 0 || req.Proposal.Voters[0].ID != req.Node {
		return fmt.Errorf("%w: the proposal is missing or was not made by the sender", pki.ErrBadRequest)
	}
	if err := srv.bootstrapper.Promise(*req.Proposal); err != nil {
		return err
	}
	key, err := pki.NewKey()
	if err != nil {
		return err
	}
	csr, err := pki.NewRequest(srv.self, key)
	if err != nil {
		return err
	}
	if err := ec.send(response{Node: string(srv.self), CSR: csr}, cred); err != nil {
		return nil // the proposer disconnected
	}
	var next request
	env, err := ec.receive(&next)
	if err != nil {
		return nil
	}
	if err := cred.checkPeer(ec.provesCredential(env, cred)); err != nil {
		return err
	}
	if next.Kind != kindGrant || next.Grant == nil {
		return fmt.Errorf("%w: the proposer sent no certificate", pki.ErrBadRequest)
	}
	g, err := srv.ca.checkBootstrapGrant(next.Grant, key, req.Proposal.Cluster)
	if err != nil {
		return err
	}
	if err := srv.installBootstrapGrant(g, req.Proposal.Cluster, ec.RemoteAddr().String()); err != nil {
		return err
	}
	return ec.send(response{Node: string(srv.self)}, cred)
}

// installBootstrapGrant installs the certificate of a new cluster. It fails if this node has
// promised or joined another cluster meanwhile.
func (srv *Server) installBootstrapGrant(g pki.Grant, cluster model.ClusterID, from string) error {
	if !srv.bootstrapper.IsPromised(cluster) {
		return transport.Refusef("this node has joined another cluster meanwhile")
	}
	return srv.ca.installGrant(g, nil, srv.ca.opts.JoinToken, from)
}

// authenticateProposer checks that the proposer has the same join token as this node. If neither
// node has a token, it checks that they have the same configuration.
func (srv *Server) authenticateProposer(ctx context.Context, app applicant) (credential, error) {
	t, presented := srv.ca.opts.JoinToken, app.request.Token
	switch {
	case t == nil && presented == "":
		cred, _, err := srv.authenticate(ctx, app)
		return cred, err
	case t == nil:
		return credential{}, fmt.Errorf("%w: node %s has join token %.12s, but this node has none; give all initial members the same --cluster.join-token-file",
			pki.ErrTokenNeeded, app.request.Node, presented)
	case presented == "":
		return credential{}, pki.ErrTokenNeeded
	}
	cred := srv.ca.proofs.credential(t)
	if presented != t.ID.String() || !app.conn.provesCredential(app.envelope, cred) {
		return credential{}, fmt.Errorf("%w: the initial members have different tokens", pki.ErrWrongToken)
	}
	return cred, nil
}
