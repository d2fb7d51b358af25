package model

import "tocsin/fsm/wire"

// Ack is an acknowledgement, "I'm on it": somebody works on alerts that fire, so they are
// not repeated. It is no silence: new alerts notify, and so does the end of these.
type Ack struct {
	// ID is the name of its record.
	ID string
	// By is who works on them, Comment what others should know.
	By, Comment string
	// At is when it was made. At Until it expires, if its alerts still fire then.
	At, Until Millis
	// Alerts are those that fired at At: at most MaxAckAlerts.
	Alerts AlertSet
	// Newest is the latest start among them. An alert that starts later has ended and fires
	// again: nobody has acknowledged that.
	Newest Millis
	// Team is that of the token that wrote it; empty if it had none.
	Team string
}

// Bounds of an acknowledgement, so that it fits into a record.
const (
	MaxAckAlerts = 7000
	// MaxAckText bounds By and Comment together, in bytes.
	MaxAckText = 4000
)

// Record is the record of the acknowledgement.
func (a *Ack) Record() Record { return Record{Kind: RecordAck, Name: a.ID, Body: wire.Encode(a)} }

// AckOf reads a record of the kind RecordAck.
func AckOf(r Record) (*Ack, error) {
	a := &Ack{}
	return a, wire.Decode(r.Body, a)
}
