package enroll

import (
	"cmp"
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

// enrollTimeout limits one enrollment connection.
const enrollTimeout = 5 * time.Second

// errRefused wraps a server's reason for not enrolling this node.
var errRefused = errors.New("enrollment refused")

// Client requests certificates from other nodes, and asks them to describe themselves. It is safe
// for concurrent use.
//
// Authentication is mutual, so that a node cannot join the wrong cluster: the server must prove
// that it knows the same join token, or most of the same configuration secrets. A node that has
// neither a token nor secrets trusts its configured peers.
type Client struct {
	ca     *CA
	self   model.NodeID
	name   string
	trust  *pki.Trust
	token  *pki.Token // Options.JoinToken
	dialer transport.Dialer
}

// NewClient returns a Client that introduces this node with the given name, and installs the
// certificates that it obtains in ca.
func NewClient(ca *CA, name string, dialer transport.Dialer) *Client {
	return &Client{ca: ca, self: ca.opts.Self, name: name, trust: ca.opts.Trust, token: ca.opts.JoinToken, dialer: dialer}
}

// NeedsCertificate reports whether this node must enroll before it can join targetCluster.
// targetCluster may be empty if the cluster's ID is unknown.
func (cl *Client) NeedsCertificate(targetCluster model.ClusterID) bool {
	if cl.ca.IsDisabled() {
		return false
	}
	certCluster := cl.trust.Cluster()
	ownCluster := cl.ca.cluster()
	switch {
	case certCluster == "":
		return true
	case ownCluster != "":
		return certCluster != ownCluster
	default:
		// The certificate may come from a cluster that the node never joined.
		return targetCluster != "" && certCluster != targetCluster && !cl.ca.opts.Identity.Get().Member
	}
}

// EnrollAtAny tries the given addresses in order, and returns the address at which this node
// enrolled. The text of its error completes the sentence "the node is waiting for …".
func (cl *Client) EnrollAtAny(ctx context.Context, members []string) (enrolledAt string, err error) {
	err = errors.New("the address of a member")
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

// Enroll obtains a certificate from the member at address and installs it. token may be nil.
func (cl *Client) Enroll(ctx context.Context, address string, token *pki.Token) error {
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	ec, closeConn, err := cl.dial(ctx, address)
	if err != nil {
		return err
	}
	defer closeConn()
	g, members, err := cl.requestGrant(ec, token, pki.Name{Cluster: cl.ca.cluster(), Node: cl.self})
	if err != nil {
		return err
	}
	return cl.ca.installGrant(g, members, token, address)
}

// requestGrant requests a certificate for wantName. If wantName.Cluster is empty, any cluster is
// acceptable. It returns the verified grant and the members' gossip addresses.
func (cl *Client) requestGrant(ec *conn, token *pki.Token, wantName pki.Name) (g pki.Grant, members []string, err error) {
	key, err := pki.NewKey()
	if err != nil {
		return g, nil, err
	}
	csr, err := pki.NewRequest(wantName.Node, key)
	if err != nil {
		return g, nil, err
	}
	cred, err := cl.clientCredential(ec, token)
	if err != nil {
		return g, nil, err
	}
	req := request{Kind: kindJoin, Node: wantName.Node, Name: cl.name, Address: cl.ca.address(), Cluster: wantName.Cluster, CSR: csr}
	resp, proven, err := ec.roundTrip(req, cred)
	if err == nil {
		err = cred.checkPeer(proven)
	}
	if err != nil {
		return g, nil, err
	}
	if resp.Grant == nil {
		return g, nil, fmt.Errorf("%w: the response has no certificate", errRefused)
	}
	g, err = cl.checkGrant(ec, resp.Grant, key, token, wantName)
	return g, resp.Grant.Members, err
}

// dial opens an enrollment connection, and returns a function that closes it.
func (cl *Client) dial(ctx context.Context, address string) (*conn, func(), error) {
	c, err := cl.dialer.Connect(ctx, address, transport.ProtocolEnroll)
	if err != nil {
		return nil, nil, err
	}
	deadline, _ := ctx.Deadline()
	err = c.SetDeadline(deadline)
	var ec *conn
	if err == nil {
		ec, err = newConn(c, true)
	}
	if err != nil {
		_ = c.Close()
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	return ec, func() { stop(); _ = c.Close() }, nil
}

// checkGrant verifies a grant before this node uses any of it.
func (cl *Client) checkGrant(ec *conn, g *grantMessage, key *ecdsa.PrivateKey, token *pki.Token, wantName pki.Name) (pki.Grant, error) {
	bundle, err := pki.ParseBundle(g.Bundle)
	if err != nil {
		return pki.Grant{}, err
	}
	cluster := bundle.Cluster()
	pinned := cl.trust.Bundle()
	verifyOpts := pki.VerifyOptions{Cluster: cluster, Now: cl.ca.opts.Now()}
	if token != nil && !token.CA.IsZero() && !bundle.Has(token.CA) {
		return pki.Grant{}, fmt.Errorf("%w: it does not match the remote CA; the token belongs to another cluster, or the CA has been rotated",
			pki.ErrWrongToken)
	}
	if ownCluster := wantName.Cluster; ownCluster != "" && ownCluster != cluster {
		return pki.Grant{}, fmt.Errorf("%w: this node belongs to cluster %s, the remote node to cluster %s", transport.ErrOtherCluster, ownCluster, cluster)
	}
	if _, err := bundle.Verify(ec.tls.PeerCertificates, verifyOpts); err != nil {
		return pki.Grant{}, err
	}
	// A node that already has its cluster's CA accepts a different CA only if a join token vouches
	// for it.
	if token == nil && wantName.Cluster != "" && pinned.Cluster() == cluster {
		if _, err := pinned.Verify(ec.tls.PeerCertificates, verifyOpts); err != nil {
			return pki.Grant{}, err
		}
	}
	c, err := x509.ParseCertificate(g.Certificate)
	if err != nil {
		return pki.Grant{}, fmt.Errorf("parse certificate: %w", err)
	}
	name, err := bundle.Verify([]*x509.Certificate{c}, verifyOpts)
	if err != nil {
		return pki.Grant{}, fmt.Errorf("verify the issued certificate: %w", err)
	}
	if name.Node != wantName.Node || !key.PublicKey.Equal(c.PublicKey) {
		return pki.Grant{}, fmt.Errorf("%w: the certificate was issued for another node", errRefused)
	}
	return pki.Grant{Certificate: c, Key: key, Bundle: bundle, Gossip: g.Gossip, Rev: g.Rev}, nil
}

func certificateAt(ctx context.Context, dialer transport.Dialer, address, protocol string) (*x509.Certificate, error) {
	c, err := dialer.Connect(ctx, address, protocol)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	s, ok := transport.TLSState(c)
	if !ok || len(s.PeerCertificates) == 0 {
		return nil, pki.ErrNoCertificate
	}
	return s.PeerCertificates[0], nil
}

// Identify returns the node and cluster IDs from the certificate at address, or empty IDs if there
// is none. A node of another cluster logs the attempt as a refused connection.
func (cl *Client) Identify(ctx context.Context, address string) (model.NodeID, model.ClusterID) {
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	c, err := certificateAt(ctx, cl.dialer, address, transport.ProtocolRPC)
	if err != nil {
		return "", ""
	}
	name, err := pki.NameOf(c)
	if err != nil {
		return "", "" // the node has no cluster yet
	}
	return name.Node, name.Cluster
}

// Describe asks the node at address to describe itself. The description is trusted if the remote
// node proved that it has the same token or configuration, or if this node has no secrets to check.
func (cl *Client) Describe(ctx context.Context, address string) (node bootstrap.Node, trusted bool, err error) {
	ec, closeConn, err := cl.dial(ctx, address)
	if err != nil {
		return node, false, err
	}
	defer closeConn()
	cred, err := cl.clientCredential(ec, cl.token)
	if err != nil {
		return node, false, err
	}
	resp, proven, err := ec.roundTrip(request{Kind: kindDescribe, Node: cl.self, Address: cl.ca.address()}, cred)
	if err != nil || resp.Description == nil {
		return node, false, err
	}
	return *resp.Description, cred.checkPeer(proven) == nil && (proven || cl.ca.proofs.isEmpty()), nil
}

// Errors of EnrollElsewhere.
var (
	// ErrSelf reports that the node at the address has this node's ID.
	ErrSelf = errors.New("the remote node has this node's ID")
	// ErrOwnCluster reports that the node at the address belongs to this node's cluster.
	ErrOwnCluster = errors.New("the remote node belongs to this node's cluster")
)

// EnrollElsewhere obtains a certificate for the given node ID from a member of another cluster,
// under the same admission rules as Enroll. This node's own certificate stays in use. If token is
// nil, Options.JoinToken is used.
//
// It returns a Trust with the new certificate, and the content of the matching credentials file. If
// the CA is disabled, it returns this node's own Trust and no credentials.
func (cl *Client) EnrollElsewhere(ctx context.Context, address string, token *pki.Token, node model.NodeID) (trust *pki.Trust, credentials []byte, err error) {
	if cl.ca.IsDisabled() {
		return cl.trust, nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	ec, closeConn, err := cl.dial(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	defer closeConn()
	switch name, err := cl.trust.Verify(ec.tls); {
	case err == nil && name.Node == cl.self:
		return nil, nil, ErrSelf
	case err == nil:
		return nil, nil, ErrOwnCluster
	}
	grant, _, err := cl.requestGrant(ec, cmp.Or(token, cl.token), pki.Name{Node: node})
	if errors.Is(err, errUnprovenPeer) {
		err = pki.WithHint(err, "if it is, run `tocsin raft token create` on a member and pass the token with --join-token-file")
	}
	if err != nil {
		return nil, nil, err
	}
	trust, err = pki.Open(pki.Options{
		Node: node, Save: func(b []byte) error { credentials = b; return nil }, Now: cl.ca.opts.Now, Logger: cl.ca.opts.Logger,
	})
	if err == nil {
		err = trust.Adopt(grant)
	}
	return trust, credentials, err
}

// CheckReachable checks that a node accepts connections at address. The node need not be a member.
func (cl *Client) CheckReachable(ctx context.Context, address string) error {
	protocol := transport.ProtocolEnroll
	if cl.ca.IsDisabled() {
		protocol = transport.ProtocolRPC
	}
	c, err := cl.dialer.Connect(ctx, address, protocol)
	if err == nil {
		_ = c.Close()
	}
	return err
}
