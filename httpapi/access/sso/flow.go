package sso

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// Flow is the state of one sign-in between Start and Finish. It is confidential, and must be tied
// to the browser that began the sign-in.
type Flow struct {
	// State comes back from the provider with the code. The caller must compare the two.
	State       string `json:"state"`
	Nonce       string `json:"nonce"`
	Verifier    string `json:"verifier"`
	RedirectURL string `json:"redirect"`
}

// Start begins a sign-in, and returns the provider's URL for the browser. It checks that the
// provider responds, so that the browser is not sent to a dead end. Its errors wrap ErrUnavailable.
func (p *Provider) Start(ctx context.Context, redirectURL string, needsGroups bool) (string, Flow, error) {
	m, err := p.refresh(ctx)
	if err != nil {
		return "", Flow{}, err
	}
	// A provider that only issues JWTs has no such endpoint. The browser would be redirected in a loop.
	if u, err := url.Parse(m.endpoint.AuthURL); err != nil || u.Scheme != "https" && (u.Scheme != "http" || usesTLS(p.config)) {
		return "", Flow{}, fmt.Errorf("%w: its authorization_endpoint %.200q is not an HTTPS URL", ErrUnavailable, m.endpoint.AuthURL)
	}
	f := Flow{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), RedirectURL: redirectURL}
	c := p.oauth2Config(m, f)
	c.Scopes = p.scopes(m, needsGroups)
	return c.AuthCodeURL(f.State, oidc.Nonce(f.Nonce), oauth2.S256ChallengeOption(f.Verifier)), f, nil
}

// scopes returns the scopes to request. The scope "groups" is not standard, and Keycloak lists it even if
// only another client may request it.
func (p *Provider) scopes(m *metadata, needsGroups bool) []string {
	if len(p.config.Scopes) > 0 {
		return p.config.Scopes
	}
	scopes := []string{oidc.ScopeOpenID, "email", "profile"}
	if needsGroups && slices.Contains(m.scopes, "groups") {
		scopes = append(scopes, "groups")
	}
	return scopes
}

func (p *Provider) oauth2Config(m *metadata, f Flow) *oauth2.Config {
	return &oauth2.Config{ClientID: p.config.ClientID, Endpoint: m.endpoint, RedirectURL: f.RedirectURL}
}

// Finish redeems an authorization code, and returns the person who signed in. Any node can finish a
// flow that another node has started.
//
// Some providers leave claims out of the ID token. Finish asks the UserInfo endpoint if the name is
// missing, or if the groups are missing and needsGroups is set.
func (p *Provider) Finish(ctx context.Context, f Flow, code, clientSecret string, needsGroups bool) (Person, error) {
	tokens, err := p.exchange(ctx, f, code, clientSecret)
	if err != nil {
		return Person{}, err
	}
	jwt, _ := tokens.Extra("id_token").(string)
	if jwt == "" {
		return Person{}, errors.New("the provider sent no ID token; allow the scope openid for Tocsin's client")
	}
	token, err := p.verify(ctx, jwt, []string{p.config.ClientID})
	if err != nil {
		return Person{}, err
	}
	if token.Nonce != f.Nonce {
		return Person{}, errors.New("the provider's ID token belongs to another sign-in")
	}
	claims, err := claimsOf(token)
	if err != nil {
		return Person{}, err
	}
	lacksName, lacksGroups := claims[p.config.UserClaim] == nil, claims[p.config.GroupsClaim] == nil
	var groupsErr error
	if lacksName || lacksGroups && needsGroups {
		var info map[string]any
		// Without the groups, the person still gets the roles that are granted to everyone.
		info, groupsErr = p.fetchUserInfo(ctx, tokens, token.Subject)
		if groupsErr != nil && lacksName {
			return Person{}, groupsErr
		}
		if lacksName {
			claims[p.config.UserClaim] = info[p.config.UserClaim]
			if verified := info["email_verified"]; verified != nil {
				claims["email_verified"] = verified
			}
		}
		if lacksGroups {
			claims[p.config.GroupsClaim] = info[p.config.GroupsClaim]
		}
	}
	person, err := p.personOf(claims, "")
	person.GroupsErr = groupsErr
	return person, err
}

// fetchUserInfo returns the claims about subject from the UserInfo endpoint, or nil if the provider
// has no such endpoint.
func (p *Provider) fetchUserInfo(ctx context.Context, tokens *oauth2.Token, subject string) (map[string]any, error) {
	m, err := p.metadata(ctx)
	if err != nil || m.provider.UserInfoEndpoint() == "" {
		return nil, err
	}
	if !p.startWaiting() {
		return nil, errBusy
	}
	defer p.stopWaiting()
	client, err := newClient(p.config, p.dial)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	ctx, cancel := context.WithTimeout(oidc.ClientContext(ctx, client), requestTimeout)
	defer cancel()
	info, err := m.provider.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	if err != nil {
		return nil, fmt.Errorf("%w: ask its UserInfo endpoint: %s", ErrUnavailable, maskedSummary(err, p.config, tokens.AccessToken))
	}
	if info.Subject != subject {
		return nil, errors.New("the provider's UserInfo response is about another user than its ID token")
	}
	return claimsOf(info)
}

// exchange trades the code for the provider's tokens.
func (p *Provider) exchange(ctx context.Context, f Flow, code, clientSecret string) (*oauth2.Token, error) {
	m, err := p.metadata(ctx)
	if err != nil {
		return nil, err
	}
	if !p.startWaiting() {
		return nil, errBusy
	}
	defer p.stopWaiting()
	client, err := newClient(p.config, p.dial)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	ctx, cancel := context.WithTimeout(oidc.ClientContext(ctx, client), requestTimeout)
	defer cancel()
	c := p.oauth2Config(m, f)
	c.ClientSecret = clientSecret
	token, err := redeem(ctx, c, code, f.Verifier)
	// The body of an error response may quote the client secret, so only the code is passed on.
	switch refusal, isRefusal := errors.AsType[*oauth2.RetrieveError](err); {
	case isRefusal && isOutage(err):
		return nil, fmt.Errorf("%w: its token endpoint responded with status %d", ErrUnavailable, refusal.Response.StatusCode)
	case isRefusal && refusal.ErrorCode == "invalid_grant":
		return nil, errors.New("the provider's code has expired or was used already; try again")
	case isRefusal:
		reason := maskedSummary(errors.New(refusal.ErrorCode), p.config, clientSecret)
		return nil, fmt.Errorf("the provider rejected Tocsin with the error %.40q; check access.oidc.client_id and client_secret_file", reason)
	case err != nil:
		return nil, fmt.Errorf("%w: %s", ErrUnavailable, maskedSummary(err, p.config, clientSecret))
	}
	return token, nil
}

// redeem sends the client secret in a header and, if that fails, in the body, because providers differ.
// Package oauth2 would do the same, but report only the second error. That one misleads after an outage,
// because the first request may have used up the code.
func redeem(ctx context.Context, c *oauth2.Config, code, verifier string) (*oauth2.Token, error) {
	c.Endpoint.AuthStyle = oauth2.AuthStyleInHeader
	token, firstErr := c.Exchange(ctx, code, oauth2.VerifierOption(verifier))
	if firstErr == nil {
		return token, nil
	}
	c.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	token, err := c.Exchange(ctx, code, oauth2.VerifierOption(verifier))
	if err != nil && isOutage(firstErr) {
		return nil, firstErr
	}
	return token, err
}

// isOutage reports whether an error of the token endpoint is no verdict on the request.
func isOutage(err error) bool {
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	return !ok || refusal.Response.StatusCode >= http.StatusInternalServerError || refusal.Response.StatusCode == http.StatusTooManyRequests
}
