package main

import "testing"

// TestMutantsFit checks that every mutant's patches still apply. The simulation's TestMutants,
// which takes minutes, checks that the mutants are caught.
func TestMutantsFit(t *testing.T) {
	for _, m := range mutants {
		if _, err := writeOverlay(t.TempDir(), m.patches); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
	}
}
