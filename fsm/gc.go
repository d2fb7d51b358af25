package fsm

import (
	"cmp"
	"slices"

	"tocsin/fsm/command"
	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
	"tocsin/store"
)

// garbage is everything that a GC command changes, in the order of the changes. That order affects the
// state hash, so it must be the same in all releases.
type garbage struct {
	silences   []*model.Silence
	entries    []collectedEntry
	records    []model.Record
	deliveries []uint64
}

// collectedEntry is a ledger entry that is deleted, or else stored without the alerts that are gone.
type collectedEntry struct {
	entry     model.Entry
	isDeleted bool
}

// findGarbage returns what c changes in the state of v and tx, if it is applied at the given time.
func findGarbage(v *View, tx *store.Tx, c command.GC, now model.Millis) (g garbage, err error) {
	if c.SilencesBefore > 0 {
		g.silences = v.expiredSilences(c.SilencesBefore)
	}
	if c.EntriesBefore > 0 {
		g.entries = v.collectedEntries(c.EntriesBefore, c.Gone)
	}
	for _, kind := range model.TimedKinds {
		g.records = append(g.records, v.expiredTimedRecords(kind, c.HistoryBefore, now)...)
	}
	g.records = append(g.records, v.expiredRecords(c.HistoryBefore, now)...)
	g.deliveries, err = v.expiredDeliveries(tx, c)
	return g, err
}

// HasGarbage reports whether c would change the state if it were applied at the given time.
func (m *Machine) HasGarbage(c command.GC, now model.Millis) (bool, error) {
	var g garbage
	err := m.state.View(func(tx *store.Tx) (err error) {
		g, err = findGarbage(m.View(), tx, c, now)
		return err
	})
	return len(g.silences)+len(g.entries)+len(g.records)+len(g.deliveries) > 0, err
}

// collect deletes data that is older than its retention period.
func (s *stage) collect(c command.GC) command.Result {
	g, err := findGarbage(s.v, s.tx, c, s.stamp)
	s.recordErr(err)
	for _, sil := range g.silences {
		s.deleteSilence(sil)
	}
	for _, e := range g.entries {
		if e.isDeleted {
			s.deleteEntry(&e.entry)
		} else {
			s.storeEntry(e.entry)
		}
	}
	for _, r := range g.records {
		s.deleteRecord(r)
	}
	for _, seq := range g.deliveries {
		s.deleteDelivery(seq)
	}
	return command.Result{Code: command.CodeOK}
}

// maxEndedBytes limits the combined size of the ended timed records of each kind. It affects the
// state, so all releases must use the same value.
const maxEndedBytes = 2 << 20

// expiredTimedRecords returns the timed records of a kind that ended before cutoff. It also returns the
// oldest ended ones beyond maxEndedBytes, or beyond three quarters of the room that the others
// leave. So their deletion makes room for a new record, unless none has ended.
func (v *View) expiredTimedRecords(kind model.RecordKind, cutoff, now model.Millis) []model.Record {
	type endedRecord struct {
		record model.Record
		until  model.Millis
	}
	var ended []endedRecord
	room := model.MaxRecords
	for r := range v.Records(kind) {
		switch l, err := model.LifetimeOf(r); {
		case err != nil:
			ended = append(ended, endedRecord{r, -1})
		case !l.IsOver(now):
			room--
		default:
			ended = append(ended, endedRecord{r, l.Until})
		}
	}
	slices.SortStableFunc(ended, func(a, b endedRecord) int { return cmp.Compare(b.until, a.until) })
	var expired []model.Record
	size := 0
	for i, a := range ended {
		size += len(a.record.Body)
		if a.until < cutoff || i >= room*3/4 || size > maxEndedBytes {
			expired = append(expired, a.record)
		}
	}
	return expired
}

// expiredRecords returns the quorum losses that were recorded before cutoff, and the expired notes.
func (v *View) expiredRecords(cutoff, now model.Millis) []model.Record {
	var expired []model.Record
	for r := range v.Records(model.RecordQuorumLoss) {
		if r.Stamp < cutoff {
			expired = append(expired, r)
		}
	}
	for r := range v.Records(model.RecordNote) {
		if r.Stamp+model.NoteRetention <= now {
			expired = append(expired, r)
		}
	}
	return expired
}

func (v *View) expiredSilences(cutoff model.Millis) []*model.Silence {
	var expired []*model.Silence
	for sil := range v.Silences() {
		// Do not use IsOver, which treats a silence as over at exactly EndsAt. All releases must
		// delete the same silences, so this comparison must not change.
		if sil.EndsAt < cutoff && !sil.Repeats() {
			expired = append(expired, sil)
		}
	}
	return expired
}

// collectedEntries returns the entries that forget alerts that are gone, and the closed entries whose
// last change is older than cutoff. An open entry is kept regardless of its age, because its alerts could
// otherwise never be notified as resolved.
func (v *View) collectedEntries(cutoff model.Millis, gone model.AlertSet) []collectedEntry {
	var collected []collectedEntry
	for before := range v.Entries() {
		isUnused := before.IsUnusedSince(cutoff)
		after, changed := ledger.Forget(*before, gone, isUnused)
		switch {
		case isUnused && !after.IsOpen():
			collected = append(collected, collectedEntry{entry: *before, isDeleted: true})
		case changed:
			collected = append(collected, collectedEntry{entry: after})
		}
	}
	return collected
}

// expiredDeliveries returns the sequence numbers to delete from the delivery history, oldest first. It
// stops at the first entry that must be kept.
func (v *View) expiredDeliveries(tx *store.Tx, c command.GC) ([]uint64, error) {
	var expired []uint64
	for d, err := range tx.OldestDeliveries() {
		if err != nil {
			return nil, err
		}
		old := c.HistoryBefore > 0 && d.Stamp < c.HistoryBefore
		surplus := c.HistoryMax > 0 && v.historyLen-uint64(len(expired)) > c.HistoryMax
		if !old && !surplus || len(expired) == command.MaxGCDeliveries {
			break
		}
		expired = append(expired, d.Seq)
	}
	return expired, nil
}
