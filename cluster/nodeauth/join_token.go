package nodeauth

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"log/slog"
	"strings"
	"time"
)

// Token is a join token. It holds a secret with which a joining node and the cluster authenticate
// each other. It is not tied to a cluster ID or key, so it stays valid through a recovery, a restore
// and a key rotation.
type Token struct {
	// ID identifies the token in lists and logs. It is not secret.
	ID TokenID
	// Expires has a resolution of one second. It is zero if the token never expires.
	Expires time.Time
	secret  [secretBytes]byte
}

// TokenID identifies a Token.
type TokenID [6]byte

const (
	secretBytes = 20
	sumBytes    = 5
	tokenBytes  = 6 + 8 + secretBytes + sumBytes
	tokenPrefix = "tocsin-join-1-"
	tokenFamily = "tocsin-join-"
	// MaxTokenText is the maximum length in bytes of a token's text, including surrounding white
	// space.
	MaxTokenText = 1024
)

// tokenEncoding omits 0, 1, 8 and 9, which resemble letters.
var tokenEncoding = base32.StdEncoding.WithPadding(base32.NoPadding)

// NewToken returns a token with a random ID and secret. A zero time means that it never expires.
func NewToken(expires time.Time) Token {
	var t Token
	if !expires.IsZero() {
		t.Expires = time.Unix(expires.Unix(), 0).UTC()
	}
	_, _ = rand.Read(t.ID[:]) // never fails
	_, _ = rand.Read(t.secret[:])
	return t
}

// String returns the ID in hexadecimal.
func (id TokenID) String() string { return hex.EncodeToString(id[:]) }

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
	if expires := binary.BigEndian.Uint64(b); expires > 0 && expires < 1<<40 {
		t.Expires = time.Unix(int64(expires), 0).UTC()
	}
	copy(t.secret[:], b[8:])
	return t, nil
}

// Key derives the key that the cluster stores instead of the token. The key depends on every field,
// so a token with a tampered expiry is invalid.
func (t Token) Key() ProofKey {
	return ProofKey(derive(t.secret[:], "tocsin join 1\x00"+string(t.public())))
}
