package enroll

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"tocsin/cluster/lifecycle"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// enrollTimeout limits one enrollment connection.
const enrollTimeout = 5 * time.Second

// errRefused wraps a server's reason for not enrolling this node.
var errRefused = errors.New("enrollment refused")

// Client requests the cluster key from other nodes, and asks them to describe themselves. It is safe
// for concurrent use.
//
// Authentication is mutual, so that a node cannot join the wrong cluster: the server must prove that
// it knows the same join token, or the secrets that it has asked for. A node that has neither a token
// nor secrets trusts the addresses that it was given.
type Client struct {
	m      *Manager
	name   string
	dialer transport.Dialer
}

// NewClient returns a Client that introduces this node with the given name.
func NewClient(m *Manager, name string, dialer transport.Dialer) *Client {
	return &Client{m: m, name: name, dialer: dialer}
}

func (cl *Client) newRequest(kind string) request {
	return request{Kind: kind, Node: cl.m.opts.Self, Name: cl.name, Address: cl.m.address()}
}

// dial opens an enrollment connection, which is closed when ctx ends.
func (cl *Client) dial(ctx context.Context, address string) (*conn, error) {
	c, err := cl.dialer.Connect(ctx, address, transport.ProtocolEnroll)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = c.Close() })
	ec, err := newConn(c, true)
	if err != nil {
		return nil, err
	}
	ec.dialed = address
	return ec, nil
}

// Application describes a request for a cluster's key.
type Application struct {
	// Node is the ID under which this node will join. It defaults to its current ID.
	Node model.NodeID
	// Token defaults to Options.JoinToken.
	Token *nodeauth.Token
	// Automatic is set if this node has a cluster's data, and no operator has named the member. The
	// member must then prove all that this node would demand of an applicant.
	Automatic bool
}

// Apply requests the cluster key from the member at address. It does not change this node.
//
// The token of Options.JoinToken may be one that this node has used up long ago. If the member knows
// that token but refuses it, Apply tries again without it.
func (cl *Client) Apply(ctx context.Context, address string, a Application) (Grant, error) {
	own := cl.m.opts.JoinToken
	if a.Automatic {
		own = cl.trustedToken()
	}
	g, proof, err := cl.apply(ctx, address, a, cmp.Or(a.Token, own))
	if errors.Is(err, errRefused) && proof == provedAll && a.Token == nil && own != nil {
		if g, _, retryErr := cl.apply(ctx, address, a, nil); retryErr == nil {
			return g, nil
		}
	}
	return g, err
}

// apply makes one attempt with the given token, which may be nil. It returns the member's proof even
// if the member refuses.
func (cl *Client) apply(ctx context.Context, address string, a Application, token *nodeauth.Token) (Grant, peerProof, error) {
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	ec, err := cl.dial(ctx, address)
	if err != nil {
		return Grant{}, provedNothing, err
	}
	cred, err := cl.newCredential(ec, token, cl.fileProofFor(a))
	if err != nil {
		return Grant{}, provedNothing, err
	}
	req, want := cl.newRequest(kindJoin), provedSome
	req.Node = cmp.Or(a.Node, req.Node)
	resp, proof, err := ec.roundTrip(req, cred)
	if err != nil {
		return Grant{}, proof, err
	}
	if a.Automatic {
		want, proof = provedAll, cl.byOwnPolicy(cred, proof)
	}
	if err := cred.check(proof, want); err != nil {
		return Grant{}, proof, nodeauth.WithHint(err, "if it is, "+tokenAdvice(address))
	}
	if resp.Grant == nil || resp.Grant.Credentials.Cluster == "" {
		return Grant{}, proof, fmt.Errorf("%w: the response has no key", errRefused)
	}
	return *resp.Grant, proof, nil
}

// fileProofFor returns the part of the main file in an application. During the open period, any cluster
// can call this node, so one without secrets moves by itself only to a cluster with the same file.
func (cl *Client) fileProofFor(a Application) fileProof {
	secrets, _ := cl.m.secrets()
	if a.Automatic && len(secrets.Own) == 0 && !cl.m.JoinPolicy().OpenUntil.IsZero() {
		return fileDemanded
	}
	return fileOffered
}

// trustedToken returns Options.JoinToken, unless this node's cluster does not accept it. Otherwise a
// revoked token would still let its holder attract this node to another cluster.
func (cl *Client) trustedToken() *nodeauth.Token {
	token, v := cl.m.opts.JoinToken, cl.m.opts.Machine.View()
	if token == nil || v.Cluster() == "" {
		return token
	}
	_, stored := v.Record(model.RecordJoinToken, token.ID.String())
	if !stored || !token.Expires.IsZero() && cl.m.opts.Now().After(token.Expires) {
		return nil
	}
	return token
}

// byOwnPolicy discounts a peer's proof if this node would demand a token of an applicant, and has
// used none.
func (cl *Client) byOwnPolicy(cred credential, proof peerProof) peerProof {
	secrets, _ := cl.m.secrets()
	needsToken := cl.m.JoinPolicy().Require == model.RequireToken || secrets.Needed && len(secrets.Own) == 0
	if needsToken && cred.token == "" && !cl.m.UsesExternalCertificates() {
		return provedNothing
	}
	return proof
}

// Enroll obtains the cluster key from the member at address, and starts to use it.
func (cl *Client) Enroll(ctx context.Context, address string, a Application) error {
	g, err := cl.Apply(ctx, address, a)
	if err != nil {
		return err
	}
	return cl.m.install(g, address)
}

// install saves a grant and starts to use it. It adds the members' addresses to gossip as seeds.
func (m *Manager) install(g Grant, from string) error {
	if err := m.adopt(g.Credentials); err != nil {
		return fmt.Errorf("save the cluster key: %w", err)
	}
	m.opts.Logger.Info("Received the cluster key", "cluster", g.Credentials.Cluster, "from", from)
	if gossip := m.opts.Peers.Gossip(); gossip != nil {
		gossip.AddSeeds(g.Members)
	}
	return nil
}

// Describe asks the node at address to describe itself. The description is trusted if that node has
// given all the proof that this node would demand of an applicant.
func (cl *Client) Describe(ctx context.Context, address string) (node lifecycle.Node, trusted bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	ec, err := cl.dial(ctx, address)
	if err != nil {
		return node, false, err
	}
	cred, err := cl.newCredential(ec, cl.trustedToken(), withoutFile)
	if err != nil {
		return node, false, err
	}
	node, proof, err := describe(ec, cl.newRequest(kindDescribe), cred)
	return node, err == nil && cl.byOwnPolicy(cred, proof) == provedAll, err
}

// Identify is like Describe, but neither gives nor checks any proof.
func (cl *Client) Identify(ctx context.Context, address string) (lifecycle.Node, error) {
	return cl.identify(ctx, address, cl.newRequest(kindDescribe))
}

// Call is like Identify, and also tells the node that this node's cluster expects a member at its
// address; see Lifecycle.CalledBy.
func (cl *Client) Call(ctx context.Context, address string) (lifecycle.Node, error) {
	req := cl.newRequest(kindDescribe)
	req.Cluster = cl.m.KeyCluster()
	return cl.identify(ctx, address, req)
}

func (cl *Client) identify(ctx context.Context, address string, req request) (lifecycle.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	ec, err := cl.dial(ctx, address)
	if err != nil {
		return lifecycle.Node{}, err
	}
	node, _, err := describe(ec, req, credential{})
	return node, err
}

func describe(ec *conn, req request, cred credential) (lifecycle.Node, peerProof, error) {
	resp, proof, err := ec.roundTrip(req, cred)
	if err == nil && resp.Description == nil {
		err = fmt.Errorf("%w: the response has no description", errRefused)
	}
	if err != nil {
		return lifecycle.Node{}, provedNothing, err
	}
	return *resp.Description, proof, nil
}
