package formats_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tocsin/fsm"
	"tocsin/store"
)

const (
	root        = "../../../.."
	releasesDir = root + "/testdata/formats"
)

// fast opens files without fsync.
var fast = store.Options{NoSync: true}

// explainFailure tells the developer what to do if t fails.
func explainFailure(t *testing.T) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("A change to a released format needs an upgrade path. Do not replace the frozen files.\n" +
				`See "Formats and releases" in cmd/tocsin/docs/architecture.md.`)
		}
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, dir, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, name))
	check(t, err)
	return b
}

func writeFile(t *testing.T, dir, name string, b []byte) {
	t.Helper()
	check(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
}

func readLines(t *testing.T, dir, name string) []string {
	t.Helper()
	return strings.Split(strings.TrimSpace(string(readFile(t, dir, name))), "\n")
}

func writeLines(t *testing.T, dir, name string, lines []string) {
	t.Helper()
	writeFile(t, dir, name, []byte(strings.Join(lines, "\n")+"\n"))
}

// diff returns the lines that only before has, marked with "-", and those that only after has,
// marked with "+".
func diff(before, after []string) []string {
	return append(missing("- ", before, after), missing("+ ", after, before)...)
}

// missing returns the lines that are not in others, each with a prefix.
func missing(prefix string, lines, others []string) (out []string) {
	for _, line := range lines {
		if !slices.Contains(others, line) {
			out = append(out, prefix+line)
		}
	}
	return out
}

func gunzip(t *testing.T, b []byte) []byte {
	t.Helper()
	r, err := gzip.NewReader(bytes.NewReader(b))
	check(t, err)
	plain, err := io.ReadAll(r)
	check(t, err)
	return plain
}

// unpack decompresses a frozen database into a temporary directory, and returns its path.
func unpack(t *testing.T, dir, name string) string {
	t.Helper()
	tmp := t.TempDir()
	writeFile(t, tmp, name, gunzip(t, readFile(t, dir, name+".gz")))
	return filepath.Join(tmp, name)
}

// openMachine opens a state machine on the file at path, until the test ends.
func openMachine(t *testing.T, path string) *fsm.Machine {
	t.Helper()
	state, err := store.OpenState(path, fast)
	check(t, err)
	t.Cleanup(func() { state.Close() })
	m, err := fsm.Open(fsm.Options{State: state})
	check(t, err)
	t.Cleanup(func() { m.Close() })
	return m
}

func snapshotOf(t *testing.T, m *fsm.Machine) []byte {
	t.Helper()
	s, err := m.Snapshot()
	check(t, err)
	defer s.Release()
	var b bytes.Buffer
	_, err = s.WriteTo(&b)
	check(t, err)
	return b.Bytes()
}
