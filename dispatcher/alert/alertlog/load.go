package alertlog

import (
	"cmp"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/store"
)

// loadBatch is the number of alerts that Load passes to its callback at a time.
const loadBatch = 1024

// Load reads the file and passes its alerts to the merge function. It must be called once, before
// Run. Corrupt records are logged and removed from the file; Prometheus and the peers will send
// those alerts again.
func (s *Saver) Load(merge func([]alert.Alert) alert.PutResult) {
	began, now := time.Now(), s.now()
	var loaded, kept, corrupt int
	var firstErr error
	batch := make([]alert.Alert, 0, loadBatch)
	err := s.file.Read(func(r store.Record) {
		a, err := decodeRecord(r, now)
		if err != nil {
			corrupt++
			firstErr = cmp.Or(firstErr, err)
			s.markDirty(model.AlertHash(r.Key))
			return
		}
		if uint64(a.Hash) != r.Key { // the record is keyed by Alertmanager's hash; rewrite it with Tocsin's
			s.rewrite = true
			s.wake()
		}
		if a.Kept(now) {
			kept++
		}
		loaded++
		batch = append(batch, a)
		if len(batch) == loadBatch {
			merge(batch)
			batch = batch[:0]
		}
	})
	merge(batch)
	switch {
	case err != nil:
		s.log.Error("Failed to read saved alerts; waiting for sources and peers to repost them", "loaded", loaded, "err", err)
	case corrupt > 0:
		s.log.Error("Dropped corrupt saved alerts; waiting for sources and peers to repost them",
			"loaded", loaded, "dropped", corrupt, "err", firstErr)
		s.wake()
	case loaded > 0:
		s.log.Info("Loaded saved alerts", "count", loaded, "awaiting_resend", kept, "duration", time.Since(began))
	}
}
