// Package partner synchronizes sent notifications, silences and acknowledgements between two
// clusters. It knows nothing about alerts or routes: the dispatcher decides which cluster sends
// what.
//
// # Exchange
//
// Every node polls one node of the partner once a second. Nothing is pushed, so a stolen token
// cannot be used to mark a notification as sent.
//
// The state is hashed into buckets. The polling node keeps a copy of the partner's buckets and
// sends their checksums with each request. The Report contains the buckets that differ. Any node
// can therefore respond, and no exchange state needs to survive a restart. A node without a quorum
// refuses to report, because its ledger lacks its latest notifications.
//
// The leader proposes the partner's changes. Until they are applied, each node presents the
// partner's notifications to the dispatcher as overlays.
//
// # Notifications
//
// A ledger entry of the partner is merged as an overlay, with Entry.OwnRev as its sequence number.
// Neither merging a partner's overlay nor a failed attempt changes that number, so nothing is
// echoed back. If the partner's entry already includes everything that this cluster sent, it
// replaces the local entry. Otherwise both clusters sent concurrently, and the alerts in which
// their entries differ are sent again. Clocks play no part in this.
//
// # Silences and acknowledgements
//
// The later of two changes to a silence wins, by the clocks of the two clusters.
//
// Each cluster copies the other's active acknowledgements. An ended acknowledgement stays in the state
// and in the report, and the earliest end replaces the other cluster's copy.
//
// The package upholds I6 and I24 (see `tocsin help invariants`).
package partner
