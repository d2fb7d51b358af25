package alertlog

import (
	"errors"
	"fmt"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/store"
)

// The first byte of a saved alert; behind it is the wire form.
const (
	savedAlert = 0
	// savedOver: its time had run out.
	savedOver = 1
)

var errSavedAlert = errors.New("not a saved alert")

// appendSaved writes the alert behind dst as it is saved at now. It writes nothing if
// it is too large to be saved.
func appendSaved(dst []byte, a *alert.Alert, now time.Time) []byte {
	var flags byte = savedAlert
	if a.TimedOut(now) {
		flags = savedOver
	}
	start := len(dst)
	dst = append(dst, flags)
	dst = alert.AppendWire(dst, a)
	if len(dst) == start+1 {
		return dst[:start]
	}
	return dst
}

// readSaved is the saved alert as it is for a process that starts at now.
func readSaved(r store.Record, now time.Time) (alert.Alert, error) {
	if len(r.Body) == 0 || r.Body[0] > savedOver {
		return alert.Alert{}, fmt.Errorf("%w: its first byte", errSavedAlert)
	}
	a, err := alert.ReadWire(r.Body[1:])
	if err != nil {
		return alert.Alert{}, err
	}
	if uint64(a.Hash) != r.Key && a.Labels.ImportedHash() != model.ImportedHash(r.Key) {
		return alert.Alert{}, fmt.Errorf("%w: it is under the hash of another", errSavedAlert)
	}
	return alert.Restore(a, now, r.Body[0] == savedOver), nil
}
