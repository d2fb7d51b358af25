// Package proposer submits the changes that users make to the cluster.
//
// Every API write passes through a Proposer. The Proposer checks the caller's permissions again,
// against the leader's state. If earlier writes were made without a quorum, it makes sure that they
// are applied first. It upholds I14; see `tocsin help invariants`.
package proposer
