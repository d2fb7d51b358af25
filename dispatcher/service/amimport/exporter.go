package amimport

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/silence/silencepb"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// errChanged means that the files may hold data that has not been imported.
var errChanged = errors.New("another program has changed it; the node imports it at its next start")

// ownedFiles describes Alertmanager's files as this node has last read or written them.
type ownedFiles struct {
	// sums holds the checksum of each file. It is empty if the directory had no files at the start.
	sums map[string]string
	// leftOut holds the records of the silences that cannot be imported.
	leftOut []byte
	// access describes one of the files. Their successors get its mode and owner, because Alertmanager may run as another user.
	access fs.FileInfo
	// receipt is what ReceiptFile says. It is nil until the import has finished.
	receipt *receipt
}

// own allows Refresh to replace files. Their data must be in effect on this node.
func (im *Importer) own(files map[string][]byte, done *receipt) {
	var leftOut bytes.Buffer
	// Alertmanager could not read past a corrupt record either.
	_ = forEachSilence(bytes.NewReader(files[silencesFile]), func(m *silencepb.MeshSilence) {
		s, reason := convertSilence(m.Silence)
		isRefused := reason != "" || command.Validate(command.PutSilence{Silence: s}) != nil
		_, isKnown := im.opts.Machine.View().Silence(m.GetSilence().GetId()) // the rules may have been milder once
		if isRefused && !isKnown && m.ExpiresAt.AsTime().After(im.opts.Now()) {
			_, _ = recordEncoding.MarshalTo(&leftOut, m) // it has just been decoded
		}
	})
	owned := ownedFiles{sums: checksums(files), leftOut: leftOut.Bytes(), receipt: done}
	for name := range files {
		owned.access, _ = os.Stat(locate(im.opts.DataDir, name)) // it has just been read
	}
	im.disk.Lock()
	defer im.disk.Unlock()
	im.owned = owned
}

// Refresh replaces Alertmanager's files in the data directory with the node's current state, so that an
// Alertmanager can start in that directory at any time. It does nothing unless Start has found such files.
// If it can't replace a file, it acts like [Importer.Withdraw].
func (im *Importer) Refresh(c *config.Config, handovers []model.Handover) error {
	im.disk.Lock()
	defer im.disk.Unlock()
	if len(im.owned.sums) == 0 {
		return nil
	}
	now := im.opts.Now()
	var written []*model.Silence
	hasNewOmission := false
	for s := range im.opts.Silences() {
		if !isOmitted(s, model.MillisOf(now)) {
			written = append(written, s)
		} else if im.owned.receipt != nil && s.UpdatedAt > model.MillisOf(im.owned.receipt.At) {
			hasNewOmission = true
		}
	}
	err := errors.Join(im.refreshSilences(written), im.refreshLog(c, handovers, now))
	if err != nil {
		err = errors.Join(err, im.withdraw(im.opts.DataDir))
	}
	// Without a receipt, the next start imports the node's own files, which can only cause an extra notification.
	return errors.Join(err, im.updateReceipt(now, hasNewOmission))
}

// isOmitted reports whether Alertmanager doesn't get a silence. There, an until-resolved silence would outlast its
// alerts, and mute their next failure.
func isOmitted(s *model.Silence, now model.Millis) bool {
	return silence.IsUntilResolved(s) && !s.IsOver(now)
}

func (im *Importer) refreshSilences(silences []*model.Silence) error {
	slices.SortFunc(silences, func(a, b *model.Silence) int { return cmp.Compare(a.ID, b.ID) })
	text, err := EncodeSilences(silences)
	if err != nil {
		return err
	}
	return im.replace(silencesFile, slices.Concat(im.owned.leftOut, text)) // the last record of an ID wins
}

func (im *Importer) refreshLog(c *config.Config, handovers []model.Handover, now time.Time) error {
	log := NewNotificationLog(c)
	for _, h := range handovers {
		log.Add(h)
	}
	text, err := log.Encode(now)
	if err != nil {
		return err
	}
	return im.replace(notificationLogFile, text)
}

// replace writes one of Alertmanager's files, if its text has changed or it was withdrawn. The caller must hold im.disk.
func (im *Importer) replace(name string, text []byte) error {
	path, sum := filepath.Join(im.opts.DataDir, name), checksum(text)
	if im.owned.sums[name] == sum && !exists(path+outdatedSuffix) {
		return nil
	}
	switch old, err := readFile(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case checksum(old) != im.owned.sums[name]:
		return fmt.Errorf("%s: %w", name, errChanged)
	}
	if err := im.write(path, text, im.owned.access); err != nil {
		return err
	}
	im.owned.sums[name] = sum
	_ = os.Remove(path + outdatedSuffix) // there is usually none, and the next call tries again
	return nil
}

// updateReceipt makes the receipt cover the files, once the import has finished. If it already does, only
// renewTime makes it write. The caller must hold im.disk.
func (im *Importer) updateReceipt(now time.Time, renewTime bool) error {
	if im.owned.receipt == nil || maps.Equal(im.owned.receipt.Files, im.owned.sums) && !renewTime {
		return nil
	}
	done := *im.owned.receipt
	done.Files, done.At = maps.Clone(im.owned.sums), now.UTC()
	if err := im.writeReceipt(done); err != nil {
		return err
	}
	im.owned.receipt = &done
	return nil
}
