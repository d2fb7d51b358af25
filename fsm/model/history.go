package model

// MaxHistoryEntries limits the delivery history, regardless of age.
const MaxHistoryEntries = 1_000_000

// HistoryQuery selects entries of the delivery history. An empty field matches everything. Group
// also matches the group's escalations and fallbacks.
type HistoryQuery struct {
	Group, Receiver, Integration string
	Node                         NodeID
	Outcome                      Outcome
	// PublicName, if set, translates each entry's integration before it is compared with Integration.
	PublicName func(receiver, identity string) string
	// NoPings omits successful pings, which would crowd out everything else. It has no effect if
	// Group or Receiver is set.
	NoPings bool
	// NoRetries omits the entries of failed retries, which may be replaced later.
	NoRetries bool
	// Complete includes the entries with OutcomeEnded.
	Complete bool
	// Since selects entries whose At is not earlier.
	Since Millis
	// Keep, if set, is called once for each entry that passes the other filters. It sees only the key.
	Keep func(DeliveryKey) bool
	// IsPolled lets ledgerview reuse the last result. Such queries may differ only in Receiver and Outcome.
	IsPolled bool
	// Before selects entries with a lower Seq. Pass the last Seq of one page to get the next. After
	// selects stored entries with a higher one.
	Before, After uint64
	// Limit is the maximum number of entries.
	Limit int
}

// IsPast reports whether neither d nor any entry before it can match. It allows for a sender whose clock is ahead.
func (q *HistoryQuery) IsPast(d *Delivery) bool {
	const hour = 3_600_000
	return d.Seq <= q.After || d.Stamp+hour < q.Since
}

// Matches reports whether d matches q, ignoring Before, After and Limit. It must read only the fields that
// store.Tx.FindDeliveries decodes.
func (q *HistoryQuery) Matches(d *Delivery) bool {
	isSentPing := d.Key.Group == PingGroup && d.Outcome == OutcomeSent
	hidesPings := q.Group == "" && q.Receiver == "" && q.NoPings
	if isSentPing && hidesPings {
		return false
	}
	if q.NoRetries && d.IsRetries() {
		return false
	}
	if d.Outcome == OutcomeEnded && !q.Complete {
		return false
	}
	receiver, group := d.Key.Receiver, d.Key.Group
	if q.Group != "" && q.Group != group {
		receiver, group = d.Key.Routed()
	}
	integration := d.Key.Integration
	if q.Integration != "" && q.PublicName != nil {
		integration = q.PublicName(d.Key.Receiver, integration)
	}
	return (q.Group == "" || q.Group == group) &&
		(q.Receiver == "" || q.Receiver == receiver) &&
		(q.Integration == "" || q.Integration == integration) &&
		(q.Node == "" || q.Node == d.Node) &&
		(q.Outcome == 0 || q.Outcome == d.Outcome) &&
		d.At >= q.Since && (q.Keep == nil || q.Keep(d.Key))
}
