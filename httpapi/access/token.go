package access

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/fsm/model"
)

// Token is an API token. It is stored as a replicated record, which contains the hash of the secret
// but never the secret itself.
type Token struct {
	// Name is unique. It is the name of the record.
	Name string `json:"-"`
	// ID is used to look up the token. It is embedded in the secret, but is not confidential.
	ID   string `json:"id"`
	Hash []byte `json:"hash"`
	Role Role   `json:"role"`
	// Team, if set, restricts the token's writes to that team.
	Team string `json:"team,omitempty"`
	// Created is the creation time. Expires is the expiry time, or 0 if the token never expires.
	Created   model.Millis `json:"created"`
	Expires   model.Millis `json:"expires,omitempty"`
	CreatedBy string       `json:"created_by,omitempty"`
}

const (
	secretPrefix = "tocsin_"
	idBytes      = 6
	secretBytes  = 32
)

// secretLength is the length of a secret: the prefix, the ID, an underscore, and the random part.
var secretLength = len(secretPrefix) + hex.EncodedLen(idBytes) + 1 + base64.RawURLEncoding.EncodedLen(secretBytes)

var (
	errTokenName = errors.New("the name must have 1 to 64 letters, digits, " +
		"dots, dashes, underscores or at signs, and begin with a letter or a digit")
	errTokenRecord = errors.New("malformed token record")
)

// generateToken returns a random secret and a token that holds its hash.
func generateToken(name string, role Role) (secret string, t Token) {
	random := make([]byte, idBytes+secretBytes)
	rand.Read(random) // never fails
	id := hex.EncodeToString(random[:idBytes])
	secret = secretPrefix + id + "_" + base64.RawURLEncoding.EncodeToString(random[idBytes:])
	return secret, Token{Name: name, ID: id, Hash: hashSecret(secret), Role: role}
}

func hashSecret(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

// parseSecretID returns the token ID in a secret, or false if the secret is malformed.
func parseSecretID(secret string) (string, bool) {
	rest, ok := strings.CutPrefix(secret, secretPrefix)
	id, _, hasSeparator := strings.Cut(rest, "_")
	return id, ok && hasSeparator && len(secret) == secretLength && len(id) == hex.EncodedLen(idBytes)
}

// matches reports whether secret belongs to t. It runs in constant time.
func (t *Token) matches(secret string) bool {
	return subtle.ConstantTimeCompare(t.Hash, hashSecret(secret)) == 1
}

// Expired reports whether the token has expired at now.
func (t *Token) Expired(now time.Time) bool {
	return t.Expires != 0 && now.UnixMilli() >= int64(t.Expires)
}

// TeamTokens returns the sorted names of the stored tokens that have a team and have not expired, by team.
func TeamTokens(records Records, now time.Time) map[string][]string {
	byTeam := make(map[string][]string)
	for r := range records.Records(model.RecordAPIToken) {
		if t, err := decodeToken(r); err == nil && t.Team != "" && !t.Expired(now) {
			byTeam[t.Team] = append(byTeam[t.Team], t.Name)
		}
	}
	for _, names := range byTeam {
		slices.Sort(names)
	}
	return byTeam
}

func (t *Token) encode() []byte {
	b, err := json.Marshal(t)
	if err != nil {
		panic("BUG: a token cannot be encoded: " + err.Error())
	}
	return b
}

func decodeToken(r model.Record) (Token, error) {
	var t Token
	if err := json.Unmarshal(r.Body, &t); err != nil || t.ID == "" || len(t.Hash) != sha256.Size {
		return Token{}, fmt.Errorf("token %q: %w", r.Name, errTokenRecord)
	}
	t.Name = r.Name
	return t, nil
}
