package peers

import (
	"testing"
	"time"
)

func TestLag(t *testing.T) {
	// The other node applies one entry per second. In want, B is a probe that finds the node behind.
	for _, tt := range []struct {
		name    string
		applied func(second uint64) uint64
		want    string
	}{
		{"always a moment late", func(s uint64) uint64 { return s - 3 }, "...................."},
		{"stuck", func(uint64) uint64 { return 99 }, "......BBBBBBBBBBBBBB"},
		{"always far behind", func(s uint64) uint64 { return s - 15 }, "......BBBBBBBBBBBBBB"},
		{"stuck for 20 s", func(s uint64) uint64 {
			if s < 120 {
				return 99
			}
			return s - 1
		}, "......BBBBB........."},
	} {
		var l lag
		got := ""
		for s := uint64(100); s < 140; s += 2 {
			l = l.observe(tt.applied(s), s, time.Unix(int64(s), 0))
			got += map[bool]string{true: "B", false: "."}[l.isBehind]
		}
		if got != tt.want {
			t.Errorf("%s: probes = %s, want %s", tt.name, got, tt.want)
		}
		if l.observe(0, 200, time.Unix(200, 0)).isBehind {
			t.Errorf("%s: the node is behind as soon as it returns from an absence", tt.name)
		}
	}
}
