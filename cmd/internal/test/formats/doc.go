// Package formats checks today's code against the files that each release wrote.
//
// Each directory in testdata/formats is named after a release, and holds these files:
//
//	log.txt           Raft log entries: index, term, resulting state hash, and data
//	state.snap        the snapshot after the last entry
//	backup.tar.gz     a backup of that state
//	*.db.gz           raft.db with the log, state.db with the state, and local.db
//	alerts.wal        a node's saved alerts
//	node.json         a node's identity
//	state.txt         what the state contains, for people to read
//	node.txt          what local.db, alerts.wal and node.json contain
//	declarations.txt  the fields and constants that are stored or sent to other nodes
//
// 0.0.1 and 0.0.2 were never published. They hold what builds before the first release wrote, with the command
// versions 1 and 4.
//
// The files never change. The last three keep the first name of a field that is renamed later; list
// it in renamed_fields_test.go. To add the directory of a new release, run:
//
//	go test ./cmd/internal/test/formats -run TestFreeze -freeze VERSION
//
// "Formats and releases" in `tocsin help architecture` explains how to change a format. The package
// supports I5; see `tocsin help invariants`.
package formats
