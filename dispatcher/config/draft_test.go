package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
)

// pathsWith writes a main file, and a template file named a.tmpl.
func pathsWith(tb testing.TB, text string) config.Paths {
	tb.Helper()
	dir := tb.TempDir()
	for name, text := range map[string]string{config.MainFile: text, "a.tmpl": `{{ define "a" }}{{ end }}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			tb.Fatal(err)
		}
	}
	return config.Paths{Main: filepath.Join(dir, config.MainFile)}
}

func draftOf(tb testing.TB, p config.Paths) *config.Draft {
	tb.Helper()
	d, err := p.BundleDraft()
	if err != nil {
		tb.Fatal(err)
	}
	return d
}

// findings returns the problems of an examination, or else its warnings.
func findings(e config.Examination) config.Problems {
	if len(e.Problems) > 0 {
		return e.Problems
	}
	return e.Warnings()
}

func TestDraftIsExaminedLikeItsVersion(t *testing.T) {
	const valid = "route: {receiver: r}\nreceivers: [{name: r}]\n"
	for name, text := range map[string]string{
		"merged templates": valid + "<<: {templates: ['*.tmpl']}",
		"rewritten month":  valid + "time_intervals: [{name: t, time_intervals: [{months: ['0:13']}]}]",
		"duplicate key":    valid + "route: {receiver: r}",
		"syntax error":     valid + "[",
		"empty":            "",
	} {
		p := pathsWith(t, text)
		v, err := p.BundleStorable()
		if err != nil {
			t.Fatal(err)
		}
		d := draftOf(t, p)
		if d.Version.Sum() != v.Sum() {
			t.Errorf("%s: the draft has the version %+v, want %+v", name, d.Version, v)
		}
		want := findings(config.Examine(t.Context(), config.MainFile, v, config.Options{}))
		for call := range 2 {
			if got := findings(d.Examine(t.Context(), config.Options{})); !slices.Equal(got, want) {
				t.Errorf("%s: call %d finds %v, want %v", name, call+1, got, want)
			}
		}
	}

	d := draftOf(t, pathsWith(t, valid))
	d.Version.YAML = []byte("[")
	if len(d.Examine(t.Context(), config.Options{}).Problems) == 0 {
		t.Error("after a change of the main file: no problems, want those of the new text")
	}
}

// checkOfRoutes returns a function that does the work of `tocsin config check`, for n routes with their own webhooks.
func checkOfRoutes(tb testing.TB, n int) func() {
	tb.Helper()
	var routes, receivers strings.Builder
	for i := range n {
		fmt.Fprintf(&routes, "  - {receiver: r%[1]d, matchers: [service=s%[1]d]}\n", i)
		fmt.Fprintf(&receivers, "- {name: r%[1]d, webhook_configs: [{url: 'http://hooks.example/%[1]d'}]}\n", i)
	}
	p := pathsWith(tb, "route:\n  receiver: r0\n  routes:\n"+routes.String()+"receivers:\n"+receivers.String())
	return func() {
		if found := findings(draftOf(tb, p).Examine(tb.Context(), config.Options{})); len(found) > 0 {
			tb.Fatal(found)
		}
	}
}

func TestCheckAllocationsPerRoute(t *testing.T) {
	if testing.Short() {
		t.Skip("counts allocations")
	}
	const count, maxAllocs = 500, 410
	if got := testing.AllocsPerRun(1, checkOfRoutes(t, count)) / count; got > maxAllocs {
		t.Errorf("a route with its own receiver takes %.0f allocations, want at most %d", got, maxAllocs)
	}
}

func BenchmarkCheckOfRoutes(b *testing.B) {
	check := checkOfRoutes(b, 10_000)
	b.ReportAllocs()
	for b.Loop() {
		check()
	}
}
