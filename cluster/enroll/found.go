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

// errTokenOfOther says that a join token cannot found a cluster.
var errTokenOfOther = errors.New("the join token is of a cluster that is there; name one of its nodes with --cluster.peer, " +
	"or found a new cluster with a token of `tocsin raft token create --offline`")

// foundingAuthority is the authority of the cluster that this node founds.
func (ca *CA) foundingAuthority(cluster model.ClusterID) (*pki.Authority, error) {
	if t := ca.opts.JoinToken; t != nil && !t.Authority.IsZero() {
		return nil, errTokenOfOther
	}
	ca.mu.Lock()
	defer ca.mu.Unlock()
	if ca.founder != nil && ca.founder.Cluster() == cluster {
		return ca.founder, nil
	}
	a, err := pki.NewAuthority(cluster, ca.opts.Now())
	if err != nil {
		return nil, err
	}
	ca.founder = a
	return a, nil
}

// CertifySelf gives the founder its own certificate.
func (ca *CA) CertifySelf(cluster model.ClusterID) error {
	if ca.IsOff() {
		return nil
	}
	if ca.opts.Trust.Cluster() == cluster {
		return nil
	}
	a, err := ca.foundingAuthority(cluster)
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
		Certificate: c, Key: key, Bundle: pki.Bundle{a.Certificate}, Gossip: ca.foundingGossip(),
	})
}

// foundingGossip returns the new cluster's first ring, with this node's own gossip key.
func (ca *CA) foundingGossip() pki.Ring {
	ring, _ := pki.Ring{}.Add(ca.gossipKey)
	return ring
}

// Enlist gets another founder's promise and gives it its certificate. at is the address where it
// answered.
func (cl *Client) Enlist(ctx context.Context, at string, v bootstrap.Founder, f bootstrap.Founders) error {
	a, err := cl.ca.foundingAuthority(f.Cluster)
	if err != nil {
		return err
	}
	e, closeConn, err := cl.dialEnrol(ctx, at)
	if err != nil {
		return err
	}
	defer closeConn()
	by, err := cl.prove(e, cl.token)
	if err != nil {
		return err
	}
	promised, known, err := e.ask(enrolQuestion{Kind: enrolForm, Node: cl.self, Name: cl.name, Address: cl.ca.address(), Founders: &f}, by)
	if err == nil {
		err = by.demand(known)
	}
	if err != nil {
		return err
	}
	r, err := pki.ParseRequest(promised.Request)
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
	_, _, err = e.ask(enrolQuestion{Kind: enrolTake, Node: cl.self, Grant: &enrolGrant{
		Certificate: c.Raw, Bundle: pki.Bundle{a.Certificate}.Raw(), Gossip: cl.ca.foundingGossip(),
	}}, by)
	return err
}

// checkFounding verifies a founder's grant. The authority is trusted because of the token or, without
// one, because of this node's promise.
func (ca *CA) checkFounding(g *enrolGrant, key *ecdsa.PrivateKey, cluster model.ClusterID) (pki.Grant, error) {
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

// Found writes a new cluster's authority, gossip keys, join policy and founders' token to the state.
// If the proposer is gone, the leader lacks its authority's key: it creates a second authority and
// trusts both.
func (ca *CA) Found(t *consensus.Term) error {
	switch {
	case ca.opts.Trust == nil:
		return nil
	case ca.opts.Trust.External():
		return ca.foundGossip(t)
	}
	if _, _, ok := ca.authorities(); ok {
		return nil
	}
	a, err := ca.firstAuthorities()
	if err != nil {
		return err
	}
	gossip := ca.opts.Trust.GossipKeys()
	if len(gossip.Items) == 0 {
		gossip = ca.foundingGossip()
	}
	token, policy := ca.opts.JoinToken, ca.firstPolicy()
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
	ca.Follow()
	return nil
}

// foundGossip puts the first key of the gossip into the state, where the certificates are the
// operator's.
func (ca *CA) foundGossip(t *consensus.Term) error {
	if ring, _ := ca.gossipRing(); len(ring.Items) > 0 {
		return nil
	}
	ring := ca.foundingGossip()
	if _, err := t.Propose(t.Context(), command.PutRecord{Record: model.RecordPKI, Name: recordGossip, Body: ring.Encode()}); err != nil {
		return fmt.Errorf("put the key of the gossip into the state: %w", err)
	}
	ca.Follow()
	return nil
}

func (ca *CA) firstAuthorities() (pki.Authorities, error) {
	cluster := ca.opts.Machine.View().Cluster()
	var a pki.Authorities
	for _, c := range ca.opts.Trust.Bundle() {
		if name, err := pki.NameOf(c); err == nil && name.Cluster == cluster {
			id := pki.FingerprintOf(c).String()
			a.Items = append(a.Items, pki.Item{ID: id, Public: c.Raw})
		}
	}
	signer, err := ca.foundingAuthority(cluster)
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

// Forget deletes the certificate of an aborted cluster. Errors are those of the disk.
func (ca *CA) Forget() error {
	if ca.opts.Trust == nil {
		return nil
	}
	ca.opts.Trust.Forget()
	ca.UseGossipKeys()
	if err := os.Remove(filepath.Join(ca.opts.DataDir, datadir.CredentialsFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// The side of the other founders.

// takeFounder gives the proposer this node's promise, and accepts a certificate from it.
func (srv *Server) takeFounder(ctx context.Context, from newcomer) error {
	e, q := from.conn, from.question
	by, err := srv.knowsFounder(ctx, from)
	if err != nil {
		return err
	}
	if q.Founders == nil || len(q.Founders.Voters) == 0 || q.Founders.Voters[0].ID != q.Node {
		return fmt.Errorf("%w: it names no founders", pki.ErrBadRequest)
	}
	if err := srv.bootstrapper.PromiseTo(*q.Founders); err != nil {
		return err
	}
	own, err := pki.NewKey()
	if err != nil {
		return err
	}
	request, err := pki.NewRequest(srv.self, own)
	if err != nil {
		return err
	}
	if err := e.say(enrolAnswer{Node: string(srv.self), Request: request}, by); err != nil {
		return nil // it is gone
	}
	var take enrolQuestion
	s, err := e.hear(&take)
	if err != nil {
		return nil
	}
	if err := by.demand(e.knows(s, by)); err != nil {
		return err
	}
	if take.Kind != enrolTake || take.Grant == nil {
		return fmt.Errorf("%w: it gives no certificate", pki.ErrBadRequest)
	}
	g, err := srv.ca.checkFounding(take.Grant, own, q.Founders.Cluster)
	if err != nil {
		return err
	}
	if err := srv.adoptFounded(g, q.Founders.Cluster, e.RemoteAddr().String()); err != nil {
		return err
	}
	return e.say(enrolAnswer{Node: string(srv.self)}, by)
}

// adoptFounded takes the certificate of a new cluster, unless this node has a Raft log by
// now: another founder may have been faster.
func (srv *Server) adoptFounded(g pki.Grant, cluster model.ClusterID, from string) error {
	if !srv.bootstrapper.IsPromised(cluster) {
		return transport.Refuse("this node is part of another cluster now")
	}
	return srv.ca.adopt(g, nil, srv.ca.opts.JoinToken, from)
}

// knowsFounder makes sure that two founders have the same token or, without one, the same
// configuration.
func (srv *Server) knowsFounder(ctx context.Context, from newcomer) (proving, error) {
	t, shown := srv.ca.opts.JoinToken, from.question.Token
	switch {
	case t == nil && shown == "":
		by, _, err := srv.recognise(ctx, from)
		return by, err
	case t == nil:
		return proving{}, fmt.Errorf("%w: node %s has join token %.12s, and this one none; give all founders the same --cluster.join-token-file",
			pki.ErrTokenNeeded, from.question.Node, shown)
	case shown == "":
		return proving{}, pki.ErrTokenNeeded
	}
	by := srv.ca.proofs.show(t)
	if shown != t.ID.String() || !from.conn.knows(from.sealed, by) {
		return proving{}, fmt.Errorf("%w: the founders have different ones", pki.ErrWrongToken)
	}
	return by, nil
}
