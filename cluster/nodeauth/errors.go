package nodeauth

import (
	"errors"

	"tocsin/fsm/model"
)

// Reasons for refusing a connection.
var (
	// ErrNoCertificate means that the peer presented no certificate.
	ErrNoCertificate = errors.New("no certificate was presented")
	// ErrNotEnrolled means that this node has no cluster key, so it cannot verify other nodes.
	ErrNotEnrolled = errors.New("this node has no cluster key yet")
	// ErrProvisional means that the peer has no cluster key.
	ErrProvisional = errors.New("the node is not a member of a cluster yet")
	// ErrForeign means that a certificate is not Tocsin's.
	ErrForeign = errors.New("the certificate does not belong to a Tocsin node")
	// ErrOtherCluster means that the peer has the key of another cluster.
	ErrOtherCluster = errors.New("the node belongs to another cluster")
	// ErrUnknownKey means that the peer names this cluster, but has another key.
	ErrUnknownKey = errors.New("the two nodes have different cluster keys")
	// ErrRemoved means that the peer was removed from the cluster.
	ErrRemoved = errors.New("the node was removed from the cluster")
)

// Reasons for refusing a join token.
var (
	// ErrNotToken means that a text does not have the prefix of a join token.
	ErrNotToken = model.Errorf(model.ErrInvalid, "this is not a join token")
	// ErrMistyped means that a token is truncated or fails its checksum.
	ErrMistyped = model.Errorf(model.ErrInvalid, "the join token is mistyped or incomplete")
	// ErrNewerToken means that a token has a format that this version does not know.
	ErrNewerToken = model.Errorf(model.ErrInvalid, "the join token was created by a newer version of Tocsin")
	// ErrWrongToken means that the two sides have different secrets.
	ErrWrongToken = errors.New("the join token is wrong")
	// errTokenExpired means that a token has expired.
	errTokenExpired = errors.New("the join token has expired")
	// errTokenUsed means that a token has reached its use limit.
	errTokenUsed = errors.New("the join token has been used")
	// ErrTokenNeeded means that only a token can admit the node, and none was presented.
	ErrTokenNeeded = errors.New("the cluster requires a join token")
)

// ErrMalformed means that stored or received data cannot be parsed.
var ErrMalformed = errors.New("malformed")
