package e2e_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

// holds reports which of some texts a node has in its memory or in its data folder:
// whatever it was sent, in any form that it could read.
func holds(t *testing.T, n *testkit.Node, texts ...string) (found []string) {
	t.Helper()
	has := make(map[string]bool)
	look := func(b []byte) {
		for _, text := range texts {
			has[text] = has[text] || bytes.Contains(b, []byte(text))
		}
	}
	if n.Running() {
		if err := readMemory(n.PID(), look); err != nil {
			t.Fatalf("read the memory of %s: %v", n.Name, err)
		}
	}
	err := filepath.WalkDir(n.Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		b, err := os.ReadFile(path)
		look(b)
		return err
	})
	if err != nil && !os.IsNotExist(err) { // it goes on writing
		t.Fatalf("read the folder of %s: %v", n.Name, err)
	}
	for _, text := range texts {
		if has[text] {
			found = append(found, text)
		}
	}
	return found
}

// readMemory shows all that a process has written to its memory, in pieces.
func readMemory(pid int, look func([]byte)) error {
	maps, err := os.Open(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return err
	}
	defer maps.Close()
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", pid))
	if err != nil {
		return err
	}
	defer memory.Close()
	const overlap = 1 << 10 // longer than any text that is looked for
	piece := make([]byte, 4<<20)
	lines := bufio.NewScanner(maps)
	for lines.Scan() {
		var from, to int64
		var rights string
		if _, err := fmt.Sscanf(lines.Text(), "%x-%x %s", &from, &to, &rights); err != nil || !strings.HasPrefix(rights, "rw") {
			continue
		}
		for at := from; at < to; at += int64(len(piece) - overlap) {
			n, _ := memory.ReadAt(piece[:min(int64(len(piece)), to-at)], at) // what is gone by now holds nothing
			look(piece[:n])
		}
	}
	return lines.Err()
}
