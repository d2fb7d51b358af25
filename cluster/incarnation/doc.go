// Package incarnation distinguishes the lives of a cluster before and after a recovery.
//
// A cluster stays in one incarnation as long as each state follows from the previous one through the
// Raft log. A recovery breaks that chain, by making one node the only voter or by bootstrapping from a
// backup. It begins a new incarnation under the same cluster ID, which may lack writes that other nodes
// acknowledged, so nodes of the old incarnation must not keep running beside it.
//
// The relation between two incarnations is a pure function of both, so both sides reach the same
// result. An incarnation that descends from another is newer. If neither descends from the other,
// they are unrelated, regardless of their numbers and times: each may have data that the other
// lacks, and an operator must choose between them. An incarnation keeps only [MaxHistory] IDs. An
// older ancestor therefore counts as unrelated, which is the safe result.
package incarnation
