package main

import (
	"fmt"
	"slices"
)

// sample holds one value for each run of a measurement. It is empty if nothing was measured.
type sample []float64

// String returns the range of the values, such as "48–122", or a dash if there are none.
func (s sample) String() string {
	if len(s) == 0 {
		return "–"
	}
	low, high := formatNumber(slices.Min(s)), formatNumber(slices.Max(s))
	if low == high {
		return low
	}
	return low + "–" + high
}

// median returns the median of s, which must not be empty.
func (s sample) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

// formatNumber rounds v to three significant digits, but keeps all digits before the decimal point.
func formatNumber(v float64) string {
	if v < 100 {
		return fmt.Sprintf("%.3g", v)
	}
	return fmt.Sprintf("%.0f", v)
}
