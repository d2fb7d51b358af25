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
	silencesFile        = "silences"
	notificationLogFile = "nflog"
	// receiptFile records which files have been imported.
	receiptFile = "alertmanager-import.json"
)

const (
	// retryInterval is the time between attempts to import.
	retryInterval = time.Second
	// warnInterval is the minimum time between warnings about a failing import.
	warnInterval = time.Minute
)

// maxFileBytes limits the size of a file to import.
const maxFileBytes = 1 << 30

// maxLoggedSkips limits how many skipped records are logged individually.
const maxLoggedSkips = 100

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
type receipt struct {
	// Files maps the name of each imported file to its SHA-256.
	Files         map[string]string `json:"files"`
	At            time.Time         `json:"at"`
	Silences      int               `json:"silences"`
	Notifications int               `json:"notifications"`
	Skipped       int               `json:"left_out"`
}

// Start puts Alertmanager's data into effect on this node, and imports it into the cluster in the
// background. The returned channel is closed when the import has finished or ctx is canceled, or
// immediately if there is nothing to import.
func (im *Importer) Start(ctx context.Context) (ended <-chan struct{}) {
	done := make(chan struct{})
	files, err := im.readFiles()
	if err != nil {
		im.opts.Logger.Error("Failed to read Alertmanager data; skipping import", "dir", im.opts.DataDir, "err", err)
	}
	if len(files) == 0 || im.isImported(files) {
		close(done)
		return done
	}
	im.opts.Logger.Info("Importing Alertmanager data", "dir", im.opts.DataDir)
	cmds, skips, err := im.commands(files)
	if err != nil {
		im.opts.Logger.Error("Failed to interpret Alertmanager's notification log; notifications may be repeated", "err", err)
	}
	im.logSkipped(skips)
	im.opts.Inherited.Store(inheritedFrom(cmds))
	go func() {
		defer close(done)
		if err := im.run(ctx, files, skips); err != nil && ctx.Err() == nil {
			im.opts.Logger.Error("Failed to record the Alertmanager import; it will be repeated at the next start", "dir", im.opts.DataDir, "err", err)
		}
	}()
	return done
}

// readFiles returns the contents of those of Alertmanager's files that exist, by name.
func (im *Importer) readFiles() (map[string][]byte, error) {
	out := make(map[string][]byte)
	for _, name := range []string{silencesFile, notificationLogFile} {
		text, err := readFile(filepath.Join(im.opts.DataDir, name))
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

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err == nil && len(text) > maxFileBytes {
		err = fmt.Errorf("%s is larger than 1 GiB", path)
	}
	return text, err
}

// isImported reports whether exactly these files have been imported before.
func (im *Importer) isImported(files map[string][]byte) bool {
	text, err := os.ReadFile(filepath.Join(im.opts.DataDir, receiptFile))
	var done receipt
	if err != nil || json.Unmarshal(text, &done) != nil || len(done.Files) != len(files) {
		return false
	}
	for name, text := range files {
		if done.Files[name] != checksum(text) {
			return false
		}
	}
	return true
}

func checksum(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// run imports files, retrying until the cluster has accepted everything. logged holds the skipped
// records that Start has already logged.
func (im *Importer) run(ctx context.Context, files map[string][]byte, logged []skipped) error {
	select {
	case <-im.opts.Ready:
	case <-ctx.Done():
		return ctx.Err()
	}
	var warned time.Time
	for {
		done, skips, err := im.importOnce(ctx, files)
		if err == nil {
			im.opts.Inherited.Store(nil)
			if !slices.Equal(skips, logged) { // the cluster's configuration differs from the local file
				im.logSkipped(skips)
			}
			im.opts.Logger.Info("Imported Alertmanager data", "silences", done.Silences, "notifications", done.Notifications, "skipped", done.Skipped)
			return im.writeReceipt(done, files)
		}
		if warned.IsZero() || time.Since(warned) >= warnInterval {
			im.opts.Logger.Warn("Failed to import Alertmanager data; retrying", "err", err)
			warned = time.Now()
		}
		select {
		case <-time.After(retryInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (im *Importer) importOnce(ctx context.Context, files map[string][]byte) (receipt, []skipped, error) {
	cmds, skips, err := im.commands(files)
	if err != nil {
		return receipt{}, nil, err
	}
	done := receipt{Skipped: len(skips)}
	for _, c := range cmds {
		if _, is := c.(command.PutSilence); is {
			done.Silences++
		} else {
			done.Notifications++
		}
	}
	return done, skips, command.ProposeInBatches(ctx, im.opts.Proposer.Propose, cmds)
}

// commands returns the commands that import files. If no configuration is available to interpret
// the notification log, it returns an error along with the commands for the silences.
func (im *Importer) commands(files map[string][]byte) ([]command.Command, []skipped, error) {
	cmds, skips := im.silenceCommands(files[silencesFile])
	notifications, more, err := im.notificationCommands(files[notificationLogFile])
	return append(cmds, notifications...), append(skips, more...), err
}

// silenceCommands returns the commands that import Alertmanager's silences, except those of which
// the cluster has the same or a newer revision.
func (im *Importer) silenceCommands(text []byte) ([]command.Command, []skipped) {
	all, skips, err := readSilences(bytes.NewReader(text), im.nowMillis(), model.Millis(im.opts.Retention.Milliseconds()))
	if err != nil {
		skips = append(skips, skipped{Record: "the end of the file " + silencesFile, Reason: err.Error()})
	}
	view := im.opts.Machine.View()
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
			skips = append(skips, skipped{Record: s.ID, Reason: err.Error()})
			continue
		}
		cmds = append(cmds, put)
	}
	return cmds, skips
}

// notificationCommands returns the commands that import Alertmanager's notification log.
func (im *Importer) notificationCommands(text []byte) ([]command.Command, []skipped, error) {
	if len(text) == 0 {
		return nil, nil, nil
	}
	v, err := im.config()
	if err != nil {
		return nil, nil, err
	}
	loaded, err := config.Load(v, im.opts.Load)
	if err != nil {
		return nil, nil, fmt.Errorf("load the configuration to interpret %s: %w", notificationLogFile, err)
	}
	all, skips, err := readNotifications(bytes.NewReader(text), newKeyMapper(loaded), im.nowMillis())
	if err != nil {
		skips = append(skips, skipped{Record: "the end of the file " + notificationLogFile, Reason: err.Error()})
	}
	view := im.opts.Machine.View()
	var cmds []command.Command
	for i := range all {
		entry, _ := view.Entry(all[i].Key)
		overlay, isNewer := all[i].overlay(entry)
		if !isNewer || overlay.SupersededBy(im.opts.Overlays.Overlays(all[i].Key)) {
			continue
		}
		merge := command.MergeOverlay{Overlay: overlay}
		if err := command.Validate(merge); err != nil {
			skips = append(skips, skipped{Record: all[i].Key.String(), Reason: err.Error()})
			continue
		}
		cmds = append(cmds, merge)
	}
	return cmds, skips, nil
}

func newKeyMapper(c *config.Config) keyMapper {
	return keyMapper{Routes: c.Routes, Identity: func(receiver, typ string, idx int) (string, bool) {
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
func (im *Importer) logSkipped(skips []skipped) {
	for i, l := range skips {
		if i == maxLoggedSkips {
			im.opts.Logger.Warn("Skipped more Alertmanager records during import", "count", len(skips)-i)
			break
		}
		im.opts.Logger.Warn("Skipped an Alertmanager record during import", "record", l.Record, "reason", l.Reason)
	}
}

// writeReceipt records that files have been imported.
func (im *Importer) writeReceipt(done receipt, files map[string][]byte) error {
	done.At = im.opts.Now().UTC()
	done.Files = make(map[string]string)
	for name, text := range files {
		done.Files[name] = checksum(text)
	}
	text, err := json.MarshalIndent(done, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the import receipt: %w", err)
	}
	if err := atomicfile.Write(filepath.Join(im.opts.DataDir, receiptFile), append(text, '\n')); err != nil {
		return fmt.Errorf("write the import receipt: %w", err)
	}
	return nil
}

func (im *Importer) nowMillis() model.Millis { return model.MillisOf(im.opts.Now()) }

// inheritedFrom returns the data that cmds would import.
func inheritedFrom(cmds []command.Command) *model.Inherited {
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
func (im *Importer) config() (*model.ConfigVersion, error) {
	if active := im.opts.Machine.View().Config(); active != nil {
		return active, nil
	}
	return config.Bundle(im.opts.ConfigFile)
}
