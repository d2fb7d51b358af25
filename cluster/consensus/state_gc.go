package consensus

import (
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
			_, err = t.Propose(t.ctx, gc)
		}
		if err != nil && t.ctx.Err() == nil {
			t.r.log.Warn("Failed to delete old state; retrying in a minute", "err", err)
		}
	}
}
