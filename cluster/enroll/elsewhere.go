package enroll

import (
	"cmp"
	"context"
	"errors"

	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Errors of EnrolElsewhere.
var (
	// ErrSelf reports that the node at the address has this node's ID.
	ErrSelf = errors.New("the node there has this node's ID")
	// ErrOwnCluster reports that the node at the address belongs to this node's cluster.
	ErrOwnCluster = errors.New("the node there belongs to this node's cluster")
)

// EnrollElsewhere obtains a certificate for the ID node from a member of another cluster, under the
// same admission rules as Enrol. This node's own certificate stays in use. It returns the new
// trust and the content of its credentials file. If the CA is off, the trust is this node's own
// and the content is nil. A nil token means Options.JoinToken.
func (cl *Client) EnrollElsewhere(ctx context.Context, address string, token *pki.Token, node model.NodeID) (trust *pki.Trust, credentials []byte, err error) {
	if cl.ca.IsDisabled() {
		return cl.trust, nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	e, closeConn, err := cl.dial(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	defer closeConn()
	switch name, err := cl.trust.Vet(e.tls); {
	case err == nil && name.Node == cl.self:
		return nil, nil, ErrSelf
	case err == nil:
		return nil, nil, ErrOwnCluster
	}
	grant, _, err := cl.requestGrant(e, cmp.Or(token, cl.token), pki.Name{Node: node})
	if errors.Is(err, errUnprovenPeer) {
		err = pki.WithAdvice(err, "if it is, run `tocsin raft token create` on a member and pass the token with --token-file")
	}
	if err != nil {
		return nil, nil, err
	}
	trust, err = pki.Open(pki.Options{
		Node: node, Keep: func(b []byte) error { credentials = b; return nil }, Now: cl.ca.opts.Now, Logger: cl.ca.opts.Logger,
	})
	if err == nil {
		err = trust.Adopt(grant)
	}
	return trust, credentials, err
}

// CheckReachable reports an error if no node accepts connections at address. The node need not be a member.
func (cl *Client) CheckReachable(ctx context.Context, address string) error {
	protocol := transport.ProtocolEnrol
	if cl.ca.IsDisabled() {
		protocol = transport.ProtocolRPC
	}
	c, err := cl.dialer.Connect(ctx, address, protocol)
	if err == nil {
		_ = c.Close()
	}
	return err
}
