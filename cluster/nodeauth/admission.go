package nodeauth

import (
	"fmt"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Admission is the cluster's record of a join token. It does not reveal the token's text, but its
// key suffices to join, so it is secret. Its methods do not modify the receiver.
type Admission struct {
	Key     []byte    `json:"key"`
	Created time.Time `json:"created"`
	// Expires is zero if the token never expires.
	Expires time.Time `json:"expires,omitzero"`
	// Uses is how many nodes may join with the token. Zero means no limit.
	Uses int   `json:"uses,omitempty"`
	Used []Use `json:"used,omitempty"`
	// By names the token's creator, for display.
	By string `json:"by,omitempty"`
}

// Use records that a node joined with a token.
type Use struct {
	Node model.NodeID `json:"node"`
	At   time.Time    `json:"at"`
}

// maxUsed limits how many uses are recorded for a token that allows unlimited uses.
const maxUsed = 256

// NewAdmission returns the record to store for t.
func NewAdmission(t Token, uses int, by string, now time.Time) Admission {
	key := t.Key()
	return Admission{Key: key[:], Created: now.UTC().Truncate(time.Second), Expires: t.Expires, Uses: uses, By: by}
}

// Admit returns a copy of the admission with the node's use of the token recorded. hasProof tells
// whether the node has proved that it knows the secret. A repeated request from the same node does
// not count as another use, because the first response may have been lost. Errors wrap
// ErrWrongToken, errTokenExpired or errTokenUsed.
func (a Admission) Admit(node model.NodeID, hasProof bool, now time.Time) (Admission, error) {
	switch {
	case !hasProof:
		return a, fmt.Errorf("%w: the node does not know its secret", ErrWrongToken)
	case a.IsExpired(now):
		return a, fmt.Errorf("%w: it was valid until %s; the local time is %s", errTokenExpired, formatTime(a.Expires), formatTime(now))
	case slices.ContainsFunc(a.Used, func(u Use) bool { return u.Node == node }):
		return a, nil
	case a.Uses > 0 && len(a.Used) >= a.Uses:
		last := a.Used[len(a.Used)-1]
		return a, fmt.Errorf("%w: %d of %d times, last by node %s on %s", errTokenUsed, len(a.Used), a.Uses, last.Node, formatTime(last.At))
	}
	a.Used = append(slices.Clone(a.Used), Use{Node: node, At: now.UTC().Truncate(time.Second)})
	if a.Uses == 0 && len(a.Used) > maxUsed {
		a.Used = a.Used[len(a.Used)-maxUsed:]
	}
	return a, nil
}

// IsExpired reports whether the token has expired.
func (a Admission) IsExpired(now time.Time) bool { return !a.Expires.IsZero() && now.After(a.Expires) }

// ProofKey returns the key for verifying proofs, or ErrMalformed.
func (a Admission) ProofKey() (ProofKey, error) {
	if len(a.Key) != len(ProofKey{}) {
		return ProofKey{}, fmt.Errorf("%w join token record", ErrMalformed)
	}
	return ProofKey(a.Key), nil
}

// Encode returns the stored form of the admission.
func (a Admission) Encode() []byte { return encode(a) }

// ParseAdmission parses the output of Admission.Encode. Errors wrap ErrMalformed.
func ParseAdmission(b []byte) (Admission, error) {
	var a Admission
	return a, decode(b, &a, "join token record")
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
