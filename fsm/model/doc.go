// Package model defines the types that the state machine, the dispatcher, the cluster and the HTTP
// API share.
//
// The cbor tags define how each type is stored in the Raft log and on disk; see package wire before
// changing one. The package does no I/O and uses neither a clock nor randomness. Callers pass in
// the time as [Millis], so that a value means the same on every node (I5; see `tocsin help
// invariants`).
//
// Values read from the replicated state are shared between goroutines and must not be modified.
package model
