package match_test

import (
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"tocsin/dispatcher/match"
)

// distinct repeats a format n times, each time with another character.
func distinct(n int, format string) string {
	var out strings.Builder
	for i := range n {
		fmt.Fprintf(&out, format, rune(0x4e00+2*i))
	}
	return out.String()
}

func TestCompileCostIsAnUpperBound(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	r := strings.Repeat
	shapes := map[string]func(int) string{
		"hosts":              func(n int) string { return hostNames(n, "ip-%08x.eu-west-%d.internal") },
		"one class":          func(n int) string { return "[" + r(`\pC\PL`, n) + "]" },
		"named class search": func(n int) string { return "[" + r("[:x", n) + "]" },
		"common prefix":      func(n int) string { return r(".", n) + "a|" + r(".", n) + "b" },
		"nested concats":     func(n int) string { return r("(?:.", n) + r(")", n) },
		"nested branches":    func(n int) string { return r("(?:a.|b.|", n) + r(")", n) },
		"nested classes":     func(n int) string { return r("(?:", n) + `\pL` + r("|1)", n) },
		"optional letters":   func(n int) string { return distinct(n, "%c?") },
		"loop of branches":   func(n int) string { return "(?:" + distinct(n, "%cx|") + "y)*" },
		"captured class":     func(n int) string { return "(?:" + distinct(n, "%cx|") + "y)" + r("()", n) + `\p{Lu}` },
	}
	for _, unit := range []string{
		"a", ".", "a|", "|", "()", "(a)", "a*", "^", `\w`, `(?i)\W`, `(?i)k`, `\pC`, `\PL|`, `(?i)\p{Ll}`, `(?i)[^\p{Lu}]`, `(?i)\p{Assigned}`,
		`(?i)[B-𞥂]`, `(?i)[\102-\x{1e942}]`, `(?i)[]-𞥂]`, `(?i)[Ā-ӿ]`, `\Q[\E(?i:[B-𞥂])`, `(?i)[[:^alpha:]]`,
		"a{100}", "a{0,100}", "(a|bc){2,50}", "(a{0,9}){0,9}", `\pL{100}`, "(?:){100,}", "a(?i){100}",
	} {
		shapes[unit] = func(n int) string { return r(unit, n) }
	}
	for name, shape := range shapes {
		for n := 1; ; n *= 3 {
			expression := "^(?:" + shape(n) + ")$"
			cost := match.CompileCost(expression)
			if cost > match.MaxCompileCost/4 {
				break
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, _ = regexp.Compile(expression) // the bound also holds for errors
			runtime.ReadMemStats(&after)
			if bytes := after.TotalAlloc - before.TotalAlloc; bytes > uint64(cost) {
				t.Errorf("%s × %d: cost %d, but compiling allocated %d bytes", name, n, cost, bytes)
			}
		}
	}
}

func TestOrdinaryExpressionsAreAccepted(t *testing.T) {
	for _, expression := range []string{
		hostNames(10000, `ip-%08x\.eu-west-%d\.compute\.internal`),
		hostNames(5000, `%08x-%d\.example\.com:\d+`),
		"(?i)" + hostNames(5000, "ip-%08x.eu-west-%d.compute.internal"),
		`(?i)critical|warning`, `\pL+`, `(?i)[\pL\pN_-]{1,63}(\.[\pL\pN_-]{1,63})*`, `(?i)[а-я一-鿿]+`,
	} {
		if err := new(match.Work).Add(expression); err != nil {
			t.Errorf("%.40s: %v", expression, err)
		}
	}
}

func TestCostlyCompilationIsRejected(t *testing.T) {
	folded := "(?i)[" + strings.Repeat("B-𞥂", 40) + "]"
	for _, text := range []string{
		`a=~"` + folded + `"`,
		`a=~"` + distinct(450, "%c?") + `"`,
		// The parsers compile an expression before they find a later error.
		`a=~"` + folded + `",?`,
		`{a=~"` + folded + `" b`,
		// These are valid only between the anchors.
		`a=~"x)(` + folded + `"`,
		`a=~"x)(` + strings.Repeat(".{0,1000}", 20) + `z"`,
	} {
		if _, err := match.Parse([]string{text}); !errors.Is(err, match.ErrCostly) {
			t.Errorf("Parse(%.20s…%s) = %.80v, want ErrCostly", text, text[len(text)-3:], err)
		}
	}
}
