package model

import "tocsin/fsm/wire"

// Ack is an acknowledgement: a user is working on some firing alerts, so their notifications are
// not repeated. Unlike a silence, it does not suppress notifications about new or resolved alerts.
// It stays in the state after its end, as a record of who worked on the alerts.
type Ack struct {
	// ID identifies the acknowledgement, and is the Name of the Record that stores it.
	ID string `cbor:"1,keyasint,omitempty"`
	// By is the user who is working on the alerts.
	By      string `cbor:"2,keyasint,omitempty"`
	Comment string `cbor:"3,keyasint,omitempty"`
	// At is the creation time. Until is the time at which the acknowledgement expires, even if the
	// alerts are still firing.
	At    Millis `cbor:"4,keyasint,omitempty"`
	Until Millis `cbor:"5,keyasint,omitempty"`
	// Alerts holds the acknowledged alerts, at most MaxAckAlerts of them.
	Alerts AlertSet `cbor:"6,keyasint,omitempty"`
	// Newest is the latest start time among Alerts. If one of the alerts has a later start time, it
	// has resolved and fired again, and the acknowledgement no longer covers it.
	Newest Millis `cbor:"7,keyasint,omitempty"`
	// Teams names the teams that own Alerts, if the author's role was restricted to teams.
	Teams TeamSet `cbor:"8,keyasint,omitempty"`
	// EndedBy is the Actor.Name of the user who ended the acknowledgement early, in which case Until
	// is the time of that. It is empty otherwise.
	EndedBy string `cbor:"9,keyasint,omitempty"`
	// Groups holds the IDs of at most MaxAckGroups groups that contained Alerts at the time.
	Groups []string `cbor:"10,keyasint,omitempty"`
	// resolved is not stored: package ack derives it from other records.
	resolved map[AlertHash]Millis
}

// SetResolved sets the results of ResolvedAt.
func (a *Ack) SetResolved(ends map[AlertHash]Millis) { a.resolved = ends }

// ResolvedAt returns the time at which the end of one of its alerts has ended a for that alert, if it has.
func (a *Ack) ResolvedAt(h AlertHash) (at Millis, ok bool) {
	at, ok = a.resolved[h]
	return at, ok
}

// IsActive reports whether a is in effect at the given time. An acknowledgement that a user has
// ended is never in effect, even on a node whose clock is behind.
func (a *Ack) IsActive(now Millis) bool { return a.EndedBy == "" && now < a.Until }

// Limits that keep an acknowledgement within MaxRecordBytes.
const (
	MaxAckAlerts = 7000
	// MaxAckText limits the combined size of By and Comment, in bytes.
	MaxAckText = 4000
	// MaxAckGroups limits Ack.Groups.
	MaxAckGroups = 100
)

// Record encodes a as a record.
func (a *Ack) Record() Record { return Record{Kind: RecordAck, Name: a.ID, Body: wire.Encode(a)} }

// AckOf decodes a record of kind RecordAck.
func AckOf(r Record) (*Ack, error) {
	a := &Ack{}
	return a, wire.Decode(r.Body, a)
}
