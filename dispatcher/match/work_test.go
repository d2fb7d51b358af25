package match_test

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"tocsin/dispatcher/match"
)

// hostNames returns an alternation of n cloud-style host names: long, and with few common prefixes.
func hostNames(n int, format string) string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprintf(format, uint32(i)*2654435761, i%7)
	}
	return strings.Join(out, "|")
}

func TestWork(t *testing.T) {
	for _, c := range []struct {
		name, expression string
		costly           bool
	}{
		{"word", "node1", false},
		{"5,000 host names", hostNames(5000, "ip-%08x.eu-west-%d.compute.internal"), false},
		{"5,000 escaped host names", hostNames(5000, `%08x\.eu-west-%d\.example\.com`), false},
		{"5,000 hosts with any port", hostNames(5000, "ip-%08x.eu-west-%d.compute:.*"), false},
		{"2,000 names anywhere", ".*(" + hostNames(2000, "%08x-%d-prod") + ").*", false},
		{"namespaces", "(kube-.*|openshift-.*|default|monitoring|.+-system)", false},
		{"addresses", `(?i)(([0-9]{1,3}\.){3}[0-9]{1,3}|([0-9a-f]{0,4}:){2,7}[0-9a-f]{0,4})(:\d+)?`, false},
		{"long value", ".{0,1000}", false},
		{"many repetitions", strings.Repeat(".{0,1000}", 600) + "z", true},
		{"few repetitions", strings.Repeat(".{0,1000}", 20) + "z", true},
		{"repetitions in captures", strings.Repeat("(.{0,1000})", 20) + "z", true},
		{"repetitions beyond the value's 64th character", ".{65}" + strings.Repeat(".{0,1000}", 20) + "z", true},
		{"repetitions of repetitions", strings.Repeat("((.{0,10}){0,10}){0,10}", 20) + "z", true},
		{"letters that overlap", ".*(" + hostNames(20, "%x%da{1000}") + ")", true},
		{"large program", strings.Repeat("[a-z]{1000}", 1001), true},
		{"many repetitions of an empty group", strings.Repeat("(){1000}", 1001), true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w match.Work
			if err := w.Add(c.expression); errors.Is(err, match.ErrCostly) != c.costly || err != nil && !c.costly {
				t.Errorf("Add() = %v with work %d, want costly = %v", err, w, c.costly)
			}
		})
	}
}

func TestWorkOfText(t *testing.T) {
	costly := strings.Repeat(".{0,1000}", 600) + "z"
	for text, want := range map[string]bool{
		`a=~"` + costly + `"`:                                             true,
		`a!~` + costly:                                                    true,
		`{b="x", a =~ "` + costly + `"}`:                                  true,
		`"a=~b\"!~"=~"` + costly + `"`:                                    true,
		`a=~~` + costly:                                                   true,
		`a=~"` + strings.Repeat(`.\x7b0,1000}`, 600) + `z"`:               true,
		`{a=~x\"y,b=~` + strings.Repeat("(.?){1000}", 600) + `}`:          true,
		`{` + strings.Repeat(`a=~".{0,1000}.{0,1000}z",`, 100) + `b="c"}`: true,
		`a=~"`:                         false,
		`instance=~"(node1|node2):.*"`: false,
		`{job="x",instance!~"(node1|node2):\\d+",}`: false,
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if err := new(match.Work).AddText(text); errors.Is(err, match.ErrCostly) != want || err != nil && !want {
			t.Errorf("AddText(%.40s) = %v, want costly = %v", text, err, want)
		}
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 16<<20 {
			t.Errorf("AddText(%.40s) allocated %d bytes, so it must have compiled an expression", text, allocated)
		}
	}
}
