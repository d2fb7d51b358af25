package formats_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"tocsin/cluster/datadir"
	"tocsin/cluster/recovery"
	"tocsin/dispatcher/alert"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
	"tocsin/store"
)

// TestReleases reads the files of every release, and writes them again where the bytes matter.
func TestReleases(t *testing.T) {
	for _, version := range releases(t) {
		t.Run(version, func(t *testing.T) {
			explainFailure(t)
			checkRelease(t, filepath.Join(releasesDir, version))
		})
	}
}

// releases returns the frozen versions, oldest first.
func releases(t *testing.T) (versions []string) {
	t.Helper()
	entries, err := os.ReadDir(releasesDir)
	check(t, err)
	numbers := make(map[string][]int)
	for _, e := range entries {
		if e.IsDir() {
			numbers[e.Name()], err = parseVersion(e.Name())
			check(t, err)
			versions = append(versions, e.Name())
		}
	}
	if len(versions) == 0 {
		t.Fatalf("%s has no release", releasesDir)
	}
	slices.SortFunc(versions, func(a, b string) int { return slices.Compare(numbers[a], numbers[b]) })
	return versions
}

func parseVersion(s string) ([]int, error) {
	var major, minor, patch int
	fmt.Sscanf(s, "%d.%d.%d", &major, &minor, &patch)
	if s != fmt.Sprintf("%d.%d.%d", major, minor, patch) {
		return nil, fmt.Errorf("%q is not a version such as 0.1.0", s)
	}
	return []int{major, minor, patch}, nil
}

func checkRelease(t *testing.T, dir string) {
	t.Run("log encoding", func(t *testing.T) { checkEncoding(t, dir) })
	t.Run("log replay", func(t *testing.T) { checkReplay(t, dir) })
	t.Run("snapshot", func(t *testing.T) {
		m := fsmtest.NewLog(t).Machine
		check(t, m.Restore(bytes.NewReader(readFile(t, dir, "state.snap"))))
		checkState(t, dir, m)
	})
	t.Run("backup", func(t *testing.T) { checkBackup(t, dir) })
	t.Run("state.db", func(t *testing.T) { checkState(t, dir, openMachine(t, unpack(t, dir, datadir.StateFile))) })
	t.Run("raft.db", func(t *testing.T) { checkRaftDB(t, dir) })
	t.Run("node files", func(t *testing.T) { checkNode(t, dir) })
}

// logEntry is a line of log.txt: an entry, and the state hash after it.
type logEntry struct {
	fsm.LogEntry
	hash uint64
}

func (e logEntry) String() string {
	return fmt.Sprintf("%d %d %016x 0x%x", e.Index, e.Term, e.hash, e.Data)
}

func readLog(t *testing.T, dir string) (entries []logEntry) {
	t.Helper()
	for _, line := range readLines(t, dir, "log.txt") {
		var e logEntry
		var data string
		_, err := fmt.Sscanf(line, "%d %d %x %s", &e.Index, &e.Term, &e.hash, &data)
		check(t, err)
		e.Data, err = hex.DecodeString(strings.TrimPrefix(data, "0x"))
		check(t, err)
		entries = append(entries, e)
	}
	return entries
}

// checkEncoding checks that old commands are still proposed in the same bytes and with the same
// version, so that the old release can apply them during an upgrade.
func checkEncoding(t *testing.T, dir string) {
	for _, e := range readLog(t, dir) {
		if len(e.Data) == 0 {
			continue
		}
		envelope, err := command.Decode(e.Data, command.Version)
		check(t, err)
		part, err := command.NewPart(envelope.Commands)
		check(t, err)
		b, err := command.Join(envelope.Stamp, envelope.Proposer, []command.Part{part})
		check(t, err)
		if !bytes.Equal(b, e.Data) {
			t.Fatalf("entry %d (%v) is now written as\n%x, want\n%x", e.Index, envelope.Commands[0].Kind(), b, e.Data)
		}
	}
}

func checkReplay(t *testing.T, dir string) {
	m := fsmtest.NewLog(t).Machine
	for _, e := range readLog(t, dir) {
		results, err := m.ApplyBatch([]fsm.LogEntry{e.LogEntry})
		check(t, err)
		if got := m.View().StateHash(); got != e.hash {
			t.Fatalf("state hash after entry %d = %016x, want %016x; results: %+v", e.Index, got, e.hash, results[0])
		}
	}
	checkState(t, dir, m)
}

// checkState checks that m holds the release's state, and writes the same snapshot of it.
func checkState(t *testing.T, dir string, m *fsm.Machine) {
	t.Helper()
	checkDescription(t, dir, "state.txt", newDescription().addState(t, m))
	if !bytes.Equal(snapshotOf(t, m), readFile(t, dir, "state.snap")) {
		t.Error("the snapshot of the state differs from state.snap")
	}
}

func checkDescription(t *testing.T, dir, name string, d *description) {
	t.Helper()
	if lines := diff(readLines(t, dir, name), d.lines); len(lines) > 0 {
		t.Errorf("the content differs from %s:\n%s", name, strings.Join(lines, "\n"))
	}
}

func checkBackup(t *testing.T, dir string) {
	archive := readFile(t, dir, "backup.tar.gz")
	m, manifest := checkRestore(t, archive)
	checkState(t, dir, m)

	// The compressed bytes depend on the version of Go, so only the tar archives are compared.
	again := backupOf(t, m, backup.Origin{Version: manifest.Version, Node: manifest.Node, Created: manifest.Created})
	if !bytes.Equal(gunzip(t, again), gunzip(t, archive)) {
		t.Error("a new backup of the state differs from backup.tar.gz")
	}
}

// checkRestore checks that a new cluster and a running one can restore the archive. It returns the
// archive's state and manifest.
func checkRestore(t *testing.T, archive []byte) (*fsm.Machine, backup.Manifest) {
	manifest, err := backup.Check(bytes.NewReader(archive), backup.Key{})
	check(t, err)
	m := fsmtest.NewLog(t).Machine
	_, err = backup.Read(bytes.NewReader(archive), backup.Key{}, func(_ backup.Manifest, r io.Reader) error { return m.Restore(r) })
	check(t, err)

	dataDir := recovery.DataDir{Path: t.TempDir()}
	_, err = backup.Read(bytes.NewReader(archive), backup.Key{}, func(_ backup.Manifest, r io.Reader) error {
		_, err := dataDir.Bootstrap(r, func(*fsm.View, []recovery.Member) error { return nil })
		return err
	})
	check(t, err)
	bootstrapped, err := dataDir.FinalState()
	check(t, err)

	// A running cluster restores a backup by proposing commands.
	live := fsmtest.NewLog(t)
	live.Bootstrap("other")
	plan := backup.PlanRestore(live.Machine.View(), m.View(), backup.RestoreOptions{Now: manifest.Created, Tokens: true})
	if plan.Config == nil {
		t.Fatal("the restore has no configuration")
	}
	live.MustApply(append(plan.Commands, *plan.Config)...)
	summary := func(v *fsm.View) string {
		return fmt.Sprintf("configuration %x, %d silences, %d API tokens", v.Config().SHA256, v.SilenceCount(), v.RecordCount(model.RecordAPIToken))
	}
	if got, want := summary(live.Machine.View()), summary(m.View()); got != want {
		t.Errorf("a running cluster restored %s, want %s", got, want)
	}
	if got, want := summary(bootstrapped), summary(m.View()); got != want {
		t.Errorf("a new cluster restored %s, want %s", got, want)
	}
	return m, manifest
}

func checkRaftDB(t *testing.T, dir string) {
	db, err := store.OpenRaftDB(unpack(t, dir, raftFile), fast)
	check(t, err)
	defer db.Close()
	for _, e := range readLog(t, dir) {
		var got raft.Log
		check(t, db.Read(func(db *raftboltdb.BoltStore) error { return db.GetLog(e.Index, &got) }))
		if got.Term != e.Term || !bytes.Equal(got.Data, e.Data) {
			t.Errorf("entry %d differs from log.txt", e.Index)
		}
	}
}

func checkNode(t *testing.T, dir string) {
	checkDescription(t, dir, "node.txt", newDescription().addNode(t, dir))

	// Nodes also send each other alerts in the encoding of alerts.wal.
	file := readFile(t, dir, alertsFile)
	for _, a := range loadAlerts(t, dir) {
		if !bytes.Contains(file, alert.AppendWire(nil, &a)) {
			t.Errorf("the encoding of alert %v differs from %s", a.Labels, alertsFile)
		}
	}
}
