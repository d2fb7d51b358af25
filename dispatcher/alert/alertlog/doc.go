// Package alertlog saves a node's alerts to a file and loads them after a restart.
//
// Saving is asynchronous, so a hung or full disk never delays ingestion or notifications (I15; see
// `tocsin help invariants`). This package decides what to write and when; [store.AlertLog] frames
// and checksums the records.
//
// Groups and their timers are not saved. They do not need to be, because the ledger records what
// was sent and when. After a restart, a group takes the times of its flushes from there.
package alertlog
