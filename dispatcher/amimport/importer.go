package amimport

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store/atomicfile"
)

// Files in the data directory. Alertmanager's own files are never modified.
const (
	oldSilences = "silences"
	oldLog      = "nflog"
	// receiptFile records which files have been imported.
	importDone = "alertmanager-import.json"
)

const (
	// retryInterval is the time between attempts to import.
	importAgain = time.Second
	// warnInterval is the minimum time between warnings about a failing import.
	importLogEvery = time.Minute
)

// maxFileBytes limits the size of a file to import.
const maxOldFile = 1 << 30

// maxLoggedSkips limits how many skipped records are logged individually.
const maxLeftOut = 100

// Importer imports the files that an Alertmanager has left in the data directory. Until the cluster
// has them, they take effect on this node alone, so that silenced alerts stay silenced and
// notifications are not repeated.
//
// An import is idempotent, and several nodes may each import their own directory. As between
// Alertmanagers, the most recently updated silence and the newest notification win. The checksums
// of imported files are recorded, so a directory is imported again only if an Alertmanager has
// since written to it.
type Importer struct {
	opts Options
}

// Proposer appends commands to the Raft log.
type Proposer interface {
	// Propose returns the result of each command once this node has applied them.
	Propose(ctx context.Context, cmds ...command.Command) ([]command.Result, error)
}

// Overlays holds the notifications that were sent without a quorum and are not in the ledger yet.
type Overlays interface {
	Overlays(model.DeliveryKey) []model.Overlay
}

// Options configures an [Importer]. All fields are required.
type Options struct {
	// DataDir is the directory that may contain Alertmanager's files.
	DataDir string
	// Retention is how long silences are kept after they end.
	Retention time.Duration
	// ConfigFile is used to interpret the notification log if the cluster has no configuration yet.
	ConfigFile string
	Load       config.Options

	Machine  *fsm.Machine
	Proposer Proposer
	Overlays Overlays
	// Ready is closed when the node is a member of a cluster and has caught up.
	Ready <-chan struct{}
	// Inherited holds Alertmanager's data from Start until the cluster has it, and is then set to nil.
	Inherited *atomic.Pointer[model.Inherited]

	Now    func() time.Time
	Logger *slog.Logger
}

// New returns an Importer. It reads no file before Start is called.
func New(o Options) *Importer {
	o.Load.Metrics = nil // the importer's integrations never send
	return &Importer{opts: o}
}

// receipt is the content of receiptFile.
type imported struct {
	// Files maps the name of each imported file to its SHA-256.
	Files         map[string]string `json:"files"`
	At            time.Time         `json:"at"`
	Silences      int               `json:"silences"`
	Notifications int               `json:"notifications"`
	LeftOut       int               `json:"left_out"`
}

// Start puts Alertmanager's data into effect on this node, and imports it into the cluster in the
// background. The returned channel is closed when the import has finished or ctx is canceled, or
// immediately if there is nothing to import.
func (t *Importer) Start(ctx context.Context) (ended <-chan struct{}) {
	done := make(chan struct{})
	files, err := t.files()
	if err != nil {
		t.opts.Logger.Error("Failed to read Alertmanager data; skipping import", "dir", t.opts.DataDir, "err", err)
	}
	if len(files) == 0 || t.noted(files) {
		close(done)
		return done
	}
	t.opts.Logger.Info("Importing Alertmanager data", "dir", t.opts.DataDir)
	cmds, left, err := t.commands(files)
	if err != nil {
		t.opts.Logger.Error("Failed to interpret Alertmanager's notification log; notifications may be repeated", "err", err)
	}
	t.say(left)
	t.opts.Inherited.Store(inherit(cmds))
	go func() {
		defer close(done)
		if err := t.run(ctx, files, left); err != nil && ctx.Err() == nil {
			t.opts.Logger.Error("Failed to record the Alertmanager import; it will be repeated at the next start", "dir", t.opts.DataDir, "err", err)
		}
	}()
	return done
}

// readFiles returns the contents of those of Alertmanager's files that exist, by name.
func (t *Importer) files() (map[string][]byte, error) {
	out := make(map[string][]byte)
	for _, name := range []string{oldSilences, oldLog} {
		text, err := readOld(filepath.Join(t.opts.DataDir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		out[name] = text
	}
	return out, nil
}

func readOld(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxOldFile+1))
	if err == nil && len(text) > maxOldFile {
		err = fmt.Errorf("%s is larger than 1 GiB", path)
	}
	return text, err
}

// isImported reports whether exactly these files have been imported before.
func (t *Importer) noted(files map[string][]byte) bool {
	text, err := os.ReadFile(filepath.Join(t.opts.DataDir, importDone))
	var note imported
	if err != nil || json.Unmarshal(text, &note) != nil || len(note.Files) != len(files) {
		return false
	}
	for name, text := range files {
		if note.Files[name] != sumOf(text) {
			return false
		}
	}
	return true
}

func sumOf(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// run imports files, retrying until the cluster has accepted everything. logged holds the skipped
// records that Start has already logged.
func (t *Importer) run(ctx context.Context, files map[string][]byte, said []LeftOut) error {
	select {
	case <-t.opts.Ready:
	case <-ctx.Done():
		return ctx.Err()
	}
	var warned time.Time
	for {
		note, left, err := t.once(ctx, files)
		if err == nil {
			t.opts.Inherited.Store(nil)
			if !slices.Equal(left, said) { // the cluster's configuration differs from the local file
				t.say(left)
			}
			t.opts.Logger.Info("Imported Alertmanager data", "silences", note.Silences, "notifications", note.Notifications, "skipped", note.LeftOut)
			return t.note(note, files)
		}
		if warned.IsZero() || time.Since(warned) >= importLogEvery {
			t.opts.Logger.Warn("Failed to import Alertmanager data; retrying", "err", err)
			warned = time.Now()
		}
		select {
		case <-time.After(importAgain):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (t *Importer) once(ctx context.Context, files map[string][]byte) (imported, []LeftOut, error) {
	cmds, left, err := t.commands(files)
	if err != nil {
		return imported{}, nil, err
	}
	note := imported{LeftOut: len(left)}
	for _, c := range cmds {
		if _, is := c.(command.PutSilence); is {
			note.Silences++
		} else {
			note.Notifications++
		}
	}
	return note, left, command.ProposeInBatches(ctx, t.opts.Proposer.Propose, cmds)
}

// commands returns the commands that import files. If no configuration is available to interpret
// the notification log, it returns an error along with the commands for the silences.
func (t *Importer) commands(files map[string][]byte) ([]command.Command, []LeftOut, error) {
	cmds, left := t.silences(files[oldSilences])
	notifications, more, err := t.notifications(files[oldLog])
	return append(cmds, notifications...), append(left, more...), err
}

// silenceCommands returns the commands that import Alertmanager's silences, except those of which
// the cluster has the same or a newer revision.
func (t *Importer) silences(text []byte) ([]command.Command, []LeftOut) {
	all, left, err := Silences(bytes.NewReader(text), t.millis(), model.Millis(t.opts.Retention.Milliseconds()))
	if err != nil {
		left = append(left, LeftOut{What: "the end of the file " + oldSilences, Why: err.Error()})
	}
	view := t.opts.Machine.View()
	var cmds []command.Command
	for _, s := range all {
		put := command.PutSilence{Silence: s}
		if have, ok := view.Silence(s.ID); ok {
			if have.UpdatedAt >= s.UpdatedAt {
				continue
			}
			put.BaseRev = have.Rev
		}
		if err := command.Validate(put); err != nil {
			left = append(left, LeftOut{What: s.ID, Why: err.Error()})
			continue
		}
		cmds = append(cmds, put)
	}
	return cmds, left
}

// notifications returns the commands that import Alertmanager's notification log.
func (t *Importer) notifications(text []byte) ([]command.Command, []LeftOut, error) {
	if len(text) == 0 {
		return nil, nil, nil
	}
	v, err := t.config()
	if err != nil {
		return nil, nil, err
	}
	loaded, err := config.Load(v, t.opts.Load)
	if err != nil {
		return nil, nil, fmt.Errorf("load the configuration to interpret %s: %w", oldLog, err)
	}
	all, left, err := Log(bytes.NewReader(text), bookOf(loaded), t.millis())
	if err != nil {
		left = append(left, LeftOut{What: "the end of the file " + oldLog, Why: err.Error()})
	}
	view := t.opts.Machine.View()
	var cmds []command.Command
	for i := range all {
		entry, _ := view.Entry(all[i].Key)
		overlay, news := all[i].Overlay(entry)
		if !news || overlay.SupersededBy(t.opts.Overlays.Overlays(all[i].Key)) {
			continue
		}
		merge := command.MergeOverlay{Overlay: overlay}
		if err := command.Validate(merge); err != nil {
			left = append(left, LeftOut{What: all[i].Key.String(), Why: err.Error()})
			continue
		}
		cmds = append(cmds, merge)
	}
	return cmds, left, nil
}

func bookOf(c *config.Config) Book {
	return Book{Routes: c.Routes, Identity: func(receiver, typ string, idx int) (string, bool) {
		r := c.Receivers[receiver]
		if r == nil {
			return "", false
		}
		for _, i := range r.Integrations {
			if i.Name() == typ && i.Index() == idx {
				return i.Identity(), true
			}
		}
		return "", false
	}}
}

// logSkipped logs the records that are not imported.
func (t *Importer) say(left []LeftOut) {
	for i, l := range left {
		if i == maxLeftOut {
			t.opts.Logger.Warn("Skipped more Alertmanager records during import", "count", len(left)-i)
			break
		}
		t.opts.Logger.Warn("Skipped an Alertmanager record during import", "record", l.What, "reason", l.Why)
	}
}

// writeReceipt records that files have been imported.
func (t *Importer) note(note imported, files map[string][]byte) error {
	note.At = t.opts.Now().UTC()
	note.Files = make(map[string]string)
	for name, text := range files {
		note.Files[name] = sumOf(text)
	}
	text, err := json.MarshalIndent(note, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the import receipt: %w", err)
	}
	if err := atomicfile.Write(filepath.Join(t.opts.DataDir, importDone), append(text, '\n')); err != nil {
		return fmt.Errorf("write the import receipt: %w", err)
	}
	return nil
}

func (t *Importer) millis() model.Millis { return model.MillisOf(t.opts.Now()) }

// inheritedFrom returns the data that cmds would import.
func inherit(cmds []command.Command) *model.Inherited {
	in := model.NewInherited()
	for _, c := range cmds {
		switch c := c.(type) {
		case command.PutSilence:
			in.Silences[c.Silence.ID] = &c.Silence
		case command.MergeOverlay:
			in.Sent[c.Overlay.Key] = c.Overlay
		}
	}
	return in
}

// config returns the configuration with which to interpret the notification log.
func (t *Importer) config() (*model.ConfigVersion, error) {
	if active := t.opts.Machine.View().Config(); active != nil {
		return active, nil
	}
	return config.Bundle(t.opts.ConfigFile)
}
