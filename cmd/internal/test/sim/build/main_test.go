package main

import (
	"path/filepath"
	"strings"
	"testing"
)

// Without the patches, the simulation would pass without mutants, stalls and disk faults.
func TestPatchThatDoesNotFitIsAnError(t *testing.T) {
	err := build(options{
		out:     filepath.Join(t.TempDir(), "sim.test"),
		patches: []patch{{"go/runtime/proc.go", "text that no version of Go has", ""}},
	})
	if err == nil || !strings.Contains(err.Error(), "update the patch") {
		t.Errorf("build() = %v, want an error that asks to update the patch", err)
	}
}
