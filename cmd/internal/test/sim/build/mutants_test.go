package main

import "testing"

// TestMutantsFit: what each mutant breaks stands in the tree as it is now, once.
// That the simulation notices is TestMutants of the package above, which takes
// minutes.
func TestMutantsFit(t *testing.T) {
	for _, m := range mutants {
		if _, err := writeOverlay(t.TempDir(), m.changes); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
	}
}
