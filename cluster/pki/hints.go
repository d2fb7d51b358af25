package pki

import "errors"

// hints maps each reason for a refusal to its most likely fix. A hint is shown on both the refusing
// and the refused node, so it must make sense on either.
var hints = []struct {
	err  error
	text string
}{
	{ErrRemoved, "to bring it back, stop it and start it with an empty data directory"},
	{ErrExpired, "check the clocks of both machines; if they are right, give the node a new certificate with `tocsin raft join ADDRESS --join-token-file FILE` on it"},
	{ErrOtherCluster, "give each cluster its own peers; to merge them, run `tocsin raft join` on the node that runs alone"},
	{ErrUnknownCA, "if the node was down while the CA was replaced, run `tocsin raft join ADDRESS --join-token-file FILE` on it; otherwise the connection may be intercepted"},
	{ErrProvisional, "a node gets its certificate when it joins: `tocsin raft join ADDRESS --join-token-file FILE` on it"},
	{ErrForeign, "nodes with --cluster.tls-config and nodes without it cannot be mixed"},
	{ErrNoCertificate, "a node gets its certificate when it joins: `tocsin raft join ADDRESS --join-token-file FILE` on it"},
	{ErrMistyped, "copy the file that `tocsin raft token create` wrote"},
	{ErrNotToken, "a token begins with " + tokenPrefix + " and is created with `tocsin raft token create`"},
	{ErrNewerToken, "create the token with this version, or upgrade this node"},
	{ErrWrongToken, "create a new one with `tocsin raft token create` on a member; all initial members need the same file"},
	{errTokenExpired, "create a new one with `tocsin raft token create` on a member"},
	{ErrTokenVoid, "create a new one with `tocsin raft token create` on a member"},
	{errTokenUsed, "create a new one with `tocsin raft token create` on a member, with --uses if it is for several nodes"},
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
	if hinted, ok := errors.AsType[hinter](err); ok {
		return hinted.Error(), hinted.Hint()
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
