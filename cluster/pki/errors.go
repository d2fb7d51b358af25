package pki

import (
	"errors"

	"tocsin/fsm/model"
)

// Reasons for refusing a certificate.
var (
	// ErrNoCertificate means that the peer presented no certificate.
	ErrNoCertificate = errors.New("no certificate was presented")
	// ErrProvisional means that the peer has not enrolled yet.
	ErrProvisional = errors.New("the node is not a member of a cluster yet")
	// ErrForeign means that a certificate is not a Tocsin node certificate.
	ErrForeign = errors.New("the certificate does not belong to a Tocsin node")
	// ErrOtherCluster means that a certificate belongs to another cluster.
	ErrOtherCluster = errors.New("the certificate belongs to another cluster")
	// ErrUnknownCA means that a certificate names this cluster, but none of the cluster's CAs
	// signed it.
	ErrUnknownCA = errors.New("no CA of the cluster has signed the certificate")
	// ErrExpired means that a certificate or its CA has expired.
	ErrExpired = errors.New("the certificate has expired")
	// ErrRemoved means that a certificate belongs to a removed node.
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
	// ErrTokenVoid means that the CA named in a token has been retired.
	ErrTokenVoid = errors.New("the join token is void: the cluster's CA was replaced after it was created")
	// ErrTokenNeeded means that the cluster requires a token and none was presented.
	ErrTokenNeeded = errors.New("the cluster is closed and no join token was presented")
)

var (
	// ErrBadName means that an ID is too long or has characters that a certificate cannot hold.
	ErrBadName = errors.New("invalid ID for a certificate")
	// ErrBadRequest means that a certificate request is malformed.
	ErrBadRequest = errors.New("malformed certificate request")
	// ErrMalformed means that stored or received data cannot be parsed.
	ErrMalformed = errors.New("malformed")
)
