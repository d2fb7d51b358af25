package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// patch replaces oldText with newText. oldText must occur exactly once in the file.
type patch struct {
	// file is relative to the module root, or to GOROOT/src if it starts with "go/".
	file             string
	oldText, newText string
}

// writeOverlay writes patched copies of the files to dir, and returns the path of the overlay file
// that lists them.
func writeOverlay(dir string, patches []patch) (string, error) {
	roots, err := goEnv("GOROOT", "GOMOD")
	if err != nil {
		return "", err
	}
	texts := make(map[string]string)
	for _, c := range patches {
		path := filepath.Join(filepath.Dir(roots[1]), c.file)
		if rest, ok := strings.CutPrefix(c.file, "go/"); ok {
			path = filepath.Join(roots[0], "src", rest)
		}
		if _, ok := texts[path]; !ok {
			b, err := os.ReadFile(path)
			if err != nil {
				return "", err
			}
			texts[path] = string(b)
		}
		if n := strings.Count(texts[path], c.oldText); n != 1 {
			return "", fmt.Errorf("%s has %d occurrences of %q, want 1: update the patch", path, n, c.oldText)
		}
		texts[path] = strings.Replace(texts[path], c.oldText, c.newText, 1)
	}
	replace := make(map[string]string)
	for path, text := range texts {
		to := filepath.Join(dir, fmt.Sprintf("%d.go", len(replace)))
		if err := os.WriteFile(to, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[path] = to
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, b, 0o600)
}

func goEnv(names ...string) ([]string, error) {
	b, err := exec.Command("go", append([]string{"env"}, names...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	return strings.Split(strings.TrimSpace(string(b)), "\n"), nil
}
