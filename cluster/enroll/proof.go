package enroll

import (
	"errors"
	"fmt"

	"tocsin/cluster/pki"
)

// errUnprovenPeer says that a peer has not proven this node's configuration, so this node does not
// join it.
var errUnprovenPeer = errors.New("the node there has not shown that it has this node's configuration; is it of the right cluster?")

// Proof holds the secrets by which nodes prove a configuration. Shared and immutable. It
// decides which nodes may join without a token:
//
//	secrets            may join
//	two or more        who knows more than half of them
//	one                who knows it, and is at a known address
//	only passwords     who knows them all, and is at a known address
//	nothing            who is at a known address
type Proof struct {
	// Secrets are the values that nobody can guess. Sorted, each once, pki.MaxShared
	// at most.
	Secrets []string
	// Passwords are what people have chosen, as one text; "" if there are none. They can
	// be guessed, so the two sides compare them with pki.Pace.
	Passwords string
	// Guarded reports whether the configuration has anything that is worth
	// stealing, also where none of it is among Secrets.
	Guarded bool
}

// proofSource are Options.Proofs.
type proofSource func() (active, file *Proof)

// get returns the proofs of the active configuration and of this node's own file. Until the cluster
// has a version, the file is the active one. Both are nil before anything is loaded.
func (p proofSource) get() (active, file *Proof) {
	if p == nil {
		return &Proof{}, nil
	}
	active, file = p()
	if active == nil {
		active = file
	}
	return active, file
}

// isEmpty reports whether there is nothing to prove, so that peers are trusted by their address.
func (p proofSource) isEmpty() bool {
	active, _ := p.get()
	return active != nil && len(active.Secrets) == 0 && !active.Guarded
}

// credential is what a node shows on a connection: that it knows a join token or, without
// one, the secrets of its configuration.
type credential struct {
	token  *pki.Token
	key    *pki.TokenKey
	shared pki.SharedKeys
	// passwords: both sides must prove the same passwords; key is nil if the exchange did not happen.
	passwords bool
	// onMatch, if set, is called when the other side proves key. It gives the guess back.
	onMatch func()
}

// credential returns what this node proves: the token, else its secrets. Passwords need their own exchange:
// see CA.prove.
func (p proofSource) credential(token *pki.Token) credential {
	if token != nil {
		key := token.Key()
		return credential{token: token, key: &key}
	}
	if active, _ := p.get(); active != nil {
		return credential{shared: pki.NewSharedKeys(active.Secrets)}
	}
	return credential{}
}

// require returns an error if the other side owes a proof and has not given it. Errors:
// pki.ErrWrongToken, errNotKnownHere.
func (p credential) require(known bool) error {
	switch {
	case known:
		return nil
	case p.passwords:
		return errUnprovenPeer
	case p.key != nil:
		return fmt.Errorf("%w: the node there does not know its secret; is it of the right cluster?", pki.ErrWrongToken)
	case len(p.shared) > 0:
		return errUnprovenPeer
	default:
		return nil // the address is the only proof
	}
}

// RequiredProof describes what other founders must prove, and what to do if they do not.
func (cl *Client) RequiredProof() (what, next string) {
	const copyFile = "give all nodes the same --config.file"
	active, _ := cl.ca.proofs.get()
	switch {
	case cl.token != nil:
		return "the same --cluster.join-token-file", "give all nodes the same file"
	case active == nil:
		return "a configuration, which this node has not loaded yet", "see this node's log"
	case len(active.Secrets) == 0 && active.Passwords != "":
		return "the same passwords in --config.file", copyFile
	case len(active.Secrets) == 0:
		return "a join token, which they need because the configuration has no secret to know a node by",
			"run `tocsin raft admit` on this node with the address of each"
	default:
		return "most of the secrets in this node's --config.file", copyFile
	}
}
