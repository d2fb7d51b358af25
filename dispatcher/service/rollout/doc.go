// Package rollout makes every node of a cluster run the same version of the configuration.
//
// A version is a numbered set of the configuration files, stored in the Raft log. The newest is the active version, and
// its text of a file is "the cluster's copy" of that file. A new version comes from the API ([Submit]) or from a node's
// own files ([Manager.Reload]). Either way it takes the same steps:
//
//  1. The node that received it checks that it loads, and that every file it names exists.
//  2. Every other reachable voter runs the same check ([Vote]). One objection rejects the version.
//  3. The version is appended to the Raft log, on condition that its predecessor is still active.
//  4. Each node sees it in its state machine, and hands it to its dispatcher ([Manager.Run]).
//
// The ledger refuses claims from a node that runs another version, so a node that falls behind cannot send
// notifications based on an outdated configuration (I13; see `tocsin help invariants`).
//
// Unlike in Alertmanager, a reload does not simply load the node's files, because an old file would undo changes that
// were made on other nodes; merge.go has the rules, which also apply at a start. A node that knows no version yet runs
// its own file as version 0, so that it notifies even if the cluster never forms (I19).
package rollout
