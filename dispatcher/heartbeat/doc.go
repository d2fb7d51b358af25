// Package heartbeat raises the alert HeartbeatLost when a regular signal stops. The signal is either
// an alert that always fires, or a call from a job. The package only reads and writes the node's
// alert store, and knows nothing of routes, the ledger or other nodes.
//
// # State
//
// A heartbeat has one source for each combination of values of its "by" labels. The last beat of
// each source is a marker in the alert store (alert.NewMarker). Nodes exchange and save that store,
// so a beat needs no quorum, reaches all nodes, and survives restarts.
//
// Each node decides on its own, and all raise the same alert, so it is notified once. The alert
// names the last beat before the loss. Only a newer beat resolves it; a restart does not.
//
// # Avoiding false alarms
//
// A node measures silence on its monotonic clock, from when it learned of the last beat, and excludes
// the time in which its process was suspended. After a start, or a suspension during which a source
// became overdue, the source gets a grace period.
//
// A node that is partitioned from the majority waits three times as long: the beats may be going to
// its peers, or it may be the only survivor.
//
// The package upholds I21; see "tocsin help invariants".
package heartbeat
