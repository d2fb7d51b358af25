// Package due decides whether a notification is due, and which alerts it has.
//
// A [Situation] sorts the alerts of a group into firing, resolved and muted ones, for one integration. Its methods
// are filters, which move alerts between these sets. [NeedsUpdate] then compares the result with what the receiver
// knows (has been notified of) according to the ledger. Sending, "tocsin why" and "tocsin config plan" all use these
// rules.
//
// For example, alerts A and B fire, and the ledger says that the receiver knows A. A notification is due, because B
// is new. If a filter first moves B to the muted alerts, nothing is due until the repeat interval has passed.
//
// The package is pure: it has no clock, locks or goroutines.
package due
