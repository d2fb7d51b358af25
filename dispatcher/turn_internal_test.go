package dispatcher

import (
	"testing"
	"time"
)

// The turn of a node whose rank changes while it waits. Times count from the start of the turns.
func TestDegradedTurn(t *testing.T) {
	const wait = 15 * time.Second
	from := time.Now()
	type look struct {
		at   time.Duration
		rank int
		turn time.Duration
	}
	for name, steps := range map[string][]look{
		"stays":              {{0, 2, 30 * time.Second}, {20 * time.Second, 2, 30 * time.Second}},
		"falls back":         {{0, 1, 15 * time.Second}, {5 * time.Second, 2, 30 * time.Second}},
		"first at last":      {{0, 3, 45 * time.Second}, {40 * time.Second, 0, 40 * time.Second}},
		"in time":            {{0, 2, 30 * time.Second}, {0, 1, 15 * time.Second}},
		"behind a late one":  {{0, 3, 45 * time.Second}, {25 * time.Second, 1, 40 * time.Second}, {30 * time.Second, 1, 40 * time.Second}},
		"as late as it was":  {{0, 3, 45 * time.Second}, {40 * time.Second, 1, 45 * time.Second}},
		"counted again":      {{0, 3, 45 * time.Second}, {5 * time.Second, 2, 35 * time.Second}, {20 * time.Second, 1, 35 * time.Second}},
		"up, down, up again": {{0, 1, 15 * time.Second}, {20 * time.Second, 0, 15 * time.Second}, {21 * time.Second, 2, 30 * time.Second}, {22 * time.Second, 1, 30 * time.Second}},
	} {
		var turn degradedTurn
		for i, l := range steps {
			if got := turn.startsAt(l.rank, from, from.Add(l.at), wait).Sub(from); got != l.turn {
				t.Errorf("%s: step %d: the turn of rank %d is at %v, want %v", name, i, l.rank, got, l.turn)
			}
		}
	}
}
