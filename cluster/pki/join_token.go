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
	"strings"
	"time"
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

// ParseTokenID parses the output of TokenID.String. Errors wrap ErrNotToken.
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

// Key derives the key that the cluster stores instead of the token. The key depends on every field,
// so a token with a tampered expiry is invalid.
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
