package enroll

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Enrolment has its own protocol on the port between nodes, because a new node has no certificate yet.
// Messages are JSON, so that newer nodes can add fields. Each carries proofs that its sender knows the
// join token or the secrets of the configuration.

const maxMessageBytes = 64 << 10

// The kinds of requests.
const (
	kindJoin     = "join" // a newcomer asks a member
	kindInvite   = "form" // a founder asks another
	kindGrant    = "take" // and gives it its certificate
	kindDescribe = "who"  // a node without a cluster asks a peer who it is
	// kindAgree comes first where both sides have only passwords to prove.
	kindAgree = "agree"
)

// request is a request.
type request struct {
	Kind string       `json:"kind"`
	Node model.NodeID `json:"node"`
	Name string       `json:"name,omitempty"`
	// Address is where the node can be called back.
	Address string `json:"address,omitempty"`
	// Cluster is the one that the node belongs to, if it does to any.
	Cluster model.ClusterID `json:"cluster,omitempty"`
	// Token is the ID of the join token, if there is one.
	Token string `json:"token,omitempty"`
	// Share is for enrolAgree, and in its answer: see pki.Pace.
	Share []byte `json:"share,omitempty"`
	// CSR is for a certificate, in DER.
	CSR []byte `json:"request,omitempty"`
	// Proposal is for enrolForm; Grant for enrolTake.
	Proposal *bootstrap.Proposal `json:"founders,omitempty"`
	Grant    *grantMessage       `json:"grant,omitempty"`
}

// response is a response or a refusal.
type response struct {
	Refused      string `json:"refused,omitempty"`
	Advice       string `json:"next,omitempty"`  // what to do about it
	Busy         bool   `json:"busy,omitempty"`  // asking later may help
	OtherCluster bool   `json:"other,omitempty"` // the node is of another cluster
	// Reason is set if the node is refused for lack of proof.
	Reason refusalReason `json:"lacks,omitempty"`
	Node   string        `json:"node,omitempty"`
	Share  []byte        `json:"share,omitempty"`
	// Description is the answer to enrolWho.
	Description *bootstrap.Node `json:"who,omitempty"`
	Grant       *grantMessage   `json:"grant,omitempty"`
	// CSR is a founder's certificate request.
	CSR []byte `json:"request,omitempty"`
}

// grantMessage is a certificate, with all else that a node needs to connect.
type grantMessage struct {
	Certificate []byte   `json:"certificate"`
	Bundle      [][]byte `json:"bundle"`
	Gossip      pki.Ring `json:"gossip"`
	// Rev is that of pki.Grant.
	Rev uint64 `json:"rev,omitempty"`
	// Members are the gossip addresses of the cluster's nodes.
	Members []string `json:"members,omitempty"`
}

// conn is a connection on which a node enrols.
type conn struct {
	net.Conn
	tls     tls.ConnectionState
	binding []byte
	own     pki.Side
	other   pki.Side
	// agreed is the key that both sides have if they know the same passwords; nil before
	// they have tried.
	agreed *pki.TokenKey
	// wrongPasswords: the newcomer has tried, and has not proven that key.
	wrongPasswords bool
	// addressVerified is whether the newcomer answers at its address; nil before it was asked.
	addressVerified *bool
}

// newConn wraps c, as the client (asks) or as the server.
func newConn(c net.Conn, isClient bool) (*conn, error) {
	s, ok := transport.TLSState(c)
	if !ok {
		return nil, pki.ErrNoTLS
	}
	binding, err := pki.Binding(s)
	if err != nil {
		return nil, fmt.Errorf("bind a proof to the connection: %w", err)
	}
	e := &conn{Conn: c, tls: s, binding: binding, own: pki.SideAnswering, other: pki.SideAsking}
	if isClient {
		e.own, e.other = e.other, e.own
	}
	return e, nil
}

// envelope is a message and what its sender proves: the join token, or the secrets of its
// configuration.
type envelope struct {
	Body   json.RawMessage `json:"body"`
	Proof  []byte          `json:"proof,omitempty"`
	Shared [][]byte        `json:"shared,omitempty"`
}

// send sends v with the proofs of by.
func (e *conn) send(v any, cred credential) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	s := envelope{Body: body, Shared: cred.shared.Proofs(e.own, e.binding, body)}
	if cred.key != nil {
		s.Proof = cred.key.Proof(e.own, e.binding, body)
	}
	b, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if len(b) > maxMessageBytes {
		return errors.New("message too long")
	}
	_, err = e.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

// receive reads a message into v, and returns it with its unverified proofs.
func (e *conn) receive(v any) (envelope, error) {
	var head [4]byte
	if _, err := io.ReadFull(e, head[:]); err != nil {
		return envelope{}, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxMessageBytes {
		return envelope{}, errors.New("message too long")
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(e, b); err != nil {
		return envelope{}, err
	}
	var s envelope
	if err := json.Unmarshal(b, &s); err != nil {
		return envelope{}, err
	}
	return s, json.Unmarshal(s.Body, v)
}

// provesKey reports whether the sender of s knows the token.
func (e *conn) provesKey(s envelope, key pki.TokenKey) bool {
	return key.Proves(s.Proof, e.other, e.binding, s.Body)
}

// provesCredential reports whether the sender of s knows what by proves: the same token, or most of
// the same secrets.
func (e *conn) provesCredential(s envelope, cred credential) bool {
	if cred.key != nil {
		return e.provesKey(s, *cred.key)
	}
	return 2*cred.shared.Proven(s.Shared, e.other, e.binding, s.Body) > len(cred.shared)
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
