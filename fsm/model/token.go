package model

import (
	"encoding/hex"
	"errors"
	"fmt"
)

// Token identifies a proposal. The proposer chooses the token in advance. If the outcome is
// unknown, it can therefore look the proposal up, or retry without the risk of applying it twice.
type Token [16]byte

// ErrBadToken reports text that is not a valid token.
var ErrBadToken = errors.New("not a token of 32 hexadecimal digits")

// parseToken parses the result of [Token.String].
func parseToken(s string) (Token, error) {
	var t Token
	if len(s) != 2*len(t) {
		return Token{}, fmt.Errorf("parse token %q: %w", s, ErrBadToken)
	}
	if _, err := hex.Decode(t[:], []byte(s)); err != nil {
		return Token{}, fmt.Errorf("parse token %q: %w", s, ErrBadToken)
	}
	return t, nil
}

// IsZero reports whether t is unset.
func (t Token) IsZero() bool { return t == Token{} }

// String returns t as 32 lowercase hexadecimal digits.
func (t Token) String() string { return hex.EncodeToString(t[:]) }

// MarshalText implements [encoding.TextMarshaler].
func (t Token) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (t *Token) UnmarshalText(b []byte) error {
	p, err := parseToken(string(b))
	if err != nil {
		return err
	}
	*t = p
	return nil
}
