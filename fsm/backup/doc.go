// Package backup defines the backup file format, and computes the commands that restore a backup.
//
// # Format
//
// A backup is a gzipped tar archive, so standard tools can inspect it. It contains manifest.json,
// state.snap (a snapshot of package store), and SHA256SUMS for `sha256sum -c`. The whole archive
// may be encrypted with age, using a passphrase or public keys.
//
// [Check] verifies the length and checksum of each part, that the manifest matches the records, and
// that the archive has no trailing data. [Save] writes a temporary file, syncs it, reads it back
// and renames it, so a file with the final name is always complete. The state is read in a
// read-only transaction, so taking a backup does not block writes.
//
// The manifest contains no secrets, but the state includes the configuration, token hashes and the
// cluster key. Files therefore have mode 0600, and should be encrypted.
//
// # Restoring
//
// [PlanRestore] is a pure function from two states to ordinary commands. A restore therefore goes
// through the Raft log like any other change, and can be repeated.
//
// A restore takes the silences, the backup schedule and the configuration from the
// backup. The configuration is stored as a new version, because version numbers never decrease. API
// tokens are restored only on request, because some may have been revoked since the backup.
//
// The running cluster keeps its ID, members, key, join tokens, policies, history and audit log. If
// the backup is an earlier state of the same cluster, the cluster also keeps its own ledger, which
// is more recent. Otherwise the backup's ledger is merged in. All of its alerts are marked as in
// doubt, so that receivers are notified again of both firing and resolved alerts. A notification
// may therefore be repeated, but none is lost. [ForNewCluster] treats the ledger in the same way
// when a cluster is bootstrapped from a backup.
package backup
