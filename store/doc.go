// Package store manages the files in a node's data directory.
//
//	raft.db     OpenRaftDB  the Raft log; synced before anything is acknowledged
//	state.db    State       the replicated state; may lag behind the log
//	local.db    Local       data that belongs to this node alone
//	alerts.wal  AlertLog    this node's alerts
//
// [State] offers typed records on top of bbolt, which no other package imports. The applied index
// and the records of a log entry reach the file atomically, so a replay after a crash starts
// exactly where the data ends. A snapshot streams a read transaction record by record, so equal
// states give equal snapshots. A restored or compacted file is built next to the live one, synced
// and renamed into place.
//
// # Corrupt files
//
// bbolt trusts its files: on a corrupt one it may panic, exhaust memory in its own check, or fault
// on a mapping beyond the end of the file. So each file's page structure is verified first, with
// ordinary reads under bbolt's lock. Then every key and value is read, and bbolt's own check runs.
// Any failure is [ErrDamaged], and [SetAside] moves such a file out of the way.
//
// Except in raft.db, the freelist is written with each commit. Otherwise bbolt would rebuild it by
// scanning the file, and on a corrupt file that scan panics on a goroutine of its own, where the
// panic cannot be recovered.
//
// The package supports I5, I11 and I14; see `tocsin help invariants`.
package store
