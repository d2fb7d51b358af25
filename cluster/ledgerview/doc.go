// Package ledgerview reports which notifications have been sent, as far as this node knows.
//
// The replicated ledger lacks three kinds of notifications: those sent without a quorum, those sent
// by a partner cluster, and those in Alertmanager data that is still being imported. This package
// adds them, and the attempts that have failed on this node without a quorum.
package ledgerview
