package enroll

import (
	"errors"
	"fmt"
	"slices"

	"tocsin/cluster/nodeauth"
)

// errUnprovenPeer means that a member has admitted this node, but has not authenticated itself.
var errUnprovenPeer = errors.New("the remote node did not prove that it has this node's secrets; is it in the right cluster?")

// credential holds the keys with which a node authenticates its messages on one connection. They come
// from a join token or from the configuration's secrets. With the zero value, the node proves
// nothing, and trusts its peer by its address or certificate.
type credential struct {
	keys []proofKey
	// needsProof is set if the peer must prove that it has one of the keys.
	needsProof bool
	// token is the ID of the join token, if the key comes from one.
	token string
	// shares holds the client's answer to each challenge.
	shares [][]byte
	// refund, if set, returns the guess that the exchange has cost.
	refund func()
}

// proofKey is a key of a credential. partial is set if it covers only some of this node's secrets.
type proofKey struct {
	key     nodeauth.ProofKey
	partial bool
}

// keyCredential returns a credential for one key, which may be nil.
func keyCredential(key *nodeauth.ProofKey) credential {
	if key == nil {
		return credential{}
	}
	return credential{keys: []proofKey{{key: *key}}, needsProof: true}
}

// peerProof is how much of a credential the peer has proved.
type peerProof int

const (
	provedNothing peerProof = iota
	// provedSome is enough for a node that was told to join the peer.
	provedSome
	// provedAll means that this node would admit the peer.
	provedAll
)

// proofOf returns how much the sender of env has proved.
func (c credential) proofOf(ec *conn, env envelope) peerProof {
	if !c.needsProof {
		return provedAll
	}
	i := slices.IndexFunc(c.keys, func(k proofKey) bool { return ec.provesKey(env, k.key) })
	if i < 0 {
		return provedNothing
	}
	// A peer that knows some secrets could spend its other challenge on guessing a further one.
	if c.refund != nil && (!c.keys[i].partial || len(c.keys) == 1) {
		c.refund()
	}
	if c.keys[i].partial {
		return provedSome
	}
	return provedAll
}

// check returns nodeauth.ErrWrongToken or errUnprovenPeer if the peer has proved less than is wanted.
func (c credential) check(got, want peerProof) error {
	switch {
	case got >= want:
		return nil
	case c.token != "":
		return fmt.Errorf("%w: the remote node does not know its secret; is it in the right cluster?", nodeauth.ErrWrongToken)
	default:
		return errUnprovenPeer
	}
}

// newCredential returns the credential for an outgoing connection. token may be nil.
func (cl *Client) newCredential(ec *conn, token *nodeauth.Token, file fileProof) (credential, error) {
	if cl.m.UsesExternalCertificates() {
		return credential{}, nil
	}
	if token != nil {
		cred := keyCredential(new(token.Key()))
		cred.token = token.ID.String()
		return cred, nil
	}
	secrets, known := cl.m.secrets()
	if len(secrets.Own) > 0 || known && file != withoutFile {
		return cl.requestChallenges(ec, secrets, file)
	}
	return credential{needsProof: !known}, nil
}

// RequiredProof returns a description of what the other initial members must present, and advice to
// show the operator if they fail to.
func (cl *Client) RequiredProof() (proof, advice string) {
	const useToken = "run `tocsin raft token create --offline --out join.token` once, " +
		"and start all nodes with --cluster.join-token-file=join.token"
	switch secrets, known := cl.m.secrets(); {
	case cl.m.opts.JoinToken != nil:
		return "the same --cluster.join-token-file", "give all nodes the same file"
	case !known:
		return "a configuration, which this node has not loaded yet", "see this node's log"
	case secrets.Needed && len(secrets.Accepted) == 0:
		return "a join token, which they need because this node cannot read the secrets of its configuration",
			"create the missing secret file on all nodes; or " + useToken
	default:
		return "the same secrets in the configuration", "give all nodes the same configuration and secret files; or " + useToken
	}
}
