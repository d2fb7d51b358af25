package cli

import (
	"slices"
	"testing"

	"tocsin/httpapi/doctor"
)

func TestJoinNodes(t *testing.T) {
	check := func(node, finding string) doctor.Check {
		return doctor.Check{Node: node, Result: doctor.Fail, Finding: finding}
	}
	got := joinNodes([]doctor.Check{check("a", "no file"), check("a", "no route"), check("b", "no file")})
	if want := []doctor.Check{check("a, b", "no file"), check("a", "no route")}; !slices.Equal(got, want) {
		t.Errorf("joinNodes() = %+v, want %+v", got, want)
	}
}
