// Package nodeauth authenticates nodes to each other. It implements the cluster key, join tokens and
// the proofs with which a node joins. It knows nothing about Raft, gossip or the enrollment protocol.
//
// # The cluster key
//
// All members share one random [Key]. They derive the gossip key and a TLS key pair from it, and
// accept any peer that presents that key pair. A CA would add nothing: every member needs to be able
// to admit nodes, so every member would hold the CA's key. A [Ring] replaces the key without downtime.
//
// Peers are verified after the TLS handshake (see [Trust.Verify]), because a TLS alert cannot explain
// a refusal. With the operator's own certificates (--cluster.tls-config), the handshake verifies them,
// and the cluster key encrypts only gossip.
//
// # Joining
//
// A joining node and a member prove to each other that they know a secret, without revealing it (see
// [ProofKey.Proof]). The secret is a join [Token], or the secrets of the configuration ([Pace]).
package nodeauth
