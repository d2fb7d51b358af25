// Package clustertest is a network in memory, for tests of whole nodes inside a
// testing/synctest bubble: packets and streams between hosts that can be cut,
// healed, slowed down and made lossy per direction, and hosts that can be killed
// or stand still. A single stream can be late.
//
// It owns what happens to bytes on their way. It must not know what they mean, nor
// what a node is: it gives out listeners, dialers and ports for packets.
//
// All waiting is on channels and timers of the bubble, so a test's time goes on
// only when everything stands still. What is lost is drawn from the seed, and what
// is done to many connections is done in the order in which they were opened: the
// same calls at the same times do the same. Streams behave as TCP does, as far as
// nodes can tell: nothing of a stream is lost or out of order, what was written
// into a cut arrives when it heals, and a killed host's connections are reset.
//
// A Network and all that it gives out may be used by several goroutines. It has no
// goroutines of its own.
package clustertest
