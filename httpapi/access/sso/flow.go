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
func (p *Provider) Start(ctx context.Context, redirectURL string) (string, Flow, error) {
	m, err := p.refresh(ctx)
	if err != nil {
		return "", Flow{}, err
	}
	// A provider that only issues JWTs has no such endpoint. The browser would be redirected in a loop.
	if u, err := url.Parse(m.endpoint.AuthURL); err != nil || u.Scheme != "https" && (u.Scheme != "http" || usesTLS(p.config)) {
		return "", Flow{}, fmt.Errorf("%w: its authorization_endpoint %.200q is not an HTTPS URL", ErrUnavailable, m.endpoint.AuthURL)
	}
	f := Flow{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), RedirectURL: redirectURL}
	return p.oauth2Config(m, f).AuthCodeURL(f.State, oidc.Nonce(f.Nonce), oauth2.S256ChallengeOption(f.Verifier)), f, nil
}

func (p *Provider) oauth2Config(m *metadata, f Flow) *oauth2.Config {
	scopes := p.config.Scopes
	if len(scopes) == 0 {
		scopes = []string{oidc.ScopeOpenID, "email", "profile"}
		if slices.Contains(m.scopes, "groups") { // the scope is not standard, and some providers reject it
			scopes = append(scopes, "groups")
		}
	}
	return &oauth2.Config{ClientID: p.config.ClientID, Endpoint: m.endpoint, RedirectURL: f.RedirectURL, Scopes: scopes}
}

// Finish redeems an authorization code, and returns the person who signed in. Any node can finish a
// flow that another node has started.
func (p *Provider) Finish(ctx context.Context, f Flow, code, clientSecret string) (Person, error) {
	jwt, err := p.exchange(ctx, f, code, clientSecret)
	if err != nil {
		return Person{}, err
	}
	token, err := p.verify(ctx, jwt, []string{p.config.ClientID})
	if err != nil {
		return Person{}, err
	}
	if token.Nonce != f.Nonce {
		return Person{}, errors.New("the provider's ID token belongs to another sign-in")
	}
	return p.personOf(token, "")
}

// exchange trades the code for an ID token.
func (p *Provider) exchange(ctx context.Context, f Flow, code, clientSecret string) (string, error) {
	m, err := p.metadata(ctx)
	if err != nil {
		return "", err
	}
	if !p.startWaiting() {
		return "", errBusy
	}
	defer p.stopWaiting()
	client, err := newClient(p.config, p.dial)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	ctx, cancel := context.WithTimeout(oidc.ClientContext(ctx, client), requestTimeout)
	defer cancel()
	c := p.oauth2Config(m, f)
	c.ClientSecret = clientSecret
	token, err := c.Exchange(ctx, code, oauth2.VerifierOption(f.Verifier))
	// The body of an error response may quote the client secret, so only the code is passed on.
	switch refusal, isRefusal := errors.AsType[*oauth2.RetrieveError](err); {
	case isRefusal && refusal.Response.StatusCode >= http.StatusInternalServerError:
		return "", fmt.Errorf("%w: its token endpoint responded with status %d", ErrUnavailable, refusal.Response.StatusCode)
	case isRefusal && refusal.ErrorCode == "invalid_grant":
		return "", errors.New("the provider's code has expired or was used already; try again")
	case isRefusal:
		return "", fmt.Errorf("the provider rejected Tocsin with the error %.40q; check access.oidc.client_id and client_secret_file", refusal.ErrorCode)
	case err != nil:
		return "", fmt.Errorf("%w: %s", ErrUnavailable, summary(err))
	}
	jwt, _ := token.Extra("id_token").(string)
	if jwt == "" {
		return "", errors.New("the provider sent no ID token; allow the scope openid for Tocsin's client")
	}
	return jwt, nil
}
