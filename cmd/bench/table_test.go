package main

import (
	"fmt"
	"testing"
)

func TestRowHasMediansRatioAndVerdict(t *testing.T) {
	for _, c := range []struct {
		row                    row
		values, baselineValues []float64
		want                   string
	}{
		{row{"a", 0.25}, []float64{9, 1, 2}, []float64{6, 10}, "[a 8 2 0.25 ≤ 0.25 yes] false"},
		{row{"b", 2}, []float64{1.5}, []float64{0.5}, "[b 0.5 1.5 3 ≤ 2 NO] true"},
		{row{"c", 2}, []float64{3}, nil, "[c – 3 –  ] false"},
		{row{changeCost, 0}, []float64{3}, nil, "[" + changeCost + " – 3 – ≤ 2 NO] true"},
		{row{"d", 0}, []float64{0}, []float64{0}, "[d 0 0 –  ] false"},
	} {
		cells, missed := c.row.cells(c.values, c.baselineValues)
		if got := fmt.Sprint(cells, missed); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
