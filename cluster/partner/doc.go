// Package partner synchronizes sent notifications, silences and acknowledgements between two
// clusters. It knows nothing about alerts or routes: the dispatcher decides which cluster sends
// what.
//
// # Exchange
//
// Every node polls one node of the partner once a second. Nothing is pushed, so a stolen token
// cannot be used to mark a notification as sent. The state is hashed into buckets. A request
// carries the checksums of the polling node's copy of the buckets, and the Report contains the
// buckets that differ. Any node can therefore respond, and no exchange state needs to survive a
// restart. A node without a quorum does not respond, because its ledger lacks its latest
// notifications.
//
// The leader proposes the changes. Until they are applied, each node presents the partner's
// notifications to the dispatcher as overlays.
//
// # Notifications
//
// A ledger entry of the partner is merged as an overlay, numbered by Entry.OwnRev. Neither merging
// a partner's overlay nor a failed attempt changes that number, so nothing is echoed back. If the
// partner had merged everything that this cluster sent, its entry replaces the local one. Otherwise
// both sent concurrently, and the alerts in which they differ are sent again. Clocks play no part
// in this.
//
// # Silences and acknowledgements
//
// The later of two changes to a silence wins, by the clocks of the two clusters.
//
// An acknowledgement belongs to the cluster that created it. The other cluster stores two records
// for as long as the owner reports it: a copy, and a receipt that shows that the copy was made. If
// the receipt exists but the copy does not, a user has ended the copy. This is reported back, and
// the owner then ends the original.
//
// The package upholds I6 and I24 (see `tocsin help invariants`).
package partner
