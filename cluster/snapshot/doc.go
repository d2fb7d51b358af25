// Package snapshot saves and restores backups of a running cluster, on request or on a schedule.
//
// Package backup defines the file format and works out which commands a restore needs. A restore
// never rewinds the Raft log: it proposes the differences as ordinary commands, so the cluster keeps
// running throughout. Package recovery restores a backup into a stopped node instead.
package snapshot
