package sso

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
)

// Person is a user authenticated by the provider.
type Person struct {
	Name   string
	Groups []string
	// HasGroups is false if the provider left out the claim for the groups.
	HasGroups bool
	// GroupsErr is set if the groups are unknown because the UserInfo request failed.
	GroupsErr error
}

// ErrExpired is returned for a JWT that has expired.
var ErrExpired = errors.New("the JWT has expired")

// maxJWTBytes limits the size of a JWT.
const maxJWTBytes = 64 << 10

// algorithms are the accepted signature algorithms. All of them are asymmetric.
var algorithms = []string{
	oidc.RS256, oidc.RS384, oidc.RS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.EdDSA,
}

// IsIssuerOf reports whether bearer is a JWT that claims to come from this provider. It verifies
// nothing, and sends no request.
func (p *Provider) IsIssuerOf(bearer string) bool {
	if len(bearer) > maxJWTBytes || strings.Count(bearer, ".") != 2 {
		return false
	}
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(bearer, ".")[1])
	var claims struct {
		Issuer string `json:"iss"`
	}
	return err == nil && json.Unmarshal(payload, &claims) == nil && claims.Issuer == p.config.Issuer
}

// VerifyBearer checks the signature, issuer, audience and expiry of a JWT, and returns its owner. A
// machine's JWT usually lacks the user claim, so the subject then serves as the name. While the
// provider is down, the keys that were last fetched are used.
//
// Only the configured audiences are accepted. The client ID is not implied, because some providers
// add it to the tokens of other applications.
func (p *Provider) VerifyBearer(ctx context.Context, jwt string) (Person, error) {
	if len(p.config.Audiences) == 0 {
		return Person{}, errors.New("JWTs are not accepted as bearer tokens; use an API token, or set access.oidc.audiences")
	}
	token, err := p.verify(ctx, jwt, p.config.Audiences)
	if err != nil {
		return Person{}, err
	}
	claims, err := claimsOf(token)
	if err != nil {
		return Person{}, err
	}
	return p.personOf(claims, token.Subject)
}

// verify checks a JWT, which must be meant for one of the audiences.
func (p *Provider) verify(ctx context.Context, jwt string, audiences []string) (*oidc.IDToken, error) {
	keys := &keySet{provider: p}
	verifier := oidc.NewVerifier(p.config.Issuer, keys, &oidc.Config{SkipClientIDCheck: true, SupportedSigningAlgs: algorithms, Now: p.now})
	token, err := verifier.Verify(ctx, jwt)
	_, isExpired := errors.AsType[*oidc.TokenExpiredError](err)
	switch {
	case keys.err != nil:
		return nil, keys.err
	case isExpired:
		return nil, ErrExpired
	case err != nil:
		return nil, fmt.Errorf("the JWT is not valid: %s", summary(err.Error()))
	case !slices.ContainsFunc(token.Audience, func(a string) bool { return slices.Contains(audiences, a) }):
		return nil, fmt.Errorf("the JWT is for the audience %.100q, but Tocsin expects one of %q", strings.Join(token.Audience, " "), audiences)
	}
	return token, nil
}

// keySet implements oidc.KeySet for one verification.
type keySet struct {
	provider *Provider
	// err is the error from fetching the keys. The verifier passes on only its text.
	err error
}

func (k *keySet) VerifySignature(ctx context.Context, jwt string) ([]byte, error) {
	var m *metadata
	m, k.err = k.provider.metadata(ctx)
	if k.err != nil {
		return nil, k.err
	}
	payload, err := m.keys.VerifySignature(ctx, jwt)
	if err == nil {
		return payload, nil
	}
	if fresh, _ := k.provider.refresh(ctx); fresh != nil && fresh != m { // the provider may have a new key
		return fresh.keys.VerifySignature(ctx, jwt)
	}
	return nil, err
}

// claimsOf decodes the claims of a verified token or of a UserInfo response.
func claimsOf(source interface{ Claims(any) error }) (map[string]any, error) {
	var claims map[string]any
	if err := source.Claims(&claims); err != nil {
		return nil, fmt.Errorf("decode the provider's claims: %w", err)
	}
	return claims, nil
}

// personOf reads the name and the groups from verified claims. defaultName may be empty.
func (p *Provider) personOf(claims map[string]any, defaultName string) (Person, error) {
	name, _ := claims[p.config.UserClaim].(string)
	switch verified := claims["email_verified"]; {
	case name == "" && defaultName == "":
		return Person{}, fmt.Errorf("the provider sent no claim %q; change access.oidc.user_claim or scopes", p.config.UserClaim)
	case name == "":
		name = defaultName
	case p.config.UserClaim == "email" && (verified == false || verified == "false"):
		return Person{}, errors.New("the provider has not verified your email address; verify it, or change access.oidc.user_claim")
	}
	person := Person{Name: name}
	switch groups := claims[p.config.GroupsClaim].(type) {
	case string:
		person.Groups, person.HasGroups = []string{groups}, true
	case []any:
		person.HasGroups = true
		for _, g := range groups {
			if g, ok := g.(string); ok {
				person.Groups = append(person.Groups, g)
			}
		}
	}
	return person, nil
}
