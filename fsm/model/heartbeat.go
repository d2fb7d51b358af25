package model

import (
	"maps"
	"slices"
)

// Heartbeats is what a cluster waits for, and what it sends so that others can wait for it.
type Heartbeats struct {
	Heartbeats []Heartbeat `json:"heartbeats"`
	Pings      []Ping      `json:"pings"`
}

// Heartbeat is one source of a heartbeat.
type Heartbeat struct {
	Name string `json:"name"`
	// Labels tell the sources of one heartbeat apart.
	Labels map[string]string `json:"labels,omitempty"`
	// After is for how long it may be silent.
	After Seconds `json:"after_seconds"`
	// Last is when it was last heard, and From from where; zero if never.
	Last Time   `json:"last,omitzero"`
	From string `json:"from,omitempty"`
	Lost bool   `json:"lost"`
}

// Source is the name with the labels, as `tocsin heartbeat forget` takes them.
func (h Heartbeat) Source() string {
	text := h.Name
	for _, name := range slices.Sorted(maps.Keys(h.Labels)) {
		text += " " + name + "=" + h.Labels[name]
	}
	return text
}

// State says in a word or two how it stands.
func (h Heartbeat) State() string {
	switch {
	case h.Lost:
		return "lost"
	case h.Last.IsZero():
		return "not heard yet"
	default:
		return "ok"
	}
}

// Ping is a receiver that is notified regularly, so that it can page when that stops.
type Ping struct {
	Receiver string  `json:"receiver"`
	Every    Seconds `json:"every_seconds"`
	// Last is when the last ping arrived; zero if none did. Failing: a try has failed since.
	Last    Time `json:"last,omitzero"`
	Failing bool `json:"failing,omitempty"`
	// Held says why no ping is sent; empty if they are.
	Held string `json:"held,omitempty"`
}

// State says in a few words how it stands.
func (p Ping) State() string {
	switch {
	case p.Held != "":
		return "held: " + p.Held
	case p.Failing:
		return "failing"
	case p.Last.IsZero():
		return "not sent yet"
	default:
		return "ok"
	}
}

// PingName is the alertname of pings, PingGroup their group in the ledger.
const (
	PingName  = "TocsinPing"
	PingGroup = `{alertname="` + PingName + `"}:{alertname="` + PingName + `"}`
)
