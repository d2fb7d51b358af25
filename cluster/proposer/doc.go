// Package proposer submits the changes that users make to the cluster.
//
// Every write of the API passes through a Proposer. It checks the caller's permissions again,
// against the leader's state. It also makes sure that earlier writes that were made without a
// quorum are applied first. It upholds I14; see `tocsin help invariants`.
package proposer
