package fsm

import (
	"cmp"
	"slices"

	"tocsin/fsm/command"
	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// collect deletes data that is older than its retention period.
func (s *stage) collect(c command.GC) command.Result {
	if c.SilencesBefore > 0 {
		s.collectSilences(c.SilencesBefore)
	}
	if c.EntriesBefore > 0 {
		s.collectEntries(c.EntriesBefore, c.Gone)
	}
	for _, kind := range model.TimedKinds {
		s.collectEnded(kind, c.HistoryBefore)
	}
	s.collectRecords(c.HistoryBefore)
	s.collectHistory(c)
	return command.Result{Code: command.CodeOK}
}

// maxEndedBytes limits the combined size of the ended timed records of each kind. It affects the
// state, so all releases must use the same value.
const maxEndedBytes = 2 << 20

// collectEnded deletes the timed records of a kind that ended before cutoff. It also deletes the
// oldest ended ones beyond maxEndedBytes, or beyond three quarters of the room that the others
// leave. So there is room for a new record afterwards, unless none has ended.
func (s *stage) collectEnded(kind model.RecordKind, cutoff model.Millis) {
	type endedRecord struct {
		record model.Record
		until  model.Millis
	}
	var ended []endedRecord
	room := model.MaxRecords
	for r := range s.v.Records(kind) {
		switch l, err := model.LifetimeOf(r); {
		case err != nil:
			ended = append(ended, endedRecord{r, -1})
		case !l.IsOver(s.stamp):
			room--
		default:
			ended = append(ended, endedRecord{r, l.Until})
		}
	}
	slices.SortStableFunc(ended, func(a, b endedRecord) int { return cmp.Compare(b.until, a.until) })
	size := 0
	for i, a := range ended {
		size += len(a.record.Body)
		if a.until < cutoff || i >= room*3/4 || size > maxEndedBytes {
			s.deleteRecord(a.record)
		}
	}
}

// collectRecords deletes expired notes, and the quorum losses that were recorded before cutoff.
func (s *stage) collectRecords(cutoff model.Millis) {
	var expired []model.Record
	for r := range s.v.Records(model.RecordQuorumLoss) {
		if r.Stamp < cutoff {
			expired = append(expired, r)
		}
	}
	for r := range s.v.Records(model.RecordNote) {
		if r.Stamp+model.NoteRetention <= s.stamp {
			expired = append(expired, r)
		}
	}
	for _, r := range expired {
		s.deleteRecord(r)
	}
}

func (s *stage) collectSilences(cutoff model.Millis) {
	var expired []*model.Silence
	for sil := range s.v.Silences() {
		// Do not use IsOver, which treats a silence as over at exactly EndsAt. All releases must
		// delete the same silences, so this comparison must not change.
		if sil.EndsAt < cutoff && !sil.Repeats() {
			expired = append(expired, sil)
		}
	}
	for _, sil := range expired {
		s.deleteSilence(sil)
	}
}

// collectEntries makes the ledger forget the alerts that are gone, and deletes the closed entries whose
// last change is older than cutoff. An open entry is kept regardless of its age, because its alerts could
// otherwise never be notified as resolved.
func (s *stage) collectEntries(cutoff model.Millis, gone model.AlertSet) {
	for _, before := range slices.Collect(s.v.Entries()) {
		isUnused := before.IsUnusedSince(cutoff)
		after, changed := ledger.Forget(*before, gone, isUnused)
		switch {
		case isUnused && !after.IsOpen():
			s.deleteEntry(before)
		case changed:
			s.storeEntry(after)
		}
	}
}

// collectHistory deletes entries from the delivery history, oldest first. It stops at the first
// entry that must be kept.
func (s *stage) collectHistory(c command.GC) {
	var expired []uint64
	for d, err := range s.tx.OldestDeliveries() {
		if err != nil {
			s.recordErr(err)
			return
		}
		old := c.HistoryBefore > 0 && d.Stamp < c.HistoryBefore
		surplus := c.HistoryMax > 0 && s.v.historyLen-uint64(len(expired)) > c.HistoryMax
		if !old && !surplus || len(expired) == command.MaxGCDeliveries {
			break
		}
		expired = append(expired, d.Seq)
	}
	for _, seq := range expired {
		s.deleteDelivery(seq)
	}
}
