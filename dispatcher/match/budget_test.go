package match_test

import (
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
)

func TestLongValues(t *testing.T) {
	costly := ".*" + strings.Repeat("[ab]{1000}", 7)
	for _, c := range []struct {
		matcher string
		length  int
		want    bool
	}{
		{`x=~"` + costly + `"`, 900_000, false},
		{`x!~"` + costly + `z"`, 900_000, false},
		{`x!~"` + costly + `z"`, match.ShortValueLen, true},
		{`x!~"` + costly + `z"`, 1000, true},
		{`x=~".*aa.*"`, 900_000, true},
		{`x!="b"`, 900_000, true},
	} {
		ms, err := match.Parse([]string{c.matcher})
		if err != nil {
			t.Fatal(err)
		}
		ls := alert.NewLabels(map[string]string{"x": strings.Repeat("a", c.length)})
		if set, filter := match.NewSet(ms).Match(ls), match.NewFilter(ms).Match(ls); set != c.want || filter != c.want {
			t.Errorf("%.30s on %d bytes: Set.Match() = %v, Filter.Match() = %v, want %v", c.matcher, c.length, set, filter, c.want)
		}
	}
}

func TestPrefixesShareTheBudget(t *testing.T) {
	ms, err := match.Parse(slices.Repeat([]string{`x=~"a.*"`}, 2000))
	if err != nil {
		t.Fatal(err)
	}
	ls := alert.NewLabels(map[string]string{"x": strings.Repeat("a", 900_000)})
	if !match.NewSet(ms[:500]).Match(ls) || match.NewSet(ms).Match(ls) {
		t.Error("the budget must cover 500 searches of a huge value, but not 2,000")
	}
}

// A team's matchers are appended to those of its silences and rules. They must still run first, so
// that the expensive matchers never run on other teams' alerts.
func TestCheapMatchersRunFirst(t *testing.T) {
	ms, err := match.Parse([]string{`x=~".*a.*"`, `team=~"db|storage"`})
	if err != nil {
		t.Fatal(err)
	}
	var b match.Budget
	ls := alert.NewLabels(map[string]string{"team": "web", "x": strings.Repeat("a", 1000)})
	if match.NewSet(ms).MatchWithin(&b, ls) || b != (match.Budget{}) {
		t.Errorf("budget after matching another team's alert = %v, want no match and nothing spent", b)
	}
}
