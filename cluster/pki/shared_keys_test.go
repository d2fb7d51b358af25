package pki_test

import (
	"bytes"
	"slices"
	"testing"

	"tocsin/cluster/pki"
)

func TestSharedKeys(t *testing.T) {
	binding, transcript := []byte("connection 1"), []byte("may I join?")
	member := pki.NewSharedKeys([]string{"one", "two", "three"})
	proofs := func(secrets ...string) [][]byte {
		return pki.NewSharedKeys(secrets).Proofs(pki.SideClient, binding, transcript)
	}
	for name, test := range map[string]struct {
		proofs [][]byte
		want   int
	}{
		"all secrets in another order": {proofs("three", "two", "one"), 3},
		"two of three secrets match":   {proofs("one", "two", "other"), 2},
		"one of four secrets matches":  {proofs("x", "y", "two", "z"), 1},
		"one valid proof repeated":     {slices.Repeat(proofs("one"), 20), 1},
		"none":                         {nil, 0},
		"malformed":                    {[][]byte{nil, {1}, bytes.Repeat([]byte{0}, 32)}, 0},
		"more than MaxShared proofs":   {slices.Repeat(proofs("one", "two", "three"), 20), 0},
	} {
		if got := member.CountProven(test.proofs, pki.SideClient, binding, transcript); got != test.want {
			t.Errorf("%s: %d proven, want %d", name, got, test.want)
		}
	}
	right := proofs("one", "two", "three")
	if member.CountProven(right, pki.SideServer, binding, transcript) != 0 {
		t.Error("proofs can be reflected to their author")
	}
	if member.CountProven(right, pki.SideClient, []byte("connection 2"), transcript) != 0 {
		t.Error("proofs are valid on another connection")
	}
	if member.CountProven(right, pki.SideClient, binding, []byte("something else")) != 0 {
		t.Error("proofs are valid for another transcript")
	}
	if !slices.IsSortedFunc(right, bytes.Compare) {
		t.Error("the order of the proofs depends on the configuration")
	}
}

// BenchmarkSharedKeys measures the cost of refusing a wrong guess.
func BenchmarkSharedKeys(b *testing.B) {
	secrets := make([]string, pki.MaxShared)
	for i := range secrets {
		secrets[i] = string(rune('a' + i))
	}
	keys, transcript := pki.NewSharedKeys(secrets), make([]byte, 60<<10)
	wrong := pki.NewSharedKeys([]string{"x"}).Proofs(pki.SideClient, nil, transcript)
	for b.Loop() {
		keys.CountProven(slices.Repeat(wrong, pki.MaxShared), pki.SideClient, nil, transcript)
	}
}
