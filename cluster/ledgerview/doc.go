// Package ledgerview reads which notifications have been sent, as far as this node knows.
//
// The replicated ledger lacks notifications that were sent without a quorum, by a partner cluster,
// or by an Alertmanager whose data is still being imported. This package adds them.
package ledgerview
