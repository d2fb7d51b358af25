package consensus

import (
	"slices"
	"time"

	"tocsin/cluster/clock"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

const (
	// gcInterval is how often the leader deletes old data.
	gcInterval = time.Minute
	// maxHistoryEntries limits the delivery history, regardless of age.
	maxHistoryEntries = 1_000_000
	// maxOrphans and maxOrphanBytes limit the keys in one command. The rest wait for the next round.
	maxOrphans     = 1000
	maxOrphanBytes = 1 << 20
	// minHiddenEntryTTL keeps a short retention from repeating the announcement of a shift.
	minHiddenEntryTTL = 24 * time.Hour
)

// runGC periodically deletes data that is older than Options.Retention.
func (t *Term) runGC() {
	lastSeq := t.r.opts.Machine.View().HistorySeq()
	for clock.Sleep(t.ctx, gcInterval) {
		// One command deletes a limited number of history entries, so propose enough commands to
		// keep up with the entries added since the last round.
		added := t.r.opts.Machine.View().HistorySeq() - lastSeq
		lastSeq += added
		cutoff := model.Millis(t.r.opts.Now().Add(-t.r.opts.Retention).UnixMilli())
		gc := command.GC{SilencesBefore: cutoff, EntriesBefore: cutoff, HistoryBefore: cutoff, HistoryMax: maxHistoryEntries}
		var err error
		for n := uint64(0); n <= added && err == nil; n += command.MaxGCDeliveries {
			gc.Orphans = t.findOrphans(cutoff)
			_, err = t.Propose(t.ctx, gc)
		}
		if err != nil && t.ctx.Err() == nil {
			t.r.log.Warn("Failed to delete old state; retrying in a minute", "err", err)
		}
	}
}

// findOrphans returns the open ledger entries that are unused since cutoff, and that no notification
// will ever close. For example, their alerts ended while muted, or their integration was removed.
func (t *Term) findOrphans(cutoff model.Millis) (keys []model.DeliveryKey) {
	if t.r.opts.IsAlertGone == nil {
		return nil
	}
	size := 0
	for e := range t.r.opts.Machine.View().Entries() {
		if !e.IsOpen() || !e.IsUnusedSince(cutoff) || !t.isOrphan(e) {
			continue
		}
		keys = append(keys, e.Key)
		size += len(e.Key.Group) + len(e.Key.Receiver) + len(e.Key.Integration)
		if len(keys) == maxOrphans || size >= maxOrphanBytes {
			break
		}
	}
	return keys
}

// isOrphan reports whether all alerts of e are known to be gone.
func (t *Term) isOrphan(e *model.Entry) bool {
	if model.IsHiddenGroup(e.Key.Group) { // it has no real alert
		return e.IsUnusedSince(model.MillisOf(t.r.opts.Now().Add(-minHiddenEntryTTL)))
	}
	alerts, imported := e.Must.Union(e.Maybe).CutImported()
	if len(imported) > 0 {
		return false // an imported hash cannot be looked up
	}
	return !slices.ContainsFunc(alerts, func(h model.AlertHash) bool { return !t.r.opts.IsAlertGone(h) })
}
