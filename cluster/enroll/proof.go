package enroll

import (
	"errors"
	"fmt"

	"tocsin/cluster/pki"
)

// errUnprovenPeer means that a peer did not prove that it has the same configuration as this node,
// so this node will not join the peer's cluster.
var errUnprovenPeer = errors.New("the remote node did not prove that it has this node's configuration; is it in the right cluster?")

// Proof holds the secrets with which nodes prove that they have the same configuration. It is
// shared and immutable. The secrets determine which nodes may join without a token:
//
//	configuration has    a joining node must
//	two or more secrets  know more than half of them
//	one secret           know it, and be at a known address
//	only passwords       know them all, and be at a known address
//	nothing              be at a known address
type Proof struct {
	// Secrets are values that cannot be guessed: sorted, unique, and at most pki.MaxShared.
	Secrets []string
	// Passwords holds all human-chosen passwords as one string, or is empty. They can be guessed,
	// so nodes compare them with pki.Pace.
	Passwords string
	// Sensitive is set if the configuration contains any credential, even one that is too weak for
	// Secrets.
	Sensitive bool
}

// proofSource is the type of Options.Proofs.
type proofSource func() (active, file *Proof)

// get returns the proofs of the active configuration and of this node's configuration file. Until
// the cluster has a configuration, the file counts as the active configuration. Both results are
// nil before any configuration is loaded.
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

// isEmpty reports whether the configuration is loaded and has no credentials. Peers are then
// trusted by their address.
func (p proofSource) isEmpty() bool {
	active, _ := p.get()
	return active != nil && len(active.Secrets) == 0 && !active.Sensitive
}

// credential holds the secrets that a node uses to authenticate itself on a connection. They come
// from a join token or, if there is no token, from the node's configuration.
type credential struct {
	token  *pki.Token
	key    *pki.TokenKey
	shared pki.SharedKeys
	// usePasswords is set if both sides must prove that they know the same passwords. In that case
	// key comes from the key agreement, and is nil if no agreement took place.
	usePasswords bool
	// onMatch, if set, is called when the peer proves that it knows key, so that the attempt does
	// not count against the limit on password guesses.
	onMatch func()
}

// credential returns a credential for token or, if token is nil, for the configuration's secrets.
// Passwords need their own exchange; see Client.clientCredential.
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

// checkPeer decides whether to trust the peer, given whether it has proved that it knows the
// credential. If the proof is required and missing, checkPeer returns pki.ErrWrongToken or
// errUnprovenPeer.
func (c credential) checkPeer(proven bool) error {
	switch {
	case proven:
		return nil
	case c.usePasswords:
		return errUnprovenPeer
	case c.key != nil:
		return fmt.Errorf("%w: the remote node does not know its secret; is it in the right cluster?", pki.ErrWrongToken)
	case len(c.shared) > 0:
		return errUnprovenPeer
	default:
		return nil // there are no secrets, so the peer is trusted by its address
	}
}

// RequiredProof returns a description of what the other initial members must present, and advice to
// show the operator if they fail to.
func (cl *Client) RequiredProof() (proof, advice string) {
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
		return "a join token, which they need because the configuration has no secret that identifies a node",
			"run `tocsin raft admit` on this node with the address of each peer"
	default:
		return "most of the secrets in this node's --config.file", copyFile
	}
}
