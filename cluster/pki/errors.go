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
	// ErrTokenExpired means that a token has expired.
	ErrTokenExpired = errors.New("the join token has expired")
	// ErrTokenUsed means that a token has reached its use limit.
	ErrTokenUsed = errors.New("the join token has been used")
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

// hints maps each reason to its most likely fix. Operators read them on both sides of a refusal.
var hints = []struct {
	err  error
	text string
}{
	{ErrRemoved, "to bring it back, stop it and start it with an empty data directory"},
	{ErrExpired, "check the clocks of both machines; if they are right, give the node a new certificate with `tocsin raft join ADDRESS --join-token-file FILE` on it"},
	{ErrOtherCluster, "give each cluster its own peers; to move a node to another cluster, start it with an empty data directory"},
	{ErrUnknownCA, "if the node was down while the CA was replaced, run `tocsin raft join ADDRESS --join-token-file FILE` on it; otherwise the connection may be intercepted"},
	{ErrProvisional, "a node gets its certificate when it joins: `tocsin raft join ADDRESS --join-token-file FILE` on it"},
	{ErrForeign, "nodes with --cluster.tls-config and nodes without it cannot be mixed"},
	{ErrNoCertificate, "a node gets its certificate when it joins: `tocsin raft join ADDRESS --join-token-file FILE` on it"},
	{ErrMistyped, "copy the file that `tocsin raft token create` wrote"},
	{ErrNotToken, "a token begins with " + tokenPrefix + " and is created with `tocsin raft token create`"},
	{ErrNewerToken, "create the token with this version, or upgrade this node"},
	{ErrWrongToken, "create a new one with `tocsin raft token create` on a member; all initial members need the same file"},
	{ErrTokenExpired, "create a new one with `tocsin raft token create` on a member"},
	{ErrTokenVoid, "create a new one with `tocsin raft token create` on a member"},
	{ErrTokenUsed, "create a new one with `tocsin raft token create` on a member, with --uses if it is for several nodes"},
	{ErrTokenNeeded, "start the node with --cluster.join-token-file, or run `tocsin raft join ADDRESS --join-token-file FILE` on it; create a token with `tocsin raft token create` on a member"},
}

// hinter is an error that carries its own hint.
type hinter interface {
	error
	Hint() string
}

// Explain returns the reason for a refusal and its hint. Neither contains text supplied by the
// refused peer. Both are empty for an unknown error.
func Explain(err error) (reason, hint string) {
	if own, ok := errors.AsType[hinter](err); ok {
		return own.Error(), own.Hint()
	}
	for _, n := range hints {
		if errors.Is(err, n.err) {
			return n.err.Error(), n.text
		}
	}
	return "", ""
}

// Hint returns the most likely fix for err, or "" if none is known.
func Hint(err error) string {
	_, hint := Explain(err)
	return hint
}

// hintedError attaches a hint to an error.
type hintedError struct {
	error
	hint string
}

// Hint implements hinter.
func (e *hintedError) Hint() string { return e.hint }

// Unwrap returns the error without the hint.
func (e *hintedError) Unwrap() error { return e.error }

// WithHint wraps err so that Hint and Explain return hint for it.
func WithHint(err error, hint string) error { return &hintedError{err, hint} }
