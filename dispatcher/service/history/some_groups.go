package history

import (
	"cmp"
	"maps"
	"slices"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

// Open views of a group poll the node, so a group's runs are built from its own evidence. Only a route edit
// links a run to other groups, and those share an alert with it.

type groupSet map[groupKey]bool

func (set groupSet) has(receiver, key string) bool { return set[groupKey{receiver, key}] }

func routedGroup(d *model.Delivery) (k groupKey) {
	k.receiver, k.key = d.Key.Routed()
	return k
}

// findGroup returns the group with an ID, if anything is known of it.
func (r *Reader) findGroup(src *Sources, id string) groupSet {
	if stored := r.storedOf(id); len(stored) > 0 {
		return groupSet{routedGroup(stored[0]): true}
	}
	hasID := func(receiver, key string) bool { return model.GroupID(receiver, key) == id }
	for _, d := range src.unmerged() {
		if hasID(d.Key.Routed()) {
			return groupSet{routedGroup(d): true}
		}
	}
	for _, v := range r.opts.Groups(dispatcher.GroupFilter{Resolved: true, Group: hasID}) {
		if hasID(v.Receiver, v.LedgerKey) {
			return groupSet{{v.Receiver, v.LedgerKey}: true}
		}
	}
	for c := range r.opts.Changes.InGroups(hasID) {
		return groupSet{{c.Receiver, c.Group}: true}
	}
	return groupSet{}
}

// assembleGroups returns a builder with the spans that are or were in one of the wanted groups.
func (r *Reader) assembleGroups(src *Sources, wanted groupSet) *builder {
	loaded := maps.Clone(wanted)
	for {
		b, before := r.assembleOnly(*src, loaded), len(loaded)
		var kept []*span
		for _, s := range b.spans {
			if !s.joined && slices.ContainsFunc(s.parts(), func(part *span) bool { return wanted[part.group.groupKey] }) {
				kept = append(kept, s.parts()...)
			}
		}
		b.spans = kept
		r.addRelated(b, loaded)
		if len(loaded) == before {
			return b
		}
	}
}

// assembleOnly assembles the evidence of some groups.
func (r *Reader) assembleOnly(src Sources, groups groupSet) *builder {
	var deliveries []*model.Delivery
	for g := range groups {
		deliveries = append(deliveries, r.storedOf(model.GroupID(g.receiver, g.key))...)
	}
	slices.SortFunc(deliveries, func(a, b *model.Delivery) int { return cmp.Compare(a.Seq, b.Seq) })
	for _, d := range src.unmerged() {
		if groups[routedGroup(d)] {
			deliveries = append(deliveries, d)
		}
	}
	src.Groups = r.opts.Groups(dispatcher.GroupFilter{Resolved: true, Group: groups.has})
	var alerts []model.AlertHash
	for _, d := range deliveries {
		alerts = slices.AppendSeq(alerts, namedAlerts(d))
	}
	for i := range src.Groups {
		for _, a := range src.Groups[i].Alerts {
			alerts = append(alerts, a.Alert.Hash)
		}
	}
	for c := range r.opts.Changes.InGroups(groups.has) {
		alerts = append(alerts, c.Hash)
	}
	src.Changes = r.opts.Changes.Of(model.NewAlertSet(alerts...))
	return assemble(&src, deliveries, groups)
}

// addRelated adds the groups that joinRerouted may join with a span of b.
func (r *Reader) addRelated(b *builder, groups groupSet) {
	groupsOf, meetsEdit := make(map[model.AlertHash][]*group), make(map[model.AlertHash]bool)
	var stopped []model.AlertHash
	for _, s := range b.spans {
		edited := b.meetsEdit(s)
		for _, h := range s.hashes() {
			if !slices.Contains(groupsOf[h], s.group) {
				groupsOf[h] = append(groupsOf[h], s.group)
			}
			meetsEdit[h] = meetsEdit[h] || edited
			if edited && s.live == nil {
				stopped = append(stopped, h)
			}
		}
	}
	add := func(k groupKey, shared model.AlertHash) {
		// A group can change its key long after an edit; see continuedKey.
		if !groups[k] && (meetsEdit[shared] || slices.ContainsFunc(groupsOf[shared], b.group(k.receiver, k.key).differsOnlyInKey)) {
			groups[k] = true
		}
	}
	for h := range groupsOf {
		for _, d := range r.storedNaming(h) {
			add(routedGroup(d), h)
		}
	}
	for _, d := range b.src.unmerged() {
		for h := range namedAlerts(d) {
			add(routedGroup(d), h)
		}
	}
	for c := range b.src.Changes {
		if c.Group != "" {
			add(groupKey{c.Receiver, c.Group}, c.Hash)
		}
	}
	if len(stopped) > 0 {
		for _, v := range r.opts.Groups(dispatcher.GroupFilter{Resolved: true, AnyOf: model.NewAlertSet(stopped...)}) {
			groups[groupKey{v.Receiver, v.LedgerKey}] = true
		}
	}
}

// meetsEdit reports whether a version became active after s began, and before it is known to have ended.
func (b *builder) meetsEdit(s *span) bool {
	until := forever
	if s.ended {
		until = max(s.end, s.lastDelivery(), s.lastSeen())
	}
	return b.hasVersion(min(s.start, s.firstSeenAfter(0)), until)
}
