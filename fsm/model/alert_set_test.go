package model_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"tocsin/fsm/model"
)

var hashes = rapid.SliceOfN(rapid.Custom(func(t *rapid.T) model.AlertHash {
	return model.AlertHash(rapid.Uint64Range(0, 20).Draw(t, "hash"))
}), 0, 12)

// Set operations agree with a map-based implementation, and do not modify their operands.
func TestAlertSetAlgebra(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		xs, ys := hashes.Draw(t, "xs"), hashes.Draw(t, "ys")
		a, b := model.NewAlertSet(xs...), model.NewAlertSet(ys...)
		a0, b0 := slices.Clone(a), slices.Clone(b)
		inA, inB := membershipMap(xs), membershipMap(ys)
		pick := func(in func(model.AlertHash) bool) (s model.AlertSet) {
			for h := range model.AlertHash(21) {
				if in(h) {
					s = append(s, h)
				}
			}
			return s
		}
		for _, f := range []struct {
			name      string
			got, want model.AlertSet
		}{
			{"union", a.Union(b), pick(func(h model.AlertHash) bool { return inA[h] || inB[h] })},
			{"intersect", a.Intersect(b), pick(func(h model.AlertHash) bool { return inA[h] && inB[h] })},
			{"minus", a.Minus(b), pick(func(h model.AlertHash) bool { return inA[h] && !inB[h] })},
		} {
			if !f.got.Equal(f.want) {
				t.Fatalf("%s(%v, %v) = %v, want %v", f.name, a, b, f.got, f.want)
			}
		}
		if got, want := a.SubsetOf(b), len(a.Minus(b)) == 0; got != want {
			t.Fatalf("%v.SubsetOf(%v) = %v, want %v", a, b, got, want)
		}
		if got, want := a.Intersects(b), len(a.Intersect(b)) > 0; got != want {
			t.Fatalf("%v.Intersects(%v) = %v, want %v", a, b, got, want)
		}
		for h := range model.AlertHash(21) {
			if a.Has(h) != inA[h] {
				t.Fatalf("%v.Has(%d) = %v, want %v", a, h, a.Has(h), inA[h])
			}
		}
		if !a.Equal(a0) || !b.Equal(b0) {
			t.Fatal("an operation modified its operand")
		}
	})
}

func membershipMap(hs []model.AlertHash) map[model.AlertHash]bool {
	m := map[model.AlertHash]bool{}
	for _, h := range hs {
		m[h] = true
	}
	return m
}
