// Package proposer submits the changes that users make to the cluster.
//
// Every write of the API passes through a Proposer, which rechecks the caller's permissions against
// the leader's state and orders the write after earlier ones that were made without a quorum.
// It upholds I14; see `tocsin help invariants`.
package proposer
