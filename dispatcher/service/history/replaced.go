package history

import (
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// An integration is identified by its destination, so an edit that corrects a URL replaces it with
// another one. The success of that one ends the outage.

// integrationUse describes the attempts of one integration.
type integrationUse struct {
	// versions holds the configuration versions in which it was tried, in the form of versionAfter.
	versions []int
	// last is when its last attempt began.
	last model.Millis
}

// usesOf returns the attempts of each integration.
func (b *builder) usesOf(attempts []attempt) map[integrationKey]*integrationUse {
	uses := make(map[integrationKey]*integrationUse)
	for _, d := range attempts {
		key := integrationKey{d.Key.Receiver, d.Key.Integration}
		if uses[key] == nil {
			uses[key] = &integrationUse{}
		}
		u, at := uses[key], leaderTime(d.Delivery)
		if v := b.versionAfter(at); !slices.Contains(u.versions, v) {
			u.versions = append(u.versions, v)
		}
		u.last = max(u.last, at)
	}
	return uses
}

// findSuccessor returns the first success of an integration that replaced the one of o, or nil. It has
// the same receiver and type, and was not in use when the outage began, as a sibling would have been.
func (b *builder) findSuccessor(o *Outage, sent []*model.Delivery, uses map[integrationKey]*integrationUse) *model.Delivery {
	failedIn := b.versionAfter(model.MillisOf(o.From))
	last := uses[integrationKey{o.Receiver, o.Integration}].last
	kind, _, _ := strings.Cut(o.Integration, "/")
	i := slices.IndexFunc(sent, func(d *model.Delivery) bool {
		return b.versionAfter(leaderTime(d)) > failedIn && strings.HasPrefix(d.Key.Integration, kind+"/") &&
			!slices.Contains(uses[integrationKey{o.Receiver, d.Key.Integration}].versions, failedIn)
	})
	if i < 0 || leaderTime(sent[i]) <= last { // an edit has added it beside the failing one
		return nil
	}
	return sent[i]
}

// endReplaced ends those of the outages whose integration was replaced by one that works, and sets
// Event.Replaces in the runs.
func (b *builder) endReplaced(outages []*Outage, attempts []attempt, runs []*Run) {
	sent := make(map[string][]*model.Delivery) // by receiver
	for _, o := range outages {
		if !o.Recovered && b.hasVersion(model.MillisOf(o.From), forever) {
			sent[o.Receiver] = nil
		}
	}
	if len(sent) == 0 {
		return
	}
	for _, d := range attempts {
		if all, isWanted := sent[d.Key.Receiver]; isWanted && d.Outcome == model.OutcomeSent {
			sent[d.Key.Receiver] = append(all, d.Delivery)
		}
	}
	uses, replaces := b.usesOf(attempts), make(map[integrationKey][]string)
	for _, o := range outages {
		if o.Recovered {
			continue
		}
		if d := b.findSuccessor(o, sent[o.Receiver], uses); d != nil {
			o.recoverAt(d.At)
			key := integrationKey{o.Receiver, d.Key.Integration}
			replaces[key] = append(replaces[key], o.Integration)
		}
	}
	for _, r := range runs {
		for i := range r.Events {
			if e := &r.Events[i]; e.Kind.IsNotification() {
				e.Replaces = replaces[integrationKey{e.Delivery.Key.Receiver, e.Delivery.Key.Integration}]
			}
		}
	}
}
