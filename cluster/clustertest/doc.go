// Package clustertest provides an in-memory network for testing whole nodes in a testing/synctest
// bubble. Links can be partitioned, delayed and made lossy, hosts can be killed or frozen, and a
// single stream can be held back.
//
// Streams behave like TCP: no data is lost or reordered, data written during a partition arrives
// when it heals, and a killed host's connections are reset. Packets behave like UDP.
//
// The network is deterministic. Losses are drawn from a seed, and operations on many connections
// follow the order in which they were opened. It starts no goroutines and waits only on channels
// and timers, so it does not block the fake clock. All types are safe for concurrent use.
package clustertest
