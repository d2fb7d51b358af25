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

const maxEnrolBytes = 64 << 10

// The kinds of requests.
const (
	enrolJoin = "join" // a newcomer asks a member
	enrolForm = "form" // a founder asks another
	enrolTake = "take" // and gives it its certificate
	enrolWho  = "who"  // a node without a cluster asks a peer who it is
	// enrolAgree comes first where both sides have only passwords to prove.
	enrolAgree = "agree"
)

// enrolQuestion is a request.
type enrolQuestion struct {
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
	// Request is for a certificate, in DER.
	Request []byte `json:"request,omitempty"`
	// Founders is for enrolForm; Grant for enrolTake.
	Founders *bootstrap.Founders `json:"founders,omitempty"`
	Grant    *enrolGrant         `json:"grant,omitempty"`
}

// enrolAnswer is a response or a refusal.
type enrolAnswer struct {
	Refused string `json:"refused,omitempty"`
	Next    string `json:"next,omitempty"`  // what to do about it
	Busy    bool   `json:"busy,omitempty"`  // asking later may help
	Other   bool   `json:"other,omitempty"` // the node is of another cluster
	// Lacks is set if the node is refused for lack of proof.
	Lacks lack   `json:"lacks,omitempty"`
	Node  string `json:"node,omitempty"`
	Share []byte `json:"share,omitempty"`
	// Who is the answer to enrolWho.
	Who   *bootstrap.Node `json:"who,omitempty"`
	Grant *enrolGrant     `json:"grant,omitempty"`
	// Request is a founder's certificate request.
	Request []byte `json:"request,omitempty"`
}

// enrolGrant is a certificate, with all else that a node needs to connect.
type enrolGrant struct {
	Certificate []byte   `json:"certificate"`
	Bundle      [][]byte `json:"bundle"`
	Gossip      pki.Ring `json:"gossip"`
	// Rev is that of pki.Grant.
	Rev uint64 `json:"rev,omitempty"`
	// Members are the gossip addresses of the cluster's nodes.
	Members []string `json:"members,omitempty"`
}

// enrolConn is a connection on which a node enrols.
type enrolConn struct {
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
	// calledBack is whether the newcomer answers at its address; nil before it was asked.
	calledBack *bool
}

// openEnrol wraps c, as the client (asks) or as the server.
func openEnrol(c net.Conn, asks bool) (*enrolConn, error) {
	s, ok := transport.Handshaken(c)
	if !ok {
		return nil, pki.ErrNoTLS
	}
	binding, err := pki.Binding(s)
	if err != nil {
		return nil, fmt.Errorf("bind a proof to the connection: %w", err)
	}
	e := &enrolConn{Conn: c, tls: s, binding: binding, own: pki.SideAnswering, other: pki.SideAsking}
	if asks {
		e.own, e.other = e.other, e.own
	}
	return e, nil
}

// sealed is a message and what its sender proves: the join token, or the secrets of its
// configuration.
type sealed struct {
	Body   json.RawMessage `json:"body"`
	Proof  []byte          `json:"proof,omitempty"`
	Shared [][]byte        `json:"shared,omitempty"`
}

// say sends v with the proofs of by.
func (e *enrolConn) say(v any, by proving) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	s := sealed{Body: body, Shared: by.shared.Proofs(e.own, e.binding, body)}
	if by.key != nil {
		s.Proof = by.key.Proof(e.own, e.binding, body)
	}
	b, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if len(b) > maxEnrolBytes {
		return errors.New("message too long")
	}
	_, err = e.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

// hear reads a message into v, and returns it with its unverified proofs.
func (e *enrolConn) hear(v any) (sealed, error) {
	var head [4]byte
	if _, err := io.ReadFull(e, head[:]); err != nil {
		return sealed{}, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxEnrolBytes {
		return sealed{}, errors.New("message too long")
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(e, b); err != nil {
		return sealed{}, err
	}
	var s sealed
	if err := json.Unmarshal(b, &s); err != nil {
		return sealed{}, err
	}
	return s, json.Unmarshal(s.Body, v)
}

// proves reports whether the sender of s knows the token.
func (e *enrolConn) proves(s sealed, key pki.TokenKey) bool {
	return key.Proves(s.Proof, e.other, e.binding, s.Body)
}

// knows reports whether the sender of s knows what by proves: the same token, or most of
// the same secrets.
func (e *enrolConn) knows(s sealed, by proving) bool {
	if by.key != nil {
		return e.proves(s, *by.key)
	}
	return 2*by.shared.Proven(s.Shared, e.other, e.binding, s.Body) > len(by.shared)
}
