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

// Token lets a node into a cluster: it says which cluster is the right one, and
// holds a secret that shows the cluster that the node may join.
type Token struct {
	// ID names the token in lists and logs. It is no secret.
	ID TokenID
	// Authority is the cluster's; zero in a token that was made before the
	// cluster was.
	Authority Fingerprint
	// Expires is when the token ends; zero if it does not by itself. Seconds.
	Expires time.Time
	secret  [secretBytes]byte
}

// TokenID names a token.
type TokenID [6]byte

const (
	secretBytes = 20
	sumBytes    = 5
	tokenBytes  = 6 + sha256.Size + 8 + secretBytes + sumBytes
	prefix      = "tocsin-join-1-"
	family      = "tocsin-join-"
	// MaxTokenText bounds the text of a token with the white space around it.
	MaxTokenText = 1024
)

// tokenText has neither 0, 1, 8 nor 9, which look like letters.
var tokenText = base32.StdEncoding.WithPadding(base32.NoPadding)

// NewToken makes a token with a new secret. authority is zero for a token of a
// cluster that is not founded yet.
func NewToken(authority Fingerprint, expires time.Time) Token {
	t := Token{Authority: authority}
	if !expires.IsZero() {
		t.Expires = time.Unix(expires.Unix(), 0).UTC()
	}
	_, _ = rand.Read(t.ID[:]) // never fails
	_, _ = rand.Read(t.secret[:])
	return t
}

// String is the token's ID, hexadecimal.
func (id TokenID) String() string { return hex.EncodeToString(id[:]) }

// ParseTokenID reads what String wrote. Error: ErrNotToken.
func ParseTokenID(s string) (id TokenID, err error) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(id) {
		return id, fmt.Errorf("%w ID: %q", ErrNotToken, s)
	}
	return TokenID(b), nil
}

// String is the token's ID, so that a token that gets into a log is no secret.
func (t Token) String() string { return "join token " + t.ID.String() }

// GoString is String.
func (t Token) GoString() string { return t.String() }

// LogValue is what a log shows.
func (t Token) LogValue() slog.Value { return slog.StringValue(t.String()) }

// Text is the token as people copy it, the secret included.
func (t Token) Text() string {
	b := append(t.public(), t.secret[:]...)
	sum := sha256.Sum256(append([]byte(prefix), b...))
	return prefix + strings.ToLower(tokenText.EncodeToString(append(b, sum[:sumBytes]...)))
}

// public is all of the token but its secret.
func (t Token) public() []byte {
	b := append([]byte(nil), t.ID[:]...)
	b = append(b, t.Authority[:]...)
	var expires uint64
	if !t.Expires.IsZero() {
		expires = uint64(t.Expires.Unix())
	}
	return binary.BigEndian.AppendUint64(b, expires)
}

// ParseToken reads what Text wrote; white space around it and capitals do no
// harm. Errors: ErrNotToken, ErrNewerToken, ErrMistyped. None of them shows what
// was read.
func ParseToken(text string) (Token, error) {
	if len(text) > MaxTokenText {
		return Token{}, ErrNotToken
	}
	text = strings.ToLower(strings.TrimSpace(text))
	if !strings.HasPrefix(text, family) {
		return Token{}, ErrNotToken
	}
	body, ok := strings.CutPrefix(text, prefix)
	if !ok {
		if v, _, found := strings.Cut(strings.TrimPrefix(text, family), "-"); found && v > "1" && len(v) <= 3 {
			return Token{}, ErrNewerToken
		}
		return Token{}, ErrMistyped
	}
	b, err := tokenText.DecodeString(strings.ToUpper(body))
	if err != nil || len(b) != tokenBytes {
		return Token{}, ErrMistyped
	}
	sum := sha256.Sum256(append([]byte(prefix), b[:tokenBytes-sumBytes]...))
	if string(sum[:sumBytes]) != string(b[tokenBytes-sumBytes:]) || strings.ToLower(tokenText.EncodeToString(b)) != body {
		return Token{}, ErrMistyped
	}
	var t Token
	b = b[copy(t.ID[:], b):]
	b = b[copy(t.Authority[:], b):]
	if expires := binary.BigEndian.Uint64(b); expires > 0 && expires < 1<<40 {
		t.Expires = time.Unix(int64(expires), 0).UTC()
	}
	copy(t.secret[:], b[8:])
	return t, nil
}

// Key is what the cluster keeps of a token: enough to know who has it. It
// depends on all of the token, so that a token with another end does not fit.
func (t Token) Key() TokenKey {
	return TokenKey(t.derive("tocsin join 1\x00"+string(t.public()), sha256.Size))
}

func (t Token) derive(info string, n int) []byte {
	b, err := hkdf.Key(sha256.New, t.secret[:], nil, info, n)
	if err != nil {
		panic("BUG: " + err.Error()) // only for more bytes than SHA-256 can give
	}
	return b
}

// Admission is what a cluster keeps of a join token: enough to let nodes in with
// it, and not the token itself. It is a value; its methods return the next one.
type Admission struct {
	Key     []byte    `json:"key"`
	Created time.Time `json:"created"`
	// Expires is zero if the token does not end by itself.
	Expires time.Time `json:"expires,omitzero"`
	// Uses is how many nodes may join with it; 0: any number.
	Uses int   `json:"uses,omitempty"`
	Used []Use `json:"used,omitempty"`
	// By is who made it, for people.
	By string `json:"by,omitempty"`
	// Authority is the fingerprint of the one that the token names: without it
	// among the cluster's, nobody can use the token any more. Empty of a token
	// that names none, or that a release before this field has made.
	Authority string `json:"authority,omitempty"`
}

// Use is one node that has joined.
type Use struct {
	Node model.NodeID `json:"node"`
	At   time.Time    `json:"at"`
}

// maxUsed bounds the uses that are remembered of a token without a limit.
const maxUsed = 256

// AdmissionOf is what to keep of a token.
func AdmissionOf(t Token, uses int, by string, now time.Time) Admission {
	key := t.Key()
	a := Admission{Key: key[:], Created: now.UTC().Truncate(time.Second), Expires: t.Expires, Uses: uses, By: by}
	if !t.Authority.IsZero() {
		a.Authority = t.Authority.String()
	}
	return a
}

// Admit records that a node joins with the token, or says why it may not: ErrWrongToken,
// ErrTokenExpired, ErrTokenUsed. A node that has joined with it may come again: its answer may
// have been lost. proven says whether it has proven that it knows the token.
func (a Admission) Admit(node model.NodeID, proven bool, now time.Time) (Admission, error) {
	switch {
	case !proven:
		return a, fmt.Errorf("%w: the node does not know its secret", ErrWrongToken)
	case a.Expired(now):
		return a, fmt.Errorf("%w: it ended on %s; the clock here says %s", ErrTokenExpired, stamp(a.Expires), stamp(now))
	case slices.ContainsFunc(a.Used, func(u Use) bool { return u.Node == node }):
		return a, nil
	case a.Uses > 0 && len(a.Used) >= a.Uses:
		last := a.Used[len(a.Used)-1]
		return a, fmt.Errorf("%w: %d of %d times, last by node %s on %s", ErrTokenUsed, len(a.Used), a.Uses, last.Node, stamp(last.At))
	}
	a.Used = append(slices.Clone(a.Used), Use{Node: node, At: now.UTC().Truncate(time.Second)})
	if a.Uses == 0 && len(a.Used) > maxUsed {
		a.Used = a.Used[len(a.Used)-maxUsed:]
	}
	return a, nil
}

// Void reports whether the authority that the token names is none of these any more.
func (a Admission) Void(all Authorities) bool {
	return a.Authority != "" && !slices.ContainsFunc(all.Items, func(it Item) bool { return it.ID == a.Authority })
}

// Expired reports whether the token's time is over.
func (a Admission) Expired(now time.Time) bool { return !a.Expires.IsZero() && now.After(a.Expires) }

// TokenKey is what proofs are held against. Error: ErrMalformed.
func (a Admission) TokenKey() (TokenKey, error) {
	if len(a.Key) != len(TokenKey{}) {
		return TokenKey{}, fmt.Errorf("%w record of a join token", ErrMalformed)
	}
	return TokenKey(a.Key), nil
}

// Encode is the form that is kept.
func (a Admission) Encode() []byte { return encode(a) }

// ParseAdmission reads what Encode wrote. Error: ErrMalformed.
func ParseAdmission(b []byte) (Admission, error) {
	var a Admission
	return a, decode(b, &a, "record of a join token")
}
