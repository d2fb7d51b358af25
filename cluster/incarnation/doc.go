// Package incarnation distinguishes the lives of a cluster before and after a recovery.
//
// A cluster stays in one incarnation as long as each state follows from the previous one through
// the Raft log. A recovery breaks that chain, by making one node the only voter or by bootstrapping
// from a backup. The recovery begins a new incarnation under the same cluster ID. The new
// incarnation may lack writes that the old one acknowledged, so nodes of the old incarnation must
// not keep running beside it.
//
// The relation between two incarnations is a pure function of both, so both sides reach the same
// result. An incarnation that descends from another is newer. If neither descends from the other,
// they are unrelated, regardless of their numbers and times. Each may then have data that the other
// lacks, and an operator must choose between them. An incarnation remembers only [MaxHistory] IDs.
// An ancestor that it has forgotten counts as unrelated, which is the safe result.
package incarnation
