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

// Enrollment has its own protocol on the cluster port, because a new node has no certificate yet.
// Messages are JSON, so that newer versions can add fields. Each message carries proofs that its
// sender knows the join token or the secrets of the configuration.

const maxMessageBytes = 64 << 10

// The kinds of requests.
const (
	kindJoin     = "join" // a new node requests a certificate from a member
	kindInvite   = "form" // the proposer of a cluster requests a promise
	kindGrant    = "take" // the proposer then sends the certificate
	kindDescribe = "who"  // a node without a cluster discovers a peer
	// kindAgree starts a key agreement. It precedes another request if the configuration's only
	// secrets are passwords.
	kindAgree = "agree"
)

// request is a message from a Client.
type request struct {
	Kind string       `json:"kind"`
	Node model.NodeID `json:"node"`
	Name string       `json:"name,omitempty"`
	// Address is the client's advertised address, to which the server may connect back.
	Address string `json:"address,omitempty"`
	// Cluster is the client's cluster, if it has one.
	Cluster model.ClusterID `json:"cluster,omitempty"`
	// Token is the ID of the join token, if there is one.
	Token string `json:"token,omitempty"`
	// Share is the client's part of the key agreement, for kindAgree; see pki.Pace.
	Share []byte `json:"share,omitempty"`
	// CSR is a DER-encoded certificate request, for kindJoin.
	CSR []byte `json:"request,omitempty"`
	// Proposal is set for kindInvite, and Grant for kindGrant.
	Proposal *bootstrap.Proposal `json:"founders,omitempty"`
	Grant    *grantMessage       `json:"grant,omitempty"`
}

// response is a message from a Server. It is a refusal if Refused or Reason is set.
type response struct {
	Refused      string `json:"refused,omitempty"`
	Advice       string `json:"next,omitempty"`  // advice for the operator
	Busy         bool   `json:"busy,omitempty"`  // a later retry may succeed
	OtherCluster bool   `json:"other,omitempty"` // the client belongs to another cluster
	// Reason is set if the client is refused for lack of proof.
	Reason refusalReason `json:"lacks,omitempty"`
	Node   string        `json:"node,omitempty"`
	Share  []byte        `json:"share,omitempty"`
	// Description is the response to kindDescribe.
	Description *bootstrap.Node `json:"who,omitempty"`
	Grant       *grantMessage   `json:"grant,omitempty"`
	// CSR is the server's certificate request, in response to kindInvite.
	CSR []byte `json:"request,omitempty"`
}

// grantMessage holds a certificate and everything else that a node needs to connect.
type grantMessage struct {
	Certificate []byte   `json:"certificate"`
	Bundle      [][]byte `json:"bundle"`
	Gossip      pki.Ring `json:"gossip"`
	// Rev is the revision of the replicated CA record; see pki.Grant.Rev.
	Rev uint64 `json:"rev,omitempty"`
	// Members are the gossip addresses of the cluster's nodes.
	Members []string `json:"members,omitempty"`
}

// conn is an enrollment connection.
type conn struct {
	net.Conn
	tls        tls.ConnectionState
	binding    []byte
	localSide  pki.Side
	remoteSide pki.Side
	// agreedKey is the key that both sides derive if they know the same passwords. It is nil before
	// the key agreement.
	agreedKey *pki.TokenKey
	// wrongPasswords is set if the applicant failed to prove that it knows agreedKey.
	wrongPasswords bool
	// addressVerified caches the result of Server.verifyAddress.
	addressVerified *bool
}

// newConn wraps a connection whose TLS handshake is complete.
func newConn(c net.Conn, isClient bool) (*conn, error) {
	state, ok := transport.TLSState(c)
	if !ok {
		return nil, pki.ErrNoTLS
	}
	binding, err := pki.Binding(state)
	if err != nil {
		return nil, fmt.Errorf("compute TLS channel binding: %w", err)
	}
	ec := &conn{Conn: c, tls: state, binding: binding, localSide: pki.SideServer, remoteSide: pki.SideClient}
	if isClient {
		ec.localSide, ec.remoteSide = ec.remoteSide, ec.localSide
	}
	return ec, nil
}

// envelope is a message together with the proofs that its sender knows the join token or the
// configuration's secrets.
type envelope struct {
	Body   json.RawMessage `json:"body"`
	Proof  []byte          `json:"proof,omitempty"`
	Shared [][]byte        `json:"shared,omitempty"`
}

// send writes the message v, together with proofs that this node knows cred.
func (ec *conn) send(v any, cred credential) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	env := envelope{Body: body, Shared: cred.shared.Proofs(ec.localSide, ec.binding, body)}
	if cred.key != nil {
		env.Proof = cred.key.Proof(ec.localSide, ec.binding, body)
	}
	b, err := json.Marshal(env)
	if err != nil {
		return err
	}
	if len(b) > maxMessageBytes {
		return errors.New("message too long")
	}
	_, err = ec.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

// receive reads a message into v, and returns the message's envelope. The caller must verify the
// proofs in the envelope.
func (ec *conn) receive(v any) (envelope, error) {
	var head [4]byte
	if _, err := io.ReadFull(ec, head[:]); err != nil {
		return envelope{}, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxMessageBytes {
		return envelope{}, errors.New("message too long")
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(ec, b); err != nil {
		return envelope{}, err
	}
	var env envelope
	if err := json.Unmarshal(b, &env); err != nil {
		return envelope{}, err
	}
	return env, json.Unmarshal(env.Body, v)
}

// provesKey reports whether the sender of env knows key.
func (ec *conn) provesKey(env envelope, key pki.TokenKey) bool {
	return key.Verify(env.Proof, ec.remoteSide, ec.binding, env.Body)
}

// provesCredential reports whether the sender of env knows cred's key or, if cred has no key, most
// of cred's secrets.
func (ec *conn) provesCredential(env envelope, cred credential) bool {
	if cred.key != nil {
		return ec.provesKey(env, *cred.key)
	}
	return 2*cred.shared.CountProven(env.Shared, ec.remoteSide, ec.binding, env.Body) > len(cred.shared)
}

// roundTrip sends req and reads the response. It also reports whether the server proved that it
// knows cred. If the server refuses, the error is transport.ErrOtherCluster or errRefused; the
// latter may wrap an *unprovenError.
func (ec *conn) roundTrip(req request, cred credential) (resp response, proven bool, err error) {
	if cred.token != nil {
		req.Token = cred.token.ID.String()
	}
	if err := ec.send(req, cred); err != nil {
		return resp, false, fmt.Errorf("send enrollment request: %w", err)
	}
	env, err := ec.receive(&resp)
	if proven = err == nil && ec.provesCredential(env, cred); proven && cred.onMatch != nil {
		cred.onMatch()
	}
	switch {
	case err != nil:
		return resp, false, fmt.Errorf("read enrollment response: %w", err)
	case resp.OtherCluster:
		return resp, false, pki.WithHint(fmt.Errorf("%w: %s", transport.ErrOtherCluster, resp.Refused), resp.Advice)
	case resp.Reason != "":
		return resp, false, fmt.Errorf("%w: %w", errRefused, &unprovenError{resp.Reason, req.Address})
	case resp.Refused != "":
		return resp, false, pki.WithHint(fmt.Errorf("%w: %s", errRefused, resp.Refused), resp.Advice)
	}
	return resp, proven, nil
}
