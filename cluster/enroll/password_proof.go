package enroll

import (
	"context"
	"sync"
	"time"

	"tocsin/cluster/pki"
)

// Failed password comparisons are limited to one per guessInterval, with a burst of maxGuesses.
const (
	guessInterval = time.Minute
	maxGuesses    = 10
)

// guessLimit rate-limits password comparisons. Each comparison consumes a guess up front, before
// the peer can learn anything from it. The guess is refunded if the passwords match. An attacker
// therefore gains nothing from parallel or abandoned connections. The zero value is ready to use,
// and safe for concurrent use.
type guessLimit struct {
	mu sync.Mutex
	// fullAt is when all guesses are available again.
	fullAt time.Time
}

// take consumes a guess if one is available, and reports whether it did.
func (g *guessLimit) take() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.isAvailableLocked() {
		return false
	}
	g.fullAt = time.Now().Add(max(0, time.Until(g.fullAt)) + guessInterval)
	return true
}

// refund undoes one successful call to take.
func (g *guessLimit) refund() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fullAt = g.fullAt.Add(-guessInterval)
}

// isAvailable reports whether take would succeed now.
func (g *guessLimit) isAvailable() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.isAvailableLocked()
}

// isAvailableLocked implements isAvailable. The caller must hold g.mu.
func (g *guessLimit) isAvailableLocked() bool {
	return time.Until(g.fullAt) <= (maxGuesses-1)*guessInterval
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
	if !cl.ca.guesses.isAvailable() {
		return cred, nil
	}
	pace := pki.NewPace(active.Passwords, ec.binding)
	req := request{Kind: kindAgree, Node: cl.self, Name: cl.name, Address: cl.ca.address(), Share: pace.Share()}
	resp, _, err := ec.roundTrip(req, credential{})
	if err != nil || len(resp.Share) == 0 {
		return cred, err
	}
	key, err := pace.Agree(pki.SideClient, resp.Share)
	// This node's next message lets the server test one password guess, even if the server never
	// responds. Count the guess now for that reason.
	if err == nil && cl.ca.guesses.take() {
		cred.key, cred.onMatch = &key, sync.OnceFunc(cl.ca.guesses.refund)
	}
	return cred, err
}

// handleKeyAgreement is the server side of the key agreement in Client.clientCredential. It
// declines if this node has stronger secrets than passwords, or if the applicant is not at an
// expected address.
func (srv *Server) handleKeyAgreement(ctx context.Context, app applicant) error {
	resp := response{Node: string(srv.self)}
	active, _ := srv.ca.proofs.get()
	if active != nil && active.Passwords != "" && len(active.Secrets) == 0 && srv.ca.guesses.isAvailable() &&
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
	if srv.ca.guesses.take() {
		if c.provesKey(app.envelope, *c.agreedKey) {
			srv.ca.guesses.refund()
			return
		}
		srv.log.Info("Passwords of joining node do not match", "address", c.RemoteAddr())
	}
	c.agreedKey, c.wrongPasswords = nil, true
}
