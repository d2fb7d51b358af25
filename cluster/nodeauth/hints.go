package nodeauth

import "errors"

// hints maps each reason for a refusal to its most likely fix. A hint is shown on both the refusing
// and the refused node, so it must make sense on either.
var hints = []struct {
	err  error
	text string
}{
	{ErrRemoved, "to bring it back, run `tocsin raft join ADDRESS` on it"},
	{
		ErrOtherCluster,
		"give each cluster its own peers; " +
			"to merge them, run `tocsin raft join ADDRESS` on each node of the cluster that is alone or has no quorum",
	},
	{ErrUnknownKey, "if a node missed a key rotation, run `tocsin raft join ADDRESS` on it; otherwise the connection may be intercepted"},
	{ErrProvisional, "a node gets the cluster key when it joins: run `tocsin raft join ADDRESS` on it"},
	{ErrForeign, "nodes with --cluster.tls-config and nodes without it cannot be mixed"},
	{ErrNoCertificate, "only Tocsin nodes may use the cluster port; the API is on another port"},
	{ErrMistyped, "copy the file that `tocsin raft token create` wrote"},
	{ErrNotToken, "a token begins with " + tokenPrefix + " and is created with `tocsin raft token create`"},
	{ErrNewerToken, "create the token with this version, or upgrade this node"},
	{ErrWrongToken, "create a new one with `tocsin raft token create` on a member; all initial members need the same file"},
	{errTokenExpired, "create a new one with `tocsin raft token create` on a member"},
	{errTokenUsed, "create a new one with `tocsin raft token create` on a member, with --uses if it is for several nodes"},
	{ErrTokenNeeded, "give the node a token from `tocsin raft token create` with --cluster.join-token-file"},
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
