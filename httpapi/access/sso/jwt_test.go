package sso

import (
	"crypto"
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"

	"tocsin/dispatcher/config"
)

func TestVerifyBearerChecksAudience(t *testing.T) {
	const issuer = "https://id.example.com"
	now := time.Now()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	p := New(&config.OIDC{Issuer: issuer, ClientID: "tocsin", Audiences: []string{"grafana"}}, nil, func() time.Time { return now })
	p.known.Store(&metadata{keys: oidc.StaticKeySet{PublicKeys: []crypto.PublicKey{key.Public()}}, fetched: now})

	for audience, wantValid := range map[string]bool{"tocsin": false, "grafana": true, "wiki": false, "": false} {
		claims := jwt.MapClaims{"iss": issuer, "aud": audience, "sub": "ci", "exp": now.Add(time.Hour).Unix()}
		signed, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.VerifyBearer(t.Context(), signed); (err == nil) != wantValid {
			t.Errorf("audience %q: VerifyBearer() = %v, want valid = %v", audience, err, wantValid)
		}
	}
}
