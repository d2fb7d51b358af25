package alert

import "time"

// ChangeKind classifies the effect of an update on a record.
type ChangeKind uint8

// Kinds of change.
const (
	// New means that the label set was not in the store.
	New ChangeKind = iota + 1
	// Changed means that the start time changed, that an alert that had ended or was about to end is
	// firing again, or that the content of a resolved alert changed.
	Changed
	// Reworded means that the alert keeps firing, with other annotations or another generator URL.
	// This happens at every post if an annotation contains the rule's current value.
	Reworded
	// Resolved means that the alert was firing until this update.
	Resolved
	// Refreshed means that nothing changed other than the end time and the update time.
	Refreshed
)

// IsRepost reports whether the alert was merely posted again. A new text counts as a repost, because
// two Prometheus servers differ in their generator URLs, and so reword every alert at every post.
func (k ChangeKind) IsRepost() bool { return k == Refreshed || k == Reworded }

// String returns the kind's name in lower case.
func (k ChangeKind) String() string {
	switch k {
	case New:
		return "new"
	case Changed:
		return "changed"
	case Reworded:
		return "reworded"
	case Resolved:
		return "resolved"
	case Refreshed:
		return "refreshed"
	default:
		return "unknown"
	}
}

// Change describes the effect of one update. Old is nil if Kind is New.
//
// Concurrent changes of one record can be observed out of order, so base decisions on Record.Load
// rather than on the New field.
type Change struct {
	Record   *Record
	Old, New *Alert
	Kind     ChangeKind
}

// RepeatsEnd reports whether a resolved alert was merely posted again, perhaps with another text. Each Prometheus
// server does that for 15 minutes. A marker looks the same, but its text is its whole state.
func (c *Change) RepeatsEnd() bool {
	if c.Kind != Changed && c.Kind != Refreshed || c.New.IsMarker() {
		return false
	}
	hasSameTimes := c.New.StartsAt == c.Old.StartsAt && c.New.EndsAt == c.Old.EndsAt
	return hasSameTimes && c.Old.resolvedAt(c.Old.UpdatedAt)
}

// PutResult describes the effect of a batch of updates.
type PutResult struct {
	// Changes lists the changes in the order of the batch, except for refreshes.
	Changes []Change
	// Confirmed lists the alerts that a client posted to this node for the first time. The store
	// already had them, either from another node or from before a restart.
	Confirmed []*Record
	// Refreshed counts the refreshes. Limited counts the alerts that were dropped because their
	// alertname or team is at its limit. Collided counts those that were dropped because a
	// different stored label set has the same hash.
	Refreshed, Limited, Collided int
	// Dropped lists the alerts counted in Limited and Collided.
	Dropped []Drop
}

// Drop describes a valid alert that the store rejected.
type Drop struct {
	Labels Labels
	// Collided is set if another alert has the same hash. Otherwise the alert exceeded a limit.
	// Team then names the team that is at its limit, or is empty if the limit per alertname was
	// reached.
	Collided bool
	Team     string
}

// Origin identifies the source of an update.
type Origin uint8

// Origins of updates.
const (
	// Posted means that a client posted the update to this node.
	Posted Origin = iota
	// Merged means that the update came from another node, or was saved before a restart.
	Merged
	// Raised means that this node generated the update. See Store.Raise.
	Raised
)

// String returns the origin's name in lower case.
func (o Origin) String() string {
	switch o {
	case Posted:
		return "posted"
	case Merged:
		return "merged"
	case Raised:
		return "raised"
	default:
		return "unknown"
	}
}

// expiryGrace is the period before an alert's end in which extending the alert counts as Changed
// rather than Refreshed.
//
// It closes a race. A group may drop an alert the moment it ends, and an update may be classified
// just before that moment but stored just after it. If that update counted as a refresh, no group
// would add the alert again. Ordinary refreshes are not affected, because Prometheus sends them
// minutes before the end.
const expiryGrace = 15 * time.Second

func classifyChange(old, upd *Alert, now int64) ChangeKind {
	resolved := upd.resolvedAt(now)
	revived := old.EndsAt != upd.EndsAt && old.EndsAt != 0 && old.EndsAt <= now+int64(expiryGrace)
	switch {
	case resolved && !old.resolvedAt(now):
		return Resolved
	case !resolved && revived:
		return Changed
	case sameContent(old, upd):
		return Refreshed
	case resolved || old.resolvedAt(now) || old.StartsAt != upd.StartsAt:
		return Changed
	default:
		return Reworded
	}
}
