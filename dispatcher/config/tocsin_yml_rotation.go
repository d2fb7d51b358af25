package config

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"gopkg.in/yaml.v3"
)

// Rotation makes receivers take turns. One member is always on call; see package rotation.
type Rotation struct {
	// Members names at least one receiver, each once. No member is a rotation, or leads to one by
	// an escalation or a fallback.
	Members []string `yaml:"members"`
	// Shift is how long each member is on call, by the wall clock. The default is 1w.
	Shift time.Duration `yaml:"shift"`
	// Start is when a shift of the first member begins, as it was written.
	Start string `yaml:"start"`
	// Zone is the IANA name of the time zone of Start. The default is Extensions.TimeZone, or UTC.
	Zone string `yaml:"zone"`
	// Announce is set if each member is notified when their shift begins.
	Announce bool `yaml:"announce"`

	// WallStart is Start parsed as if it were in UTC. Location is Zone, and is never nil.
	WallStart time.Time
	Location  *time.Location
}

const (
	maxMembers   = 32
	minShift     = time.Hour
	defaultShift = 7 * 24 * time.Hour
)

func (r *extensionsReader) rotation(name string, n *yaml.Node) *Rotation {
	rot := &Rotation{
		Shift:    r.duration(r.optional(n, "shift"), defaultShift),
		Announce: valueOf[bool](r.optional(n, "announce")),
		Zone:     cmp.Or(valueOf[string](r.optional(n, "zone")), valueOf[string](r.optional(r.w.doc.root, "time_zone")), "UTC"),
	}
	if rot.Shift >= time.Second && rot.Shift < minShift {
		r.w.report(lookup(n, "shift"), "shift: write 1h or more")
	}
	if list := r.required(n, "members", "[ann, bob]"); list != nil && len(list.Content) == 0 {
		r.w.report(list, "members is empty; name at least one receiver")
	}
	members := r.items(n, "members", maxMembers)
	r.checkUnique(members)
	for _, m := range members {
		rot.Members = append(rot.Members, r.passOn(name, m))
	}
	var err error
	if at := r.required(n, "start", "2027-01-04 09:00"); at != nil {
		rot.Start = at.Value
		if rot.WallStart, err = time.Parse("2006-01-02 15:04", at.Value); err != nil {
			r.w.report(at, "start: write a date and a time such as 2027-01-04 09:00")
		}
	}
	rot.Location, err = time.LoadLocation(rot.Zone)
	// Local would depend on the node that sends.
	if err != nil || rot.Zone == "Local" {
		if at := r.optional(n, "zone"); at != nil {
			r.w.report(at, "zone: there is no time zone %q; write a name such as Europe/Berlin", rot.Zone)
		}
		rot.Location = time.UTC
	}
	return rot
}

// rotationNode returns the rotation block of a receiver, or nil.
func (r *extensionsReader) rotationNode(receiver string) *yaml.Node {
	return r.optional(lookup(lookup(r.w.doc.root, "receivers"), receiver), "rotation")
}

// checkRotations reports rotations that forward, and members that are or lead to a rotation. So
// every notification depends on at most one rotation's schedule.
func (r *extensionsReader) checkRotations() {
	seen := make(map[string]bool)
	var follow func(member, from string)
	follow = func(member, from string) {
		if seen[from] {
			return
		}
		seen[from] = true
		for _, to := range r.steps[from] {
			if r.rotationNode(to.Value) != nil {
				r.w.report(to, "%q is a member of a rotation, so it cannot lead to the rotation %q; move this to the rotation that has the member",
					member, to.Value)
			} else {
				follow(member, to.Value)
			}
		}
	}
	for name, n := range r.pairs(r.w.doc.root, "receivers", maxEntries) {
		rot := r.rotationNode(name.Value)
		if rot != nil && r.optional(n, "forward") != nil {
			key, _ := pair(n, "forward")
			r.w.report(key, "a rotation cannot forward; move forward to another receiver, and route to both with continue: true")
		}
		for _, m := range elements(lookup(rot, "members")) {
			if r.rotationNode(m.Value) != nil {
				r.w.report(m, "%q is a rotation, so it cannot be a member; name its members, or escalate to it", m.Value)
			} else {
				follow(m.Value, m.Value)
			}
		}
	}
}

// WithMembers returns the name of a receiver, followed by its members if it is a rotation.
func (e *Extensions) WithMembers(receiver string) []string {
	if r := e.Receivers[receiver].Rotation; r != nil {
		return slices.Concat([]string{receiver}, r.Members)
	}
	return []string{receiver}
}

// Rotations returns the rotations of a valid tocsin.yml by receiver. It reads no other file, so it is
// cheap enough for the retained versions.
func Rotations(text []byte) map[string]*Rotation {
	c, all := checker{ctx: context.Background()}, make(map[string]*Rotation)
	if bytes.Contains(text, []byte("rotation")) {
		c.readExtensions(text)
	}
	for name, p := range c.extensions.Receivers {
		if p.Rotation != nil {
			all[name] = p.Rotation
		}
	}
	return all
}
