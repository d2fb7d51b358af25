package sandbox

import (
	"strings"
	"testing"
)

func TestCountAliases(t *testing.T) {
	for text, want := range map[string]int{
		"[&a x, *a, *a]":              2,
		"a: &x-1\n  b: c\nd: *x-1":    1,
		"[&a x,&b [*a,*a],*b,*c]":     3,
		"[&a\u0085x, *a]":             1,
		"*severity:* ?a=1&severity=2": 0,
		"*D* is down, ask R&D now":    0,
		"*amp* &amp; more":            0,
		strings.Repeat("*a* ", 99):    0,
	} {
		if got := countAliases(text); got != want {
			t.Errorf("countAliases(%q) = %d, want %d", text, got, want)
		}
	}
}
