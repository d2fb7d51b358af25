package amimport

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/alertmanager/silence/silencepb"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/silence"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store/atomicfile"
)

// damagedSilencesFile holds a silences file that could not be read to its end. It may have intact records after the damage.
const damagedSilencesFile = silencesFile + ".damaged"

// errChanged means that the files may hold data that has not been imported.
var errChanged = errors.New("another program has changed it; the node imports it at its next start")

// temporaryName matches the names under which an Exporter's files are written. Alertmanager's have no leading dot.
var temporaryName = regexp.MustCompile(`^\.(` + silencesFile + `|` + notificationLogFile + `|` +
	regexp.QuoteMeta(damagedSilencesFile) + `|` + regexp.QuoteMeta(ReceiptFile) + `)\d+$`)

// ExportOptions configures an [Exporter]. All fields are required, and mean the same as in [Options].
type ExportOptions struct {
	DataDir  string
	Machine  *fsm.Machine
	Silences func() iter.Seq[*model.Silence]
	Now      func() time.Time
	Logger   *slog.Logger
}

// Exporter keeps Alertmanager's files and their receipt current. It is safe for concurrent use.
type Exporter struct {
	opts ExportOptions
	// write replaces a file. Tests make it fail.
	write func(path string, text []byte, like fs.FileInfo) error

	mu    sync.Mutex // guards owned, and is held while a file is written
	owned ownedFiles
}

// ownedFiles describes Alertmanager's files as this node has last read or written them.
type ownedFiles struct {
	// sums holds the checksum of each file. It is empty if the directory had no files at the start.
	sums map[string]string
	// leftOut holds the records of the silences that cannot be imported.
	leftOut []byte
	// damaged is the content of a corrupt silences file, until damagedSilencesFile has it.
	damaged []byte
	// access describes one of the files. Their successors get its mode and owner, because Alertmanager may run as another user.
	access fs.FileInfo
	// receipt is what ReceiptFile says. It is nil until the import has finished.
	receipt *receipt
}

// NewExporter returns an Exporter. It writes nothing until [Importer.Start] has handed it the files.
func NewExporter(o ExportOptions) *Exporter {
	return &Exporter{opts: o, write: atomicfile.WriteLike}
}

// own allows Refresh to replace files. Their data must be in effect on this node.
func (ex *Exporter) own(files map[string][]byte, done *receipt) {
	owned := ownedFiles{sums: checksums(files), receipt: done}
	var leftOut bytes.Buffer
	err := forEachSilence(bytes.NewReader(files[silencesFile]), func(m *silencepb.MeshSilence) {
		s, reason := convertSilence(m.Silence)
		isRefused := reason != "" || command.Validate(command.PutSilence{Silence: s}) != nil
		_, isKnown := ex.opts.Machine.View().Silence(m.GetSilence().GetId()) // the rules may have been milder once
		if isRefused && !isKnown && m.ExpiresAt.AsTime().After(ex.opts.Now()) {
			_, _ = recordEncoding.MarshalTo(&leftOut, m) // it has just been decoded
		}
	})
	owned.leftOut = leftOut.Bytes()
	if err != nil {
		owned.damaged = files[silencesFile]
	}
	for name := range files {
		owned.access, _ = os.Stat(locate(ex.opts.DataDir, name)) // it has just been read
	}
	ex.mu.Lock()
	defer ex.mu.Unlock()
	ex.owned = owned
	ex.removeTemporaryFiles()
}

// removeTemporaryFiles removes what an interrupted write has left behind. After a failure, the next start tries again.
func (ex *Exporter) removeTemporaryFiles() {
	entries, _ := os.ReadDir(ex.opts.DataDir)
	for _, e := range entries {
		if temporaryName.MatchString(e.Name()) {
			_ = os.Remove(filepath.Join(ex.opts.DataDir, e.Name()))
		}
	}
}

// recordImport writes the first receipt, once the cluster has the data of the files.
func (ex *Exporter) recordImport(done receipt) error {
	ex.mu.Lock()
	defer ex.mu.Unlock()
	ex.owned.receipt = &done
	return ex.updateReceipt(ex.opts.Now(), false)
}

// Refresh replaces Alertmanager's files in the data directory with the node's current state, so that an
// Alertmanager can start in that directory at any time. It does nothing unless the directory had such files at the start.
// If it can't replace a file, it acts like [Exporter.Withdraw].
func (ex *Exporter) Refresh(c *config.Config, handovers []model.Handover) error {
	ex.mu.Lock()
	defer ex.mu.Unlock()
	if len(ex.owned.sums) == 0 {
		return nil
	}
	now := ex.opts.Now()
	var written []*model.Silence
	hasNewOmission := false
	for s := range ex.opts.Silences() {
		if !isOmitted(s, model.MillisOf(now)) {
			written = append(written, s)
		} else if ex.owned.receipt != nil && s.UpdatedAt > model.MillisOf(ex.owned.receipt.At) {
			hasNewOmission = true
		}
	}
	files, err := ex.encode(written, c, handovers, now)
	_ = ex.announce(files) // the files matter more, and updateReceipt reports a failure that lasts
	for _, name := range fileNames {
		if text, ok := files[name]; ok {
			err = errors.Join(err, ex.replace(name, text))
		}
	}
	if err != nil {
		err = errors.Join(err, ex.withdraw(ex.opts.DataDir))
	}
	// Without a receipt, the next start imports the node's own files, which can only cause an extra notification.
	return errors.Join(err, ex.updateReceipt(now, hasNewOmission))
}

// isOmitted reports whether Alertmanager doesn't get a silence. There, an until-resolved silence would outlast its
// alerts, and mute their next failure.
func isOmitted(s *model.Silence, now model.Millis) bool {
	return silence.IsUntilResolved(s) && !s.IsOver(now)
}

// encode returns the new content of the files by name. After an error, it still returns the other file.
func (ex *Exporter) encode(silences []*model.Silence, c *config.Config, handovers []model.Handover, now time.Time) (map[string][]byte, error) {
	files := make(map[string][]byte)
	slices.SortFunc(silences, func(a, b *model.Silence) int { return cmp.Compare(a.ID, b.ID) })
	text, silencesErr := EncodeSilences(silences)
	if silencesErr == nil {
		files[silencesFile] = slices.Concat(ex.owned.leftOut, text) // the last record of an ID wins
	}
	log := NewNotificationLog(c)
	for _, h := range handovers {
		log.Add(h)
	}
	text, logErr := log.Encode(now)
	if logErr == nil {
		files[notificationLogFile] = text
	}
	return files, errors.Join(silencesErr, logErr)
}

// replace writes one of Alertmanager's files, if its text has changed or it was withdrawn. The caller must hold ex.mu.
func (ex *Exporter) replace(name string, text []byte) error {
	path, sum := filepath.Join(ex.opts.DataDir, name), checksum(text)
	if ex.owned.sums[name] == sum && !exists(path+outdatedSuffix) {
		return nil
	}
	switch old, err := readFile(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case checksum(old) != ex.owned.sums[name]:
		return fmt.Errorf("%s: %w", name, errChanged)
	}
	if name == silencesFile {
		if err := ex.keepDamagedSilences(); err != nil {
			return err
		}
	}
	if err := ex.write(path, text, ex.owned.access); err != nil {
		return err
	}
	ex.owned.sums[name] = sum
	_ = os.Remove(path + outdatedSuffix) // there is usually none, and the next call tries again
	return nil
}

// keepDamagedSilences writes damagedSilencesFile, if the original is corrupt. The caller must hold ex.mu.
func (ex *Exporter) keepDamagedSilences() error {
	if ex.owned.damaged == nil {
		return nil
	}
	path := filepath.Join(ex.opts.DataDir, damagedSilencesFile)
	if err := ex.write(path, ex.owned.damaged, nil); err != nil {
		return err
	}
	ex.owned.damaged = nil
	ex.opts.Logger.Warn("Kept a copy of Alertmanager's damaged file", "file", path)
	return nil
}

// announce makes the receipt cover the files both before and after they are replaced. Otherwise the start after an
// interrupted update would take the node's own files for Alertmanager's, and expire the silences that they omit.
// The caller must hold ex.mu.
func (ex *Exporter) announce(files map[string][]byte) error {
	if ex.owned.receipt == nil {
		return nil
	}
	both := maps.Clone(ex.owned.sums)
	for name, sum := range checksums(files) {
		if sum != both[name] {
			both[name+nextSuffix] = sum
		}
	}
	if len(both) == len(ex.owned.sums) {
		return nil
	}
	return ex.writeReceipt(both, ex.owned.receipt.At)
}

// updateReceipt makes the receipt cover only the current files, once the import has finished. If it already does, only
// renewTime makes it write. The caller must hold ex.mu.
func (ex *Exporter) updateReceipt(now time.Time, renewTime bool) error {
	if ex.owned.receipt == nil || maps.Equal(ex.owned.receipt.Files, ex.owned.sums) && !renewTime {
		return nil
	}
	return ex.writeReceipt(maps.Clone(ex.owned.sums), now.UTC())
}

// writeReceipt replaces ReceiptFile. The caller must hold ex.mu.
func (ex *Exporter) writeReceipt(sums map[string]string, at time.Time) error {
	done := *ex.owned.receipt
	done.Files, done.At = sums, at
	text, err := json.MarshalIndent(done, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the import receipt: %w", err)
	}
	if err := ex.write(filepath.Join(ex.opts.DataDir, ReceiptFile), append(text, '\n'), nil); err != nil {
		return fmt.Errorf("write the import receipt: %w", err)
	}
	ex.owned.receipt = &done
	return nil
}
