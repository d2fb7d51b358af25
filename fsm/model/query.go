package model

import "strings"

// HistoryQuery picks rows of the delivery history. An empty field picks all. A Group also
// picks what was sent of it to further receivers.
type HistoryQuery struct {
	Group, Receiver, Integration string
	Node                         NodeID
	Outcome                      Outcome
	// NoPings leaves out pings that arrived, unless a group or a receiver is asked for: in a list
	// for people they would hide all else.
	NoPings bool
	// Before picks rows with a smaller Seq: that of the last row of the page
	// before.
	Before uint64
	// Limit bounds the rows.
	Limit int
}

// Picks reports whether a row is wanted, whatever its Seq.
func (q *HistoryQuery) Picks(d *Delivery) bool {
	if d.Key.Group == PingGroup && d.Outcome == OutcomeSent && q.Group == "" && q.Receiver == "" && q.NoPings {
		return false
	}
	receiver, group := d.Key.Receiver, d.Key.Group
	if q.Group != "" && q.Group != group {
		receiver, group = d.Key.Routed()
	}
	return (q.Group == "" || q.Group == group) &&
		(q.Receiver == "" || q.Receiver == receiver) &&
		(q.Integration == "" || q.Integration == d.Key.Integration) &&
		(q.Node == "" || q.Node == d.Node) &&
		(q.Outcome == 0 || q.Outcome == d.Outcome)
}

// AuditQuery picks rows of the audit. An empty field picks all.
type AuditQuery struct {
	// Who is an actor's name, with or without what is before its colon.
	Who string
	// Action is an action or the noun before its dot.
	Action string
	// Target is what it was done to.
	Target string
	// Since picks rows stamped at or after it, Until rows stamped before it.
	Since, Until Millis
	// Before picks rows with a smaller Seq: that of the last row of the page
	// before.
	Before uint64
	// Limit bounds the rows.
	Limit int
}

// Picks reports whether a row is wanted, whatever its Seq.
func (q *AuditQuery) Picks(a *AuditRow) bool {
	_, name, _ := strings.Cut(a.Who.Name, ":")
	noun, _, _ := strings.Cut(a.Action, ".")
	return (q.Who == "" || q.Who == a.Who.Name || q.Who == name) &&
		(q.Action == "" || q.Action == a.Action || q.Action == noun) &&
		(q.Target == "" || q.Target == a.Target) &&
		(q.Since == 0 || a.Stamp >= q.Since) &&
		(q.Until == 0 || a.Stamp < q.Until)
}
