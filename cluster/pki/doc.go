// Package pki decides which nodes trust each other. It implements the cluster's CA, node
// certificates, join tokens and key rotation. It does no I/O of its own, and knows nothing about
// Raft, gossip or the enrollment protocol.
//
// # Certificates
//
// A node's certificate is signed directly by a CA of the cluster, and names the node with one URI,
// tocsin://<cluster>/<node>. It contains no host names or addresses, so a node can move.
//
// Until it enrolls, a node uses a provisional self-signed certificate. Afterwards it trusts all
// CAs in the replicated state (see Trust.Follow). That state includes the CA's private key, so
// every member renews its own certificate, even after a year offline or as the last node left.
//
// Certificates are verified after the TLS handshake (see Trust.Verify), because a TLS alert cannot
// explain a refusal. With operator-provided certificates (--cluster.tls-config), the handshake
// verifies them and nodes do not enroll.
//
// # Joining
//
// A joining node and the cluster prove to each other that they know a secret, without revealing it
// (see TokenKey.Proof). The secret is a join Token, a set of secrets that both configurations
// contain (SharedKeys), or a password (Pace).
package pki
