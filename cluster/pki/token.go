package pki

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"tocsin/fsm/model"
)

// Token is a join token. It identifies the cluster to the joining node, and holds a secret that
// authorizes the node to join.
type Token struct {
	// ID identifies the token in lists and logs. It is not secret.
	ID TokenID
	// CA is the fingerprint of the cluster's CA. It is zero if the token was created before the
	// cluster.
	CA Fingerprint
	// Expires has a resolution of one second. It is zero if the token never expires.
	Expires time.Time
	secret  [secretBytes]byte
}

// TokenID identifies a Token.
type TokenID [6]byte

const (
	secretBytes = 20
	sumBytes    = 5
	tokenBytes  = 6 + sha256.Size + 8 + secretBytes + sumBytes
	tokenPrefix = "tocsin-join-1-"
	tokenFamily = "tocsin-join-"
	// MaxTokenText is the maximum length in bytes of a token's text, including surrounding white
	// space.
	MaxTokenText = 1024
)

// tokenEncoding omits 0, 1, 8 and 9, which resemble letters.
var tokenEncoding = base32.StdEncoding.WithPadding(base32.NoPadding)

// NewToken returns a token with a random ID and secret. ca is zero if the cluster has not been
// bootstrapped yet.
func NewToken(ca Fingerprint, expires time.Time) Token {
	t := Token{CA: ca}
	if !expires.IsZero() {
		t.Expires = time.Unix(expires.Unix(), 0).UTC()
	}
	_, _ = rand.Read(t.ID[:]) // never fails
	_, _ = rand.Read(t.secret[:])
	return t
}

// String returns the ID in hexadecimal.
func (id TokenID) String() string { return hex.EncodeToString(id[:]) }

// ParseTokenID parses the output of TokenID.String. It returns ErrNotToken.
func ParseTokenID(s string) (id TokenID, err error) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(id) {
		return id, fmt.Errorf("%w ID: %q", ErrNotToken, s)
	}
	return TokenID(b), nil
}

// String returns only the token's ID, so that printing a token does not leak its secret.
func (t Token) String() string { return "join token " + t.ID.String() }

// GoString implements fmt.GoStringer without leaking the secret.
func (t Token) GoString() string { return t.String() }

// LogValue implements slog.LogValuer without leaking the secret.
func (t Token) LogValue() slog.Value { return slog.StringValue(t.String()) }

// Text returns the text that users copy. It includes the secret.
func (t Token) Text() string {
	b := append(t.public(), t.secret[:]...)
	sum := sha256.Sum256(append([]byte(tokenPrefix), b...))
	return tokenPrefix + strings.ToLower(tokenEncoding.EncodeToString(append(b, sum[:sumBytes]...)))
}

// public encodes the token without its secret.
func (t Token) public() []byte {
	b := append([]byte(nil), t.ID[:]...)
	b = append(b, t.CA[:]...)
	var expires uint64
	if !t.Expires.IsZero() {
		expires = uint64(t.Expires.Unix())
	}
	return binary.BigEndian.AppendUint64(b, expires)
}

// ParseToken parses the output of Token.Text, ignoring case and surrounding white space. It returns
// ErrNotToken, ErrNewerToken or ErrMistyped, and never includes the input in an error.
func ParseToken(text string) (Token, error) {
	if len(text) > MaxTokenText {
		return Token{}, ErrNotToken
	}
	text = strings.ToLower(strings.TrimSpace(text))
	if !strings.HasPrefix(text, tokenFamily) {
		return Token{}, ErrNotToken
	}
	body, ok := strings.CutPrefix(text, tokenPrefix)
	if !ok {
		if v, _, found := strings.Cut(strings.TrimPrefix(text, tokenFamily), "-"); found && v > "1" && len(v) <= 3 {
			return Token{}, ErrNewerToken
		}
		return Token{}, ErrMistyped
	}
	b, err := tokenEncoding.DecodeString(strings.ToUpper(body))
	if err != nil || len(b) != tokenBytes {
		return Token{}, ErrMistyped
	}
	sum := sha256.Sum256(append([]byte(tokenPrefix), b[:tokenBytes-sumBytes]...))
	if string(sum[:sumBytes]) != string(b[tokenBytes-sumBytes:]) || strings.ToLower(tokenEncoding.EncodeToString(b)) != body {
		return Token{}, ErrMistyped
	}
	var t Token
	b = b[copy(t.ID[:], b):]
	b = b[copy(t.CA[:], b):]
	if expires := binary.BigEndian.Uint64(b); expires > 0 && expires < 1<<40 {
		t.Expires = time.Unix(int64(expires), 0).UTC()
	}
	copy(t.secret[:], b[8:])
	return t, nil
}

// Key derives the key that the cluster stores instead of the token. It depends on every field, so
// changing the expiry invalidates the token.
func (t Token) Key() TokenKey {
	return TokenKey(t.derive("tocsin join 1\x00"+string(t.public()), sha256.Size))
}

func (t Token) derive(info string, n int) []byte {
	b, err := hkdf.Key(sha256.New, t.secret[:], nil, info, n)
	if err != nil {
		panic("BUG: " + err.Error()) // fails only if n exceeds the limit of HKDF
	}
	return b
}

// Admission is the cluster's record of a join token. It suffices to verify the token but not to
// reconstruct it. Its methods do not modify the receiver.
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
	// CA is the fingerprint in the token, or empty if the token has none. The token is void once
	// that CA is retired.
	CA string `json:"authority,omitempty"`
}

// Use records that a node joined with a token.
type Use struct {
	Node model.NodeID `json:"node"`
	At   time.Time    `json:"at"`
}

// maxUsed limits the uses that are recorded for a token without a use limit.
const maxUsed = 256

// NewAdmission returns the record to store for t.
func NewAdmission(t Token, uses int, by string, now time.Time) Admission {
	key := t.Key()
	a := Admission{Key: key[:], Created: now.UTC().Truncate(time.Second), Expires: t.Expires, Uses: uses, By: by}
	if !t.CA.IsZero() {
		a.CA = t.CA.String()
	}
	return a
}

// Admit returns a copy of a that records the node's use of the token. proven indicates that the
// node has proved that it knows the secret. A node may repeat its request, because the response may
// have been lost. Errors wrap ErrWrongToken, ErrTokenExpired or ErrTokenUsed.
func (a Admission) Admit(node model.NodeID, proven bool, now time.Time) (Admission, error) {
	switch {
	case !proven:
		return a, fmt.Errorf("%w: the node does not know its secret", ErrWrongToken)
	case a.IsExpired(now):
		return a, fmt.Errorf("%w: it was valid until %s; the local time is %s", ErrTokenExpired, formatTime(a.Expires), formatTime(now))
	case slices.ContainsFunc(a.Used, func(u Use) bool { return u.Node == node }):
		return a, nil
	case a.Uses > 0 && len(a.Used) >= a.Uses:
		last := a.Used[len(a.Used)-1]
		return a, fmt.Errorf("%w: %d of %d times, last by node %s on %s", ErrTokenUsed, len(a.Used), a.Uses, last.Node, formatTime(last.At))
	}
	a.Used = append(slices.Clone(a.Used), Use{Node: node, At: now.UTC().Truncate(time.Second)})
	if a.Uses == 0 && len(a.Used) > maxUsed {
		a.Used = a.Used[len(a.Used)-maxUsed:]
	}
	return a, nil
}

// IsVoid reports whether the token names a CA that is no longer in the ring.
func (a Admission) IsVoid(ring CARing) bool {
	return a.CA != "" && !slices.ContainsFunc(ring.Items, func(it Item) bool { return it.ID == a.CA })
}

// IsExpired reports whether the token has expired.
func (a Admission) IsExpired(now time.Time) bool { return !a.Expires.IsZero() && now.After(a.Expires) }

// TokenKey returns the key for verifying proofs, or ErrMalformed.
func (a Admission) TokenKey() (TokenKey, error) {
	if len(a.Key) != len(TokenKey{}) {
		return TokenKey{}, fmt.Errorf("%w join token record", ErrMalformed)
	}
	return TokenKey(a.Key), nil
}

// Encode returns the stored form of a.
func (a Admission) Encode() []byte { return encode(a) }

// ParseAdmission parses the output of Admission.Encode. It returns ErrMalformed.
func ParseAdmission(b []byte) (Admission, error) {
	var a Admission
	return a, decode(b, &a, "join token record")
}
