package model_test

import (
	"strings"
	"testing"

	"tocsin/fsm/model"
)

func TestFindDivergence(t *testing.T) {
	for _, c := range []struct {
		checksums string // one letter for each of the nodes a, b, c…
		members   int
		want      string // part of the problem; empty if there is none
	}{
		{"x", 1, ""},
		{"xx", 3, ""},
		{"xxx", 3, ""},
		{"xyx", 3, "the state of b differs from the majority's"},
		{"xxyxz", 5, "the state of c, e differs from the majority's"},
		{"xy", 2, "the states of a, b differ, and no majority agrees"},
		{"xy", 3, "the states of a, b differ, and no majority agrees"},
		{"xyz", 3, "the states of a, b, c differ, and no majority agrees"},
		{"xxyy", 4, "the states of a, b, c, d differ, and no majority agrees"},
		{"xxy", 5, "the states of a, b, c differ, and no majority agrees"},
	} {
		var compared []model.ComparedNode
		for i, sum := range c.checksums {
			name := string(rune('a' + i))
			compared = append(compared, model.ComparedNode{ID: model.NodeID(name), Name: name, Checksum: string(sum)})
		}
		d := model.FindDivergence(7, compared, c.members)
		if (d == nil) != (c.want == "") || d != nil && (!strings.Contains(d.Problem, c.want) || d.Majority == strings.Contains(c.want, "no majority")) {
			t.Errorf("%s of %d members: got %+v, want %q", c.checksums, c.members, d, c.want)
		}
	}
}
