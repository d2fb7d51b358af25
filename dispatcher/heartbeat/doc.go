// Package heartbeat raises the alert HeartbeatLost when something that should be heard
// regularly is not: an alert that always fires, or a job that calls.
//
// It owns what was heard when, and the decision that a heartbeat is lost. It must not know
// routes, receivers, the ledger or other nodes: it reads and writes the node's alert store.
//
// # State
//
// A heartbeat has a source for each combination of the values of its "by" labels. The last beat
// of each source is a marker in the alert store (alert.Marker). Nodes exchange and save that
// store, so a beat needs no quorum, reaches all nodes from any, and survives restarts.
//
// Each node decides by itself, and all raise the same alert, so it is notified once. The alert
// names the last beat before the loss, and only another beat ends it: a process that has just
// started does not.
//
// # No false loss
//
// A node counts by its monotonic clock, from when it learned of the last beat. It does not
// count the time in which its process stood still. After a start it gives sources time to be
// heard again. While it is cut off from the majority it waits three times as long: the beats may
// go to the others, or it may be the only survivor.
//
// Invariants: I21.
package heartbeat
