// Package incarnation distinguishes the lives of a cluster before and after a recovery.
//
// A cluster stays in one incarnation as long as each state follows from the previous one through the
// Raft log. A recovery breaks that chain, by making one node the only voter or by bootstrapping from a
// backup. It begins a new incarnation under the same cluster ID, which may lack writes that other nodes
// acknowledged, so nodes of the old incarnation must not keep running beside it.
//
// The relation between two incarnations is a pure function of both, so both sides reach the same
// result. An incarnation that descends from another is newer. If neither descends from the other, they
// are unrelated whatever their numbers and times: each may have data that the other lacks, and an
// operator must choose. An incarnation keeps only [MaxHistory] IDs. It is unrelated to an ancestor that
// it has forgotten, which is the safe answer.
package incarnation
