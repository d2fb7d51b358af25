// Package peers maintains this node's view of the other nodes: which of them are alive, whether
// this node or any other has a quorum, in which order they send notifications, and whose clock is
// right.
//
// Liveness is derived from both gossip and TCP probes. It is therefore tracked even if either UDP
// or TCP is blocked, and a killed node is noticed at once. A node that regains its quorum resumes
// sending only after it has caught up and compared clocks.
//
// The package never changes membership or proposes a command. It upholds I10 (nodes with the same view
// compute the same ranks) and, by correcting the clock, I16; see `tocsin help invariants`.
package peers
