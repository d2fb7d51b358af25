package alertlog

import (
	"cmp"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/store"
)

// loadBatch is how many alerts are taken in at once.
const loadBatch = 1024

// Load takes in what is in the file. Records that cannot be read are left out
// and leave the file: sources and peers have them better.
func (s *Saver) Load(merge func([]alert.Alert) alert.PutResult) {
	began, now := time.Now(), s.now()
	var loaded, kept, bad int
	var first error
	batch := make([]alert.Alert, 0, loadBatch)
	err := s.file.Read(func(r store.Record) {
		a, err := readSaved(r, now)
		if err != nil {
			bad++
			first = cmp.Or(first, err)
			s.put(model.AlertHash(r.Key))
			return
		}
		if uint64(a.Hash) != r.Key { // an earlier version saved it under Alertmanager's hash
			s.all = true
			s.wake()
		}
		if a.Kept(now) {
			kept++
		}
		loaded++
		if batch = append(batch, a); len(batch) == loadBatch {
			merge(batch)
			batch = batch[:0]
		}
	})
	merge(batch)
	s.metrics.loaded.Set(float64(loaded))
	switch {
	case err != nil:
		s.log.Error("saved alerts cannot be read; sources and peers have to give them again", "loaded", loaded, "err", err)
	case bad > 0:
		s.log.Error("some saved alerts cannot be read and are dropped; sources and peers have to give them again", "loaded", loaded, "dropped", bad, "err", first)
		s.wake()
	case loaded > 0:
		s.log.Info("alerts were loaded", "count", loaded, "sources_have_to_speak", kept, "took", time.Since(began))
	}
}
