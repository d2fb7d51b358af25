package model

// Escalation says why a notification goes to another receiver than the route's own.
type Escalation struct {
	// Fallback is set if notifications to From have failed for the duration After. Otherwise the
	// group has waited that long for an acknowledgement since From was notified.
	Fallback bool    `cbor:"1,keyasint,omitempty"`
	From     string  `cbor:"2,keyasint,omitempty"`
	After    Seconds `cbor:"3,keyasint,omitempty"`
	// Failing lists the types of From's failing integrations, such as "pagerduty". It is empty if
	// all of them fail.
	Failing []string `cbor:"4,keyasint,omitempty"`
	// EndedAckBy is the author of an earlier acknowledgement that has expired, if there is one.
	EndedAckBy string `cbor:"5,keyasint,omitempty"`
	// PartlyAcked is set if some of the notification's alerts are acknowledged.
	PartlyAcked bool `cbor:"6,keyasint,omitempty"`
	// Since is when the wait or the failure began. It is set only in the notification that opens an
	// escalation or a fallback, and not in the updates and repeats that follow.
	Since Millis `cbor:"7,keyasint,omitempty"`
}
