package enroll

import (
	"context"
	"maps"
	"net"
	"sync"
	"time"

	"tocsin/cluster/pki"
)

// Failed password comparisons with one host are limited to one per guessInterval, with a burst of
// maxGuesses. Hosts beyond the first maxGuessingHosts share one limit.
const (
	guessInterval    = time.Minute
	maxGuesses       = 10
	maxGuessingHosts = 16
)

// guessLimit rate-limits password comparisons for each remote host, so that a node with a wrong
// password cannot lock out the others. Each comparison consumes a guess up front, before the peer
// can learn anything from it. The guess is refunded if the passwords match. An attacker therefore
// gains nothing from parallel or abandoned connections. The zero value is ready to use, and safe
// for concurrent use.
type guessLimit struct {
	mu sync.Mutex
	// fullAt is when all guesses of a host are available again. The key "" is the shared limit.
	fullAt map[string]time.Time
}

// take consumes a guess of the host at remote, if one is available. Call refund at most once, if the
// passwords match.
func (g *guessLimit) take(remote net.Addr) (refund func(), ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	key, ok := g.find(remote)
	if !ok {
		return nil, false
	}
	if g.fullAt == nil {
		g.fullAt = make(map[string]time.Time)
	}
	g.fullAt[key] = time.Now().Add(max(0, time.Until(g.fullAt[key])) + guessInterval)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.fullAt[key] = g.fullAt[key].Add(-guessInterval)
	}, true
}

// isAvailable reports whether take would succeed now.
func (g *guessLimit) isAvailable(remote net.Addr) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, ok := g.find(remote)
	return ok
}

// find returns the key of the limit for remote, and whether it has a guess left. The caller must
// hold g.mu.
func (g *guessLimit) find(remote net.Addr) (key string, available bool) {
	maps.DeleteFunc(g.fullAt, func(_ string, at time.Time) bool { return !at.After(time.Now()) })
	key, _, _ = net.SplitHostPort(remote.String())
	if _, known := g.fullAt[key]; !known && len(g.fullAt) >= maxGuessingHosts {
		key = ""
	}
	return key, time.Until(g.fullAt[key]) <= (maxGuesses-1)*guessInterval
}

// If a configuration has only passwords, two nodes compare them with pki.Pace, which allows no offline
// guessing. A participant gets one guess per connection, so attempts are rate-limited and allowed only
// from known addresses.

// clientCredential returns the credential for authenticating an outgoing connection. If the
// configuration's only secrets are passwords, the credential holds a key that both sides derive
// from the passwords. That key is nil if the server declines the key agreement, or after too many
// failed attempts.
func (cl *Client) clientCredential(ec *conn, token *pki.Token) (credential, error) {
	cred := cl.ca.proofs.credential(token)
	active, _ := cl.ca.proofs.get()
	if cred.key != nil || len(cred.shared) > 0 || active == nil || active.Passwords == "" {
		return cred, nil
	}
	cred.usePasswords = true
	if !cl.ca.guesses.isAvailable(ec.RemoteAddr()) {
		return cred, nil
	}
	pace := pki.NewPace(active.Passwords, ec.binding)
	req := request{Kind: kindAgree, Node: cl.self, Name: cl.name, Address: cl.ca.address(), Share: pace.Share()}
	resp, _, err := ec.roundTrip(req, credential{})
	if err != nil || len(resp.Share) == 0 {
		return cred, err
	}
	key, err := pace.Agree(pki.SideClient, resp.Share)
	if err != nil {
		return cred, err
	}
	// This node's next message lets the server test one password guess, even if the server never
	// responds. Count the guess now for that reason.
	if refund, ok := cl.ca.guesses.take(ec.RemoteAddr()); ok {
		cred.key, cred.onMatch = &key, sync.OnceFunc(refund)
	}
	return cred, nil
}

// handleKeyAgreement is the server side of the key agreement in Client.clientCredential. It
// declines if this node has stronger secrets than passwords, or if the applicant is not at an
// expected address.
func (srv *Server) handleKeyAgreement(ctx context.Context, app applicant) error {
	resp := response{Node: string(srv.self)}
	active, _ := srv.ca.proofs.get()
	if active != nil && active.Passwords != "" && len(active.Secrets) == 0 && srv.ca.guesses.isAvailable(app.conn.RemoteAddr()) &&
		(!srv.ca.JoinPolicy().OpenUntil.IsZero() || srv.isExpected(ctx, app)) {
		pace := pki.NewPace(active.Passwords, app.conn.binding)
		key, err := pace.Agree(pki.SideServer, app.request.Share)
		if err != nil {
			return err
		}
		app.conn.agreedKey, resp.Share = &key, pace.Share()
	}
	return app.conn.send(resp, credential{})
}

// checkPasswords verifies the proof that follows the key agreement. If the proof is wrong, it
// discards the key, so that no response reveals anything about the guess.
func (srv *Server) checkPasswords(app applicant) {
	c := app.conn
	if c.agreedKey == nil {
		return
	}
	if refund, ok := srv.ca.guesses.take(c.RemoteAddr()); ok {
		if c.provesKey(app.envelope, *c.agreedKey) {
			refund()
			return
		}
		srv.log.Info("Passwords of joining node do not match", "address", c.RemoteAddr())
	}
	c.agreedKey, c.wrongPasswords = nil, true
}
