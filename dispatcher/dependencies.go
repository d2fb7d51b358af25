package dispatcher

import (
	"context"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Ledger is the replicated record of what each receiver knows, and of which node is about to send.
// It must be safe for concurrent use. Entry and Watch read this node's applied state and do not
// block. The other methods wait for the cluster until their context is canceled.
type Ledger interface {
	// Entry returns the entry for key. The value is shared and must not be modified.
	Entry(key model.DeliveryKey) (*model.Entry, bool)
	// Claim requests the right to send. It returns after the result is visible through Entry.
	// Repeating a request with the same token is safe.
	Claim(ctx context.Context, req model.ClaimRequest) (model.Grant, error)
	// Renew restarts the lease of a live claim.
	Renew(ctx context.Context, key model.DeliveryKey, token model.Token) error
	// Settle records what was sent, and ends the claim. It is idempotent.
	Settle(ctx context.Context, s model.Settlement) error
	// Release ends a claim without a settlement. It is idempotent.
	Release(ctx context.Context, r model.Release) error
	// Watch calls changed with the keys of changed entries, after the changes are visible through
	// Entry, until cancel is called. changed does not block.
	Watch(changed func([]model.DeliveryKey)) (cancel func())
}

// Peers is this node's view of the other nodes.
type Peers interface {
	// Rank returns this node's rank, from 0, among the reachable nodes that may send for key, and
	// the number of those nodes.
	Rank(key model.DeliveryKey) (rank, nodes int)
	// FallbackRank returns this node's rank for sending without a claim. It does not change when
	// the quorum flaps.
	FallbackRank(key model.DeliveryKey) int
	// Quorum returns the current state of the quorum.
	Quorum() model.Quorum
}

// Overlay stores the records of notifications sent without a quorum, until they are merged into the
// ledger.
type Overlay interface {
	// Keep writes o to disk and syncs it. It waits for at most one second, because a hung disk must
	// not delay a notification.
	Keep(o model.Overlay) error
	// Announce sends o to the peers, and replaces the overlay that Keep wrote before the send. It
	// does not block.
	Announce(o model.Overlay)
	// Withdraw removes an overlay that Keep wrote for a message that was never sent. It does not
	// block.
	Withdraw(o model.Overlay)
	// Overlays returns the unmerged overlays for key: the newest one from each node, sorted by
	// origin.
	Overlays(key model.DeliveryKey) []model.Overlay
}

// Outbox keeps a record on disk of each send under a claim, so that the record survives a restart.
// PutSend and DropSend do not wait for the disk.
type Outbox interface {
	// PutSend writes s, and replaces an earlier record with the same token.
	PutSend(s model.Send)
	// DropSend deletes the record of a token, if there is one.
	DropSend(t model.Token)
	// Sends returns the stored records. It is called before the first PutSend.
	Sends() ([]model.Send, error)
}

// Acks looks up acknowledgements.
type Acks interface {
	// Until returns the time at which the alert's acknowledgement ends, or the zero time if the
	// alert is not acknowledged at the given time.
	Until(a *alert.Alert, now time.Time) time.Time
	// Last returns the author and the end of the alert's acknowledgement that ends last, even if it
	// has ended. The end is zero if there is none.
	Last(a *alert.Alert) (by string, end time.Time)
}

type noAcks struct{}

func (noAcks) Until(*alert.Alert, time.Time) (none time.Time) { return none }

func (noAcks) Last(*alert.Alert) (by string, end time.Time) { return by, end }

// Overrides looks up the overrides of rotations. It must be safe for concurrent use.
type Overrides interface {
	// Of returns the overrides of a rotation, including those that have ended. It does not block. The
	// result is shared and must not be modified.
	Of(rotation string) []*model.Override
}

type noOverrides struct{}

func (noOverrides) Of(string) []*model.Override { return nil }

// Silences looks up the silences that mute an alert.
type Silences interface {
	// Mutes returns the sorted IDs of the silences that match the alert and are active at the given
	// time, or nil.
	Mutes(a *alert.Alert, now time.Time) []string
	// Ended reports whether a silence that muted the alert ended after one time, and no later than
	// another.
	Ended(a *alert.Alert, after, until time.Time) bool
	// EndsAt returns the end of the silence with this ID, or the zero time if there is no such
	// silence.
	EndsAt(id string) time.Time
	// Changed returns the IDs of the silences that changed since the previous call. If the second
	// result is true, any silence may have changed or been deleted.
	Changed() (ids []string, all bool)
}
