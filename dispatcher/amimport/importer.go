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

// The files of an Alertmanager's data folder, and ours that says which of them
// were taken over. They are read and never written.
const (
	oldSilences = "silences"
	oldLog      = "nflog"
	importDone  = "alertmanager-import.json"
)

// Times of an import.
const (
	// importAgain is when a proposal that was not taken is repeated.
	importAgain = time.Second
	// importLogEvery is how often it is logged that none was taken yet.
	importLogEvery = time.Minute
)

// maxOldFile bounds the size of a file that is taken over.
const maxOldFile = 1 << 30

// maxLeftOut bounds how many records that were not taken over are logged.
const maxLeftOut = 100

// Importer brings what an Alertmanager left in the data folder into the cluster. Until
// that is done it counts on this node, from before any configuration runs: nobody is to
// be notified of what is silenced, or again of what the Alertmanager has sent.
//
// It may be repeated, and done by several nodes with folders of their own: of a
// silence the one changed last counts, of a receiver's notifications the newest,
// as between Alertmanagers. What it has done is noted by the files' sums, so that
// a folder is taken over once, and again only if an Alertmanager has run on it
// since.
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

// imported is what the node's note says.
type imported struct {
	// Files are the SHA-256 of the files by name.
	Files         map[string]string `json:"files"`
	At            time.Time         `json:"at"`
	Silences      int               `json:"silences"`
	Notifications int               `json:"notifications"`
	LeftOut       int               `json:"left_out"`
}

// Start has the data count on this node, if there is any to take over, and starts the
// import. The returned channel is closed when that has ended.
func (t *Importer) Start(ctx context.Context) (ended <-chan struct{}) {
	done := make(chan struct{})
	files, err := t.files()
	if err != nil {
		t.opts.Logger.Error("an Alertmanager's data lies in the data folder and cannot be read; it is not taken over", "folder", t.opts.DataDir, "err", err)
	}
	if len(files) == 0 || t.noted(files) {
		close(done)
		return done
	}
	t.opts.Logger.Info("an Alertmanager's data lies in the data folder and is taken over; the files stay as they are", "folder", t.opts.DataDir)
	cmds, left, err := t.commands(files)
	if err != nil {
		t.opts.Logger.Error("the Alertmanager's notification log cannot be read yet; what it has sent may be sent again", "err", err)
	}
	t.say(left)
	t.opts.Inherited.Store(inherit(cmds))
	go func() {
		defer close(done)
		if err := t.run(ctx, files, left); err != nil && ctx.Err() == nil {
			t.opts.Logger.Error("it could not be noted that the Alertmanager's data was taken over; the next start does it again", "folder", t.opts.DataDir, "err", err)
		}
	}()
	return done
}

// files are the old files by name, whole.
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

// noted reports whether just these files were taken over before.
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

// run takes the files over, and repeats it until the cluster has taken all. said is
// what was said to be left out.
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
			if !slices.Equal(left, said) { // the cluster has another configuration
				t.say(left)
			}
			t.opts.Logger.Info("the Alertmanager's data was taken over", "silences", note.Silences, "notifications", note.Notifications, "left_out", note.LeftOut)
			return t.note(note, files)
		}
		if warned.IsZero() || time.Since(warned) >= importLogEvery {
			t.opts.Logger.Warn("the Alertmanager's data is not taken over yet; it is tried again", "err", err)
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

// commands bring the files in. Error: there is no configuration to read the log with; the
// silences are still returned.
func (t *Importer) commands(files map[string][]byte) ([]command.Command, []LeftOut, error) {
	cmds, left := t.silences(files[oldSilences])
	notifications, more, err := t.notifications(files[oldLog])
	return append(cmds, notifications...), append(left, more...), err
}

// silences are the commands that bring the old silences in, but for those that
// the cluster knows as well or better.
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
		return nil, nil, fmt.Errorf("load the configuration to read %s with: %w", oldLog, err)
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

// say logs what is not taken over.
func (t *Importer) say(left []LeftOut) {
	for i, l := range left {
		if i == maxLeftOut {
			t.opts.Logger.Warn("more of the Alertmanager's data was not taken over", "count", len(left)-i)
			break
		}
		t.opts.Logger.Warn("something of the Alertmanager's data was not taken over", "what", l.What, "why", l.Why)
	}
}

// note writes down what was taken over.
func (t *Importer) note(note imported, files map[string][]byte) error {
	note.At = t.opts.Now().UTC()
	note.Files = make(map[string]string)
	for name, text := range files {
		note.Files[name] = sumOf(text)
	}
	text, err := json.MarshalIndent(note, "", "  ")
	if err != nil {
		return fmt.Errorf("note what was taken over: %w", err)
	}
	if err := atomicfile.Write(filepath.Join(t.opts.DataDir, importDone), append(text, '\n')); err != nil {
		return fmt.Errorf("note what was taken over: %w", err)
	}
	return nil
}

func (t *Importer) millis() model.Millis { return model.MillisOf(t.opts.Now()) }

// inherit is what the commands would bring into the cluster.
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
