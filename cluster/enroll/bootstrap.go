package enroll

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/lifecycle"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/transport"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The node that proposes a new cluster creates the cluster key. It gives the key to each initial
// member that has promised to take part. The first leader then writes it to the replicated state.

// CreateKey creates the key of a new cluster, unless this node already has that cluster's key.
func (m *Manager) CreateKey(cluster model.ClusterID) error {
	if m.KeyCluster() == cluster {
		return m.adopt(m.opts.Trust.Credentials()) // an earlier call may have failed to save it
	}
	return m.adopt(nodeauth.Credentials{Cluster: cluster, Ring: nodeauth.NewRing()})
}

// Invite asks the initial member v, at the given address, for its promise, and then gives it the
// cluster key. It creates the key only after a promise, because a node with a key counts as admitted,
// and refuses remote API requests until it has the cluster's state.
func (cl *Client) Invite(ctx context.Context, address string, v lifecycle.Voter, proposal lifecycle.Proposal) error {
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	ec, err := cl.dial(ctx, address)
	if err != nil {
		return err
	}
	cred, err := cl.newCredential(ec, cl.m.opts.JoinToken, withoutFile)
	if err != nil {
		return err
	}
	req := cl.newRequest(kindInvite)
	req.Proposal = &proposal
	resp, proof, err := ec.roundTrip(req, cred)
	if err == nil {
		err = cred.check(cl.byOwnPolicy(cred, proof), provedAll)
	}
	if err != nil {
		return err
	}
	if resp.Node != v.ID {
		return fmt.Errorf("%w: %s", transport.ErrOtherNode, resp.Node)
	}
	cl.m.recordAttempt(proposal.Cluster)
	if err := cl.m.CreateKey(proposal.Cluster); err != nil {
		return err
	}
	req = cl.newRequest(kindGrant)
	req.Grant = &Grant{Credentials: cl.m.opts.Trust.Credentials()}
	_, _, err = ec.roundTrip(req, cred)
	return err
}

// handleInvite gives the proposer this node's promise, and accepts the cluster key from it.
func (srv *Server) handleInvite(ctx context.Context, app applicant) error {
	ec, proposal := app.conn, app.request.Proposal
	key, err := srv.authenticateProposer(ctx, app)
	if err != nil {
		return err
	}
	if proposal == nil || len(proposal.Voters) == 0 || proposal.Voters[0].ID != app.request.Node {
		return fmt.Errorf("%w proposal: it is missing or was not made by the sender", nodeauth.ErrMalformed)
	}
	if err := srv.lifecycle.Promise(*proposal); err != nil {
		return err
	}
	if err := ec.send(response{Node: srv.m.opts.Self}, keyCredential(key)); err != nil {
		return nil // the proposer disconnected
	}
	var next request // it needs no proof, because it arrives on the same connection
	if _, err := ec.receive(&next); err != nil {
		return nil
	}
	if next.Kind != kindGrant || next.Grant == nil || next.Grant.Credentials.Cluster != proposal.Cluster {
		return fmt.Errorf("%w grant: the proposer sent no key for its cluster", nodeauth.ErrMalformed)
	}
	if !srv.lifecycle.IsPromised(proposal.Cluster) {
		return transport.Refusef("this node has joined another cluster meanwhile")
	}
	srv.m.recordAttempt(proposal.Cluster)
	if err := srv.m.install(*next.Grant, ec.RemoteAddr().String()); err != nil {
		return err
	}
	return ec.send(response{}, keyCredential(key))
}

// authenticateProposer checks that the proposer has the same join token as this node. If neither
// node has a token, the proposer must pass as an applicant. It returns the key for authenticating this
// node's responses, which may be nil.
func (srv *Server) authenticateProposer(ctx context.Context, app applicant) (*nodeauth.ProofKey, error) {
	switch own, presented := srv.m.opts.JoinToken, app.request.Token; {
	case srv.m.UsesExternalCertificates():
		return nil, nil
	case own == nil && presented == "":
		return app.secretsKey, srv.checkWithoutToken(ctx, app)
	case own == nil || presented == "":
		return nil, fmt.Errorf("%w: give all initial members the same --cluster.join-token-file", nodeauth.ErrTokenNeeded)
	}
	if key := srv.provenTokenKey(app); key != nil {
		return key, nil
	}
	return nil, fmt.Errorf("%w: the initial members have different tokens", nodeauth.ErrWrongToken)
}

// InitState writes the cluster key to the replicated state, if it has none. That is the case in a new
// cluster, and after a recovery. A new cluster also gets its join policy and this node's join token,
// whereas a recovered cluster keeps those that it has. Any cluster that lacks the secret for Ack links
// gets one.
func (m *Manager) InitState(t *consensus.Term) error {
	var cmds []command.Command
	if m.opts.Machine.View().LinkSecret() == nil {
		cmds = append(cmds, newLinkSecret(0))
	}
	stored, ok := m.storedCredentials()
	switch {
	case ok && len(cmds) == 0:
		return nil
	case ok:
		if _, err := t.Propose(t.Context(), cmds...); err != nil {
			return fmt.Errorf("store the secret for links: %w", err)
		}
		return nil
	}
	if err := m.CreateKey(m.opts.Machine.View().Cluster()); err != nil {
		return fmt.Errorf("create the cluster key: %w", err)
	}
	cmds = append(cmds, ringCommand(m.opts.Trust.Credentials().Ring, stored.Rev))
	policy, rev := m.storedPolicy()
	if rev == 0 {
		if m.opts.HasOpenPeriod && policy.Require == model.RequireConfiguration {
			policy.OpenUntil = m.opts.Now().Add(openTTL).UTC().Truncate(time.Second)
		}
		cmds = append(cmds, policyCommand(policy, 0))
	}
	if token := m.opts.JoinToken; rev == 0 && token != nil {
		admission := nodeauth.NewAdmission(*token, 0, "bootstrap", m.opts.Now())
		cmds = append(cmds, command.PutRecord{Record: model.RecordJoinToken, Name: token.ID.String(), Body: admission.Encode()})
	}
	if _, err := t.Propose(t.Context(), cmds...); err != nil {
		return fmt.Errorf("store the cluster key: %w", err)
	}
	m.opts.Logger.Info("Stored the cluster key", "join_requires", policy.Require)
	m.Sync()
	return nil
}

// newLinkSecret returns a command that stores a random secret for Ack links.
func newLinkSecret(baseRev uint64) command.Command {
	return command.PutRecord{Record: model.RecordPolicy, Name: model.LinkSecretRecord, BaseRev: baseRev, Body: []byte(rand.Text())}
}
