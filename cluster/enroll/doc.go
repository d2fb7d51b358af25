// Package enroll issues the certificates with which nodes authenticate each other.
//
// A node without a certificate uses a [Client] to request one from a member's [Server]. The node
// must present a join token, or prove that it has the cluster's configuration (see [Proof]). The
// node that bootstraps a cluster creates the CA and issues the certificates of the other initial
// members.
//
// [CA] manages the CA keys, gossip keys, join tokens and join policy, which are all records in the
// replicated state. Every member has the CA's key and can sign certificates. If only the leader
// signed, a cluster without a quorum could never renew expired certificates.
//
// Package members adds an enrolled node to Raft. Packages transport and pki verify connections.
package enroll
