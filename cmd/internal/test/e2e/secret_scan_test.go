//go:build system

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

// findInNode returns the texts that occur in n's memory or data directory.
func findInNode(t *testing.T, n *testkit.Node, texts ...string) (found []string) {
	t.Helper()
	has := make(map[string]bool)
	visit := func(b []byte) {
		for _, text := range texts {
			has[text] = has[text] || bytes.Contains(b, []byte(text))
		}
	}
	if n.Running() {
		if err := readMemory(n.PID(), visit); err != nil {
			t.Fatalf("read the memory of %s: %v", n.Name, err)
		}
	}
	err := filepath.WalkDir(n.Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		b, err := os.ReadFile(path)
		visit(b)
		return err
	})
	if err != nil && !os.IsNotExist(err) { // the node may remove files meanwhile
		t.Fatalf("read the directory of %s: %v", n.Name, err)
	}
	for _, text := range texts {
		if has[text] {
			found = append(found, text)
		}
	}
	return found
}

// readMemory calls visit with overlapping chunks of the writable memory of a process.
func readMemory(pid int, visit func([]byte)) error {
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
	const overlap = 1 << 10 // longer than any search text
	chunk := make([]byte, 4<<20)
	lines := bufio.NewScanner(maps)
	for lines.Scan() {
		var from, to int64
		var perms string
		if _, err := fmt.Sscanf(lines.Text(), "%x-%x %s", &from, &to, &perms); err != nil || !strings.HasPrefix(perms, "rw") {
			continue
		}
		for at := from; at < to; at += int64(len(chunk) - overlap) {
			n, _ := memory.ReadAt(chunk[:min(int64(len(chunk)), to-at)], at) // the region may be unmapped by now
			visit(chunk[:n])
		}
	}
	return lines.Err()
}
