package ledger

import (
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// importPrefix is the prefix of the Origin of every overlay that Import returns.
const importPrefix = "import:"

// Import returns an overlay (an update for [Merge]) that adds another cluster's ledger entry to this cluster's entry
// e. If this cluster has no entry for the key, pass the zero Entry as e. Import returns false if the foreign entry
// has been imported already.
//
// The two clusters notified the same receiver independently, usually about alerts from different sources. So, unlike
// Merge, Import trusts a cluster about any alert that only that cluster mentions. An alert is in doubt, and so is
// sent again, if the clusters contradict each other, or if the most recent notification resolved the whole group.
//
// If two imports are based on the same revision, Merge puts their differences in doubt. Calling
// Import again on the result returns an overlay that removes this doubt.
func Import(e, foreign model.Entry, source model.ClusterID) (model.Overlay, bool) {
	o := model.Overlay{
		Key: foreign.Key, Origin: importPrefix + model.NodeID(source), Epoch: 1, Seq: 1, BaseRev: e.Rev, BaseGen: e.Gen,
	}
	parts := []knowledge{knowledgeOf(&e), knowledgeOf(&foreign)}
	doubt := e.Doubt.With(foreign.Doubt.Cause, foreign.Doubt.Alerts)
	if i := slices.IndexFunc(e.Merged, func(m model.OverlayMark) bool { return m.Origin == o.Origin }); i >= 0 {
		parts = concurrentImports(&e)
		if len(parts) < 2 {
			return model.Overlay{}, false
		}
		o.Seq = e.Merged[i].Seq + 1
	}
	all := unite(parts)
	if o.Seq > 1 && all.must.Equal(e.Must) && all.maybe.Equal(e.Maybe) {
		return model.Overlay{}, false
	}
	o.Must = all.must
	o.Maybe = all.maybe
	o.Resolved = all.resolved
	o.Stamp = all.stamp
	o.Data = all.data
	o.Doubt = doubt.Without(all.must).With(model.CausePartition, all.maybe.Minus(doubt.Alerts))
	return o, true
}

// concurrentImports returns the inputs from which e was merged if all of them are imports, and nil otherwise.
func concurrentImports(e *model.Entry) []knowledge {
	var parts []knowledge
	for _, b := range e.Branches {
		switch {
		case b.Absent:
		case !strings.HasPrefix(string(b.Origin), importPrefix):
			return nil
		default:
			parts = append(parts, knowledge{b.Must, b.Maybe, b.Resolved, b.Stamp, b.Data})
		}
	}
	return parts
}

// unite returns what a receiver believes after independent senders have notified it: all that any of them has sent,
// except that an alert is uncertain if one sent it as firing and another as resolved.
func unite(parts []knowledge) knowledge {
	var all, last knowledge
	for _, p := range parts {
		all.must = all.must.Union(p.must)
		all.maybe = all.maybe.Union(p.maybe)
		all.resolved = all.resolved.Union(p.resolved)
		if p.stamp >= last.stamp {
			last = p
		}
	}
	all.stamp, all.data = last.stamp, last.data
	all.maybe = all.maybe.Union(all.must.Intersect(all.resolved))
	if last.stamp > 0 && len(last.must)+len(last.maybe) == 0 {
		// A receiver such as PagerDuty has closed the incident of the whole group.
		all.maybe = all.maybe.Union(all.must)
	}
	all.must, all.resolved = all.must.Minus(all.maybe), all.resolved.Minus(all.maybe)
	return all
}
