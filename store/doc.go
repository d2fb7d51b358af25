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
// and renamed into place once the live one is closed.
//
// # Hung disks
//
// bbolt reads through a memory mapping, and a page fault on a hung disk would stop the whole
// process. Transactions therefore wait in a system call first; see pageGuard.
//
// # Corrupt files
//
// bbolt trusts its files. Given a corrupt one, it may panic, exhaust memory in its consistency
// check, or fault on a mapping beyond the end of the file. This package therefore first verifies
// each file's page structure, using ordinary reads under a lock. It then reads every
// key and value, and runs bbolt's check. Any failure is [ErrDamaged], and [SetAside] moves such a
// file out of the way.
//
// state.db and local.db write their freelist with each commit. Otherwise bbolt would rebuild the
// freelist by scanning the file. On a corrupt file that scan panics in a separate goroutine, where
// the panic cannot be recovered.
//
// The package supports I5, I11, I14 and I15; see `tocsin help invariants`.
package store
