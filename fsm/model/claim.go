package model

// Claim is the exclusive right to send the next notification for a key (I4). BaseRev and BaseGen are the entry's
// revision and generation before the grant. Firing and Resolved are the alerts that the holder may send.
type Claim struct {
	Token     Token  `cbor:"1,keyasint,omitzero"`
	Node      NodeID `cbor:"2,keyasint,omitempty"`
	BaseRev   uint64 `cbor:"3,keyasint,omitempty"`
	BaseGen   uint64 `cbor:"4,keyasint,omitempty"`
	ConfigRev uint64 `cbor:"5,keyasint,omitempty"`
	// Rev is the entry's revision right after the grant. If the entry changes before the holder has
	// sent the notification, the holder should release the claim and evaluate the group again.
	Rev      uint64   `cbor:"6,keyasint,omitempty"`
	Firing   AlertSet `cbor:"7,keyasint,omitempty"`
	Resolved AlertSet `cbor:"8,keyasint,omitempty"`
	Reason   Reason   `cbor:"9,keyasint,omitempty"`
	// GrantedIndex is the log index of the grant. GrantedStamp is the leader's timestamp for that log entry.
	GrantedIndex uint64 `cbor:"10,keyasint,omitempty"`
	GrantedStamp Millis `cbor:"11,keyasint,omitempty"`
	// Overtaken is set on an expired claim if a notification may have been sent under a later claim.
	Overtaken bool `cbor:"12,keyasint,omitempty"`
}

// ClaimRequest asks for a claim. To be granted, BaseRev must match the entry's revision, and
// ConfigRev must match the active configuration version.
type ClaimRequest struct {
	Key       DeliveryKey `cbor:"1,keyasint"`
	Token     Token       `cbor:"2,keyasint,omitzero"`
	Node      NodeID      `cbor:"3,keyasint,omitempty"`
	BaseRev   uint64      `cbor:"4,keyasint,omitempty"`
	ConfigRev uint64      `cbor:"5,keyasint,omitempty"`
	Firing    AlertSet    `cbor:"6,keyasint,omitempty"`
	Resolved  AlertSet    `cbor:"7,keyasint,omitempty"`
	Reason    Reason      `cbor:"8,keyasint,omitempty"`
	// MinGap is the time, in milliseconds, that must have passed since the entry's last notification. For a repeat,
	// it is slightly less than the repeat interval. Other notifications have no gap. It applies only while
	// Entry.IsOpen.
	MinGap int64 `cbor:"9,keyasint,omitempty"`
}

// Denial is the reason why a claim was not granted.
type Denial uint8

// The denials. Granted means that the claim was not denied.
const (
	Granted         Denial = iota
	DeniedClaimed          // the key has a live claim
	DeniedStaleRev         // the entry has changed since BaseRev
	DeniedStaleConf        // ConfigRev is not the active version
	DeniedTooEarly         // MinGap has not passed yet
	DeniedNotMember        // the proposer is not a member
	DeniedSpent            // the token belongs to a claim that has ended
)

// String returns a short name for logs.
func (d Denial) String() string {
	switch d {
	case Granted:
		return "granted"
	case DeniedClaimed:
		return "claimed"
	case DeniedStaleRev:
		return "stale entry"
	case DeniedStaleConf:
		return "stale config"
	case DeniedTooEarly:
		return "too early"
	case DeniedNotMember:
		return "not a member"
	case DeniedSpent:
		return "token spent"
	default:
		return "unknown denial"
	}
}

// Grant is the response to a ClaimRequest.
type Grant struct {
	Denied Denial `cbor:"1,keyasint,omitempty"`
	// Rev is the entry's revision after the decision, and Index the log index of the decision.
	Rev   uint64 `cbor:"2,keyasint,omitempty"`
	Index uint64 `cbor:"3,keyasint,omitempty"`
	// RetryAfter is the remaining wait in milliseconds, if Denied is DeniedTooEarly.
	RetryAfter int64 `cbor:"4,keyasint,omitempty"`
}

// Settlement reports what the holder of a claim has sent. Firing and Resolved are the alerts that
// the notification contained. They are subsets of the claim's Firing and Resolved.
//
// A settlement whose Delivery has no Outcome is called silent: nothing was sent, but the entry's alert sets are
// updated, for example because an alert resolved while it was muted. The entry's Stamp and Data are unchanged, and
// the history records only that the group has resolved, if Delivery.Ended is set.
type Settlement struct {
	Key      DeliveryKey `cbor:"1,keyasint"`
	Token    Token       `cbor:"2,keyasint,omitzero"`
	Node     NodeID      `cbor:"3,keyasint,omitempty"`
	Firing   AlertSet    `cbor:"4,keyasint,omitempty"`
	Resolved AlertSet    `cbor:"5,keyasint,omitempty"`
	Data     Data        `cbor:"6,keyasint,omitempty"`
	Delivery Delivery    `cbor:"7,keyasint"`
}

// Release ends a claim without a confirmed delivery.
type Release struct {
	Key   DeliveryKey `cbor:"1,keyasint"`
	Token Token       `cbor:"2,keyasint,omitzero"`
	Node  NodeID      `cbor:"3,keyasint,omitempty"`
	// Failed is set if an attempt was made but the receiver did not confirm it. In that case the entry's Attempt is
	// incremented, NotBefore is stored, and Delivery is added to the history. The claim's alerts count as possibly
	// notified, as after an expiry, because the request may have arrived. If Failed is not set, nothing was sent.
	Failed bool `cbor:"4,keyasint,omitempty"`
	// Unsent is set if the attempt failed before anything was transmitted, for example because the
	// connection was refused. Such a failure causes no doubt.
	Unsent bool `cbor:"7,keyasint,omitempty"`
	// Rejected is set if the receiver responded to every request with an error.
	Rejected bool `cbor:"8,keyasint,omitempty"`
	// NotBefore is the end of the back-off on the leader's clock, or 0; see Entry.NotBefore.
	NotBefore Millis   `cbor:"5,keyasint,omitempty"`
	Delivery  Delivery `cbor:"6,keyasint"`
	// TimerStart is stored in the entry if Failed is set; see Entry.TimerStart.
	TimerStart Millis `cbor:"9,keyasint,omitempty"`
}

// Expiry is the leader's decision to end a claim that its holder has stopped renewing.
type Expiry struct {
	Key   DeliveryKey `cbor:"1,keyasint"`
	Token Token       `cbor:"2,keyasint,omitzero"`
}
