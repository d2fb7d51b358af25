package main

import (
	"fmt"
	"io"
	"slices"
	"testing"
)

func TestSawtoothIsFlatAndGrowthIsNot(t *testing.T) {
	saw, ramp := &gauge{name: "saw", summarize: slices.Max[sample]}, &gauge{name: "ramp", summarize: slices.Max[sample]}
	for i := range 30 {
		saw.samples, ramp.samples = append(saw.samples, float64(2+i%7)), append(ramp.samples, float64(i))
	}
	if err := checkFlat([]*gauge{saw, ramp}, io.Discard); fmt.Sprint(err) != "not flat: ramp" {
		t.Errorf("checkFlat() = %v, want an error that names only the ramp", err)
	}
}
