package formats_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"tocsin/cluster/datadir"
	"tocsin/dispatcher/alert"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

var freeze = flag.String("freeze", "", "version of a new release, whose files TestFreeze adds to testdata/formats")

const (
	alertsFile       = "alerts.wal"
	raftFile         = "raft.db"
	sampleConfigFile = "alertmanager.yml"
)

var atSampleTime = store.Options{NoSync: true, Now: func() time.Time { return sampleTime }}

// TestFreeze writes the files of a release, and checks that they cover every command, record and
// field. It keeps the files only with -freeze.
func TestFreeze(t *testing.T) {
	explainFailure(t)
	dir := t.TempDir()
	writeRelease(t, dir)
	checkRelease(t, dir)
	checkCoverage(t, dir)
	if *freeze != "" && !t.Failed() {
		check(t, addRelease(releasesDir, *freeze, dir))
	}
}

// addRelease copies the files in src to a new directory in parent.
func addRelease(parent, version, src string) error {
	if _, err := parseVersion(version); err != nil {
		return err
	}
	dir := filepath.Join(parent, version)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("a release is frozen only once: %w", err)
	}
	return os.CopyFS(dir, os.DirFS(src))
}

func TestReleaseIsFrozenOnce(t *testing.T) {
	parent := t.TempDir()
	check(t, addRelease(parent, "0.1.0", t.TempDir()))
	if err := addRelease(parent, "0.1.0", t.TempDir()); !errors.Is(err, fs.ErrExist) {
		t.Errorf("second addRelease = %v, want ErrExist", err)
	}
}

func checkCoverage(t *testing.T, dir string) {
	// The log, the state and the node's files are checked separately, because they share types.
	log, kinds := newDescription(), make(map[command.Kind]bool)
	for _, e := range readLog(t, dir) {
		if len(e.Data) == 0 {
			continue
		}
		envelope, err := command.Decode(e.Data, command.Version)
		check(t, err)
		for _, c := range envelope.Commands {
			log.add("", c)
			kinds[c.Kind()] = true
			if signed, ok := c.(command.Signed); ok && signed.Command != nil {
				kinds[signed.Command.Kind()] = true
			}
		}
	}
	for kind := command.Kind(1); kind.String() != "unknown"; kind++ {
		if !kinds[kind] {
			t.Errorf("no log entry has the command %v: add one in samples_test.go", kind)
		}
	}
	m := openMachine(t, unpack(t, dir, datadir.StateFile))
	for kind := model.RecordKind(1); kind.String() != "unknown"; kind++ {
		if m.View().RecordCount(kind) == 0 {
			t.Errorf("the state has no %v record: add one in samples_test.go", kind)
		}
	}
	for name, d := range map[string]*description{
		"the log":          log,
		"the state":        newDescription().addState(t, m),
		"the node's files": newDescription().addNode(t, dir),
	} {
		for _, field := range slices.Sorted(maps.Keys(d.isSet)) {
			if !d.isSet[field] {
				t.Errorf("%s is never set in %s: set it in samples_test.go", field, name)
			}
		}
	}
}

func writeRelease(t *testing.T, dir string) {
	tmp := t.TempDir()
	l := &sampleLog{t: t, machine: openMachine(t, filepath.Join(tmp, datadir.StateFile))}
	l.build()
	check(t, l.machine.Sync())

	raftDB, err := store.OpenRaftDB(filepath.Join(tmp, raftFile), fast)
	check(t, err)
	var lines []string
	for _, e := range l.entries {
		lines = append(lines, e.String())
		entry := &raft.Log{Index: e.Index, Term: e.Term, Data: e.Data, AppendedAt: sampleTime}
		check(t, raftDB.Write(func(db *raftboltdb.BoltStore) error { return db.StoreLog(entry) }))
	}
	check(t, raftDB.Close())
	writeLines(t, dir, "log.txt", lines)
	writeFile(t, dir, "state.snap", snapshotOf(t, l.machine))
	writeFile(t, dir, "backup.tar.gz", backupOf(t, l.machine, backup.Origin{Version: *freeze, Node: "node1", Created: sampleTime.Add(time.Hour)}))

	writeLocal(t, filepath.Join(tmp, datadir.LocalFile), &l.filler)
	for _, name := range []string{raftFile, datadir.StateFile, datadir.LocalFile} {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		w.Write(readFile(t, tmp, name))
		check(t, w.Close())
		writeFile(t, dir, name+".gz", b.Bytes())
	}
	writeAlerts(t, dir)
	check(t, filled[datadir.Identity](&l.filler).Save(dir))

	writeLines(t, dir, "state.txt", newDescription().addState(t, l.machine).lines)
	writeLines(t, dir, "node.txt", newDescription().addNode(t, dir).lines)
	writeLines(t, dir, "declarations.txt", declarations(t))
}

func backupOf(t *testing.T, m *fsm.Machine, origin backup.Origin) []byte {
	t.Helper()
	s, err := m.Snapshot()
	check(t, err)
	defer s.Release()
	var b bytes.Buffer
	_, err = backup.Write(&b, s, origin)
	check(t, err)
	return b.Bytes()
}

func writeLocal(t *testing.T, path string, f *filler) {
	local, err := store.OpenLocal(path, atSampleTime)
	check(t, err)
	check(t, local.SetConfigFileMark(sampleConfigFile, filled[model.ConfigFileMark](f)))
	local.Journal.PutSend(filled[model.Send](f))
	local.Journal.PutOverlay(filled[model.Overlay](f))
	signed := filled[command.Signed](f)
	signed.Command = filled[command.PutSilence](f)
	b, err := command.Encode(command.Envelope{Stamp: model.MillisOf(sampleTime), Commands: []command.Command{signed}})
	check(t, err)
	local.Journal.PutWrite(signed.Target, b)
	check(t, local.Journal.Sync(t.Context()))
	check(t, local.Close())
}

// writeAlerts saves a firing alert and one that has timed out, as a running node does.
func writeAlerts(t *testing.T, dir string) {
	var alerts []alert.Alert
	for name, left := range map[string]time.Duration{"Firing": time.Hour, "TimedOut": -time.Minute} {
		a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": name, "city": "Zürich"}))
		a.Annotations = alert.NewAnnotations(map[string]string{"summary": "Two\nlines"})
		a.GeneratorURL, a.Timeout = "http://prometheus.example.com/graph", left < 0
		a.StartsAt, a.UpdatedAt = sampleTime.Add(-time.Hour).UnixNano(), sampleTime.Add(-6*time.Minute).UnixNano()
		a.EndsAt = sampleTime.Add(left).UnixNano()
		if left < 0 {
			a.StartZone, a.EndZone = 8*60, -210
		}
		alerts = append(alerts, a)
	}
	memory := alert.NewStore(alert.Options{})
	saver := newSaver(t, dir, memory)
	defer memory.Subscribe(saver.Changed)()
	memory.Put(sampleTime.Add(-6*time.Minute), alerts)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	saver.Run(ctx) // writes the alerts as it stops
	if got := loadAlerts(t, dir); len(got) != len(alerts) {
		t.Fatalf("saved %d alerts, want %d", len(got), len(alerts))
	}
}
