package enroll

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// The client side of enrolment. The member must prove the same as this node: the join token, or most
// secrets of the configuration. That keeps a node out of the wrong cluster. With neither, the node
// trusts its configured peers.

// enrollTimeout bounds enrolling at one member.
const enrollTimeout = 5 * time.Second

// errRefused says that a member did not enrol this node. Its text is the
// member's.
var errRefused = errors.New("it refuses this node")

// Client requests certificates from other nodes, and asks them to identify themselves. It is safe for
// concurrent use.
type Client struct {
	ca     *CA
	self   model.NodeID
	name   string
	trust  *pki.Trust
	token  *pki.Token // Options.JoinToken
	dialer transport.Dialer
}

// NewClient returns a Client that introduces this node by name and installs its certificates in ca.
func NewClient(ca *CA, name string, dialer transport.Dialer) *Client {
	return &Client{ca: ca, self: ca.opts.Self, name: name, trust: ca.opts.Trust, token: ca.opts.JoinToken, dialer: dialer}
}

// NeedsCertificate reports whether this node has to enrol before it can join
// the cluster that it sees, "" if that is not known.
func (cl *Client) NeedsCertificate(seen model.ClusterID) bool {
	if cl.ca.IsDisabled() {
		return false
	}
	has := cl.trust.Cluster()
	own := cl.ca.cluster()
	switch {
	case has == "":
		return true
	case own != "":
		return has != own
	default:
		// Its certificate may be of a cluster that it never joined.
		return seen != "" && has != seen && !cl.ca.opts.Identity.Get().Member
	}
}

// EnrollAtAny tries the given members one after the other, and returns the one that enrolled this node.
func (cl *Client) EnrollAtAny(ctx context.Context, members []string) (at string, err error) {
	err = errors.New("no member is known")
	for _, address := range members {
		if address == cl.ca.address() {
			continue
		}
		if err = cl.Enroll(ctx, address, cl.token); err == nil {
			return address, nil
		}
		err = fmt.Errorf("a certificate from %s: %w", address, err)
		if ctx.Err() != nil {
			break
		}
	}
	return "", err
}

// Enroll gets this node its certificate from the member at address.
func (cl *Client) Enroll(ctx context.Context, address string, token *pki.Token) error {
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	e, closeConn, err := cl.dial(ctx, address)
	if err != nil {
		return err
	}
	defer closeConn()
	g, members, err := cl.requestGrant(e, token, pki.Name{Cluster: cl.ca.cluster(), Node: cl.self})
	if err != nil {
		return err
	}
	return cl.ca.installGrant(g, members, token, address)
}

// requestGrant asks for a certificate with the given name, whose cluster is empty if any will do. It
// returns the verified grant and the members' gossip addresses.
func (cl *Client) requestGrant(e *conn, token *pki.Token, want pki.Name) (g pki.Grant, members []string, err error) {
	key, err := pki.NewKey()
	if err != nil {
		return g, nil, err
	}
	csr, err := pki.NewRequest(want.Node, key)
	if err != nil {
		return g, nil, err
	}
	cred, err := cl.prove(e, token)
	if err != nil {
		return g, nil, err
	}
	req := request{Kind: kindJoin, Node: want.Node, Name: cl.name, Address: cl.ca.address(), Cluster: want.Cluster, CSR: csr}
	a, known, err := e.roundTrip(req, cred)
	if err == nil {
		err = cred.require(known)
	}
	if err != nil {
		return g, nil, err
	}
	if a.Grant == nil {
		return g, nil, fmt.Errorf("%w: the answer has no certificate", errRefused)
	}
	g, err = cl.checkGrant(e, a.Grant, key, token, want)
	return g, a.Grant.Members, err
}

// dial opens an enrolment connection, and returns the function that closes it.
func (cl *Client) dial(ctx context.Context, address string) (*conn, func(), error) {
	c, err := cl.dialer.Connect(ctx, address, transport.ProtocolEnrol)
	if err != nil {
		return nil, nil, err
	}
	deadline, _ := ctx.Deadline()
	err = c.SetDeadline(deadline)
	var e *conn
	if err == nil {
		e, err = newConn(c, true)
	}
	if err != nil {
		_ = c.Close()
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	return e, func() { stop(); _ = c.Close() }, nil
}

// roundTrip sends q and reads the answer. known reports whether the other side has proven the same as this
// one. Errors: errEnrolRefused, which may wrap a *notKnownError, and transport.ErrOtherCluster.
func (e *conn) roundTrip(req request, cred credential) (a response, known bool, err error) {
	if cred.token != nil {
		req.Token = cred.token.ID.String()
	}
	if err := e.send(req, cred); err != nil {
		return a, false, fmt.Errorf("ask for a certificate: %w", err)
	}
	s, err := e.receive(&a)
	if known = err == nil && e.provesCredential(s, cred); known && cred.onMatch != nil {
		cred.onMatch()
	}
	switch {
	case err != nil:
		return a, false, fmt.Errorf("hear the answer: %w", err)
	case a.OtherCluster:
		return a, false, pki.WithAdvice(fmt.Errorf("%w: %s", transport.ErrOtherCluster, a.Refused), a.Advice)
	case a.Reason != "":
		return a, false, fmt.Errorf("%w: %w", errRefused, &unprovenError{a.Reason, req.Address})
	case a.Refused != "":
		return a, false, pki.WithAdvice(fmt.Errorf("%w: %s", errRefused, a.Refused), a.Advice)
	}
	return a, known, nil
}

// checkGrant verifies a grant before this node uses any of it.
func (cl *Client) checkGrant(e *conn, g *grantMessage, key *ecdsa.PrivateKey, token *pki.Token, want pki.Name) (pki.Grant, error) {
	bundle, err := pki.ParseBundle(g.Bundle)
	if err != nil {
		return pki.Grant{}, err
	}
	cluster := bundle.Cluster()
	pinned := cl.trust.Bundle()
	vetting := pki.Vetting{Cluster: cluster, Now: cl.ca.opts.Now()}
	if token != nil && !token.Authority.IsZero() && !bundle.Has(token.Authority) {
		return pki.Grant{}, fmt.Errorf("%w: its authority is not the one there; the token is of another cluster, or the authority was replaced since",
			pki.ErrWrongToken)
	}
	if own := want.Cluster; own != "" && own != cluster {
		return pki.Grant{}, fmt.Errorf("%w: this node belongs to cluster %s, that is cluster %s", transport.ErrOtherCluster, own, cluster)
	}
	if _, err := bundle.Vet(e.tls.PeerCertificates, vetting); err != nil {
		return pki.Grant{}, err
	}
	// A node that knows its cluster accepts another authority only with a token.
	if token == nil && want.Cluster != "" && pinned.Cluster() == cluster {
		if _, err := pinned.Vet(e.tls.PeerCertificates, vetting); err != nil {
			return pki.Grant{}, err
		}
	}
	c, err := x509.ParseCertificate(g.Certificate)
	if err != nil {
		return pki.Grant{}, fmt.Errorf("read the certificate: %w", err)
	}
	name, err := bundle.Vet([]*x509.Certificate{c}, vetting)
	if err != nil {
		return pki.Grant{}, fmt.Errorf("the certificate that was given: %w", err)
	}
	if name.Node != want.Node || !key.PublicKey.Equal(c.PublicKey) {
		return pki.Grant{}, fmt.Errorf("%w: the certificate that was given is for somebody else", errRefused)
	}
	return pki.Grant{Certificate: c, Key: key, Bundle: bundle, Gossip: g.Gossip, Rev: g.Rev}, nil
}

// installGrant saves a verified grant and starts to use it.
func (ca *CA) installGrant(g pki.Grant, members []string, token *pki.Token, from string) error {
	if err := ca.opts.Trust.Adopt(g); err != nil {
		return fmt.Errorf("keep the certificate: %w", err)
	}
	reason := "it has this node's configuration"
	switch {
	case token != nil:
		reason = token.String()
	case ca.proofs.isEmpty():
		reason = "it is at the address of a peer, and the configuration has no secret to know it by"
	}
	authority := g.Bundle.Signer(g.Certificate)
	ca.opts.Logger.Info("this node has its certificate", "cluster", g.Bundle.Cluster(), "from", from,
		"authority", pki.FingerprintOf(authority), "how", reason, "ends", g.Certificate.NotAfter)
	ca.applyGossipKeys()
	if ca.opts.Peers.Gossip() != nil {
		ca.opts.Peers.Gossip().Meet(members)
	}
	return nil
}

// HasNoCertificate reports whether this node has no certificate yet, so that members refuse its
// connections.
func (ca *CA) HasNoCertificate() bool {
	return ca.opts.Trust != nil && !ca.opts.Trust.External() && ca.opts.Trust.Cluster() == ""
}

// GossipKeys returns the gossip keys, the primary one first: from the state, else from the grant. A
// node with neither uses a key of its own (shared is false), which becomes the key of a cluster that it
// founds.
func (ca *CA) GossipKeys() (keys [][]byte, shared bool) {
	ring, _ := ca.gossipRing()
	if len(ring.Items) == 0 {
		ring = ca.opts.Trust.GossipKeys()
	}
	for _, it := range ring.Items {
		switch {
		case len(it.Secret) == 0:
		case it.ID == ring.Using:
			keys = append([][]byte{it.Secret}, keys...)
		default:
			keys = append(keys, it.Secret)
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
			ca.opts.Logger.Error("gossip cannot use its keys", "err", err)
			return
		}
	}
	ca.mu.Lock()
	ca.gossipReport = pki.Report{Accepts: ring.IDs(), Uses: ring.Using}
	ca.mu.Unlock()
}

func certificateAt(ctx context.Context, dialer transport.Dialer, address, protocol string) (*x509.Certificate, error) {
	c, err := dialer.Connect(ctx, address, protocol)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	s, ok := transport.Handshaken(c)
	if !ok || len(s.PeerCertificates) == 0 {
		return nil, pki.ErrNoCertificate
	}
	return s.PeerCertificates[0], nil
}

// Identify reads the node and cluster ID from the certificate at an address. A node of another cluster
// logs this as a refused connection.
func (cl *Client) Identify(ctx context.Context, address string) (model.NodeID, model.ClusterID) {
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	c, err := certificateAt(ctx, cl.dialer, address, transport.ProtocolRPC)
	if err != nil {
		return "", ""
	}
	name, err := pki.NameOf(c)
	if err != nil {
		return "", "" // it has no cluster yet
	}
	return name.Node, name.Cluster
}

// Describe asks who the node at an address is. trusted reports whether it has proven the same token or
// configuration, or there is nothing to prove.
func (cl *Client) Describe(ctx context.Context, address string) (actor bootstrap.Node, trusted bool, err error) {
	e, closeConn, err := cl.dial(ctx, address)
	if err != nil {
		return actor, false, err
	}
	defer closeConn()
	cred, err := cl.prove(e, cl.token)
	if err != nil {
		return actor, false, err
	}
	a, known, err := e.roundTrip(request{Kind: kindDescribe, Node: cl.self, Address: cl.ca.address()}, cred)
	if err != nil || a.Description == nil {
		return actor, false, err
	}
	return *a.Description, cred.require(known) == nil && (known || cl.ca.proofs.isEmpty()), nil
}
