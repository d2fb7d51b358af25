package main

import (
	"fmt"
	"io"
	"slices"
	"testing"
)

func TestRowHasMediansRatioAndVerdict(t *testing.T) {
	for want, got := range map[string][]any{
		"[a 8 2 0.25 ≤ 2 yes]": row{"a", 2}.cells([]float64{9, 1, 2}, []float64{6, 10}),
		"[b – 3 – ≤ 2 NO]":     row{"b", 2}.cells([]float64{3}, nil),
		"[c 0 0 –  ]":          row{"c", 0}.cells([]float64{0}, []float64{0}),
	} {
		if fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, args := range [][]string{{"-rows", "post,x"}, {"-repeats", "0"}, {"argument"}, {"-unknown"}} {
		if _, err := parse(args, io.Discard); err == nil {
			t.Errorf("%q is taken", args)
		}
	}
}

func TestSawtoothIsFlatAndGrowthIsNot(t *testing.T) {
	saw, ramp := &gauge{name: "saw", level: slices.Max[[]float64]}, &gauge{name: "ramp", level: slices.Max[[]float64]}
	for i := range 30 {
		saw.samples, ramp.samples = append(saw.samples, float64(2+i%7)), append(ramp.samples, float64(i))
	}
	if err := judge([]*gauge{saw, ramp}, io.Discard); fmt.Sprint(err) != "not flat: ramp" {
		t.Errorf("verdict: %v", err)
	}
}
