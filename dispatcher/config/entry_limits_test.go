package config_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

const smallMain = "global: {slack_api_url: 'http://x'}\nroute: {receiver: r}\nreceivers: [{name: r}]\n"

// numbered repeats format, with the number of the repetition as its argument.
func numbered(format string, count int) string {
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func mainWith(old, with string) *model.ConfigVersion {
	return &model.ConfigVersion{YAML: []byte(strings.Replace(smallMain+"#", old, with, 1))}
}

func withRules(entry string, count int) *model.ConfigVersion {
	return mainWith("#", "inhibit_rules: ["+strings.Repeat(entry, count)+"]")
}

func withTeams(text string, count int) *model.ConfigVersion {
	v := &model.ConfigVersion{YAML: []byte(smallMain), Tocsin: []byte("teams:\n" + numbered("  t%[1]d: {matchers: [team=t%[1]d]}\n", min(count, 200)))}
	for i := range count {
		v.Teams = append(v.Teams, model.ConfigFile{Name: fmt.Sprint("t", i), Text: []byte(text)})
	}
	return v
}

func TestEmptyEntriesCostLittleMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time, and the race detector multiplies the allocations")
	}
	const maxAllocated = 256 << 20
	repeat := strings.Repeat
	routes := func(entries string) string {
		return "route: {receiver: r, routes: [" + entries + "]}\nreceivers: [{name: r}]\n"
	}
	for name, c := range map[string]struct {
		version *model.ConfigVersion
		want    string
	}{
		"4 MiB of rules":         {withRules("{},", 1_300_000), "punctuation for more than"},
		"30 MiB of rules":        {withRules("{},", 10_000_000), "4 MiB"},
		"fewer rules":            {withRules("{},", 240_000), "3000 empty entries"},
		"rules with empty lists": {withRules("{equal: []},", 100_000), "3000 empty entries"},
		"aliases":                {mainWith("#", "inhibit_rules: [&a {}"+repeat(",*a", 60_000)+"]"), "3000 empty entries"},
		"dashes":                 {mainWith("#", "inhibit_rules:\n"+repeat("-\n", 999_000)), "3000 empty entries"},
		"a syntax error":         {mainWith("#", "inhibit_rules:\n"+repeat("-\n", 999_000)+"]"), "not valid YAML"},
		"a second document":      {mainWith("#", "---\n"+repeat("-\n", 999_000)), "3000 empty entries"},
		"one mapping":            {mainWith("#", "a: {"+repeat("a,", 499_000)+"}"), "1000 keys"},
		"merged mappings":        {mainWith("#", "<<: ["+numbered("{k%d: a},", 100_000)+"]"), "1000 keys"},
		"many mappings":          {mainWith("#", "a: ["+repeat("{"+numbered("k%d,", 900)+"},", 500)+"]"), "25000 keys without a value"},
		"tocsin.yml":             {&model.ConfigVersion{YAML: []byte(smallMain), Tocsin: []byte("heartbeats: [" + repeat("{},", 80_000) + "]")}, "tocsin.yml:1:"},
		"teams":                  {withTeams(routes(repeat("{},", 2000)), 200), "teams/t1.yml:1:"},
		"aliases of teams":       {withTeams(routes("&a {group_by: ["+numbered("l%d,", 100)+"]}"+repeat(",*a", 150)), 200), "600000 keys and values"},
		"files":                  {withTeams("#", 100_000), "templates and teams' files"},

		"rules at the limit":        {withRules("{},", 3000), ""},
		"routes at the limit":       {&model.ConfigVersion{YAML: []byte(routes(repeat("{},", 3000)))}, ""},
		"integrations at the limit": {mainWith("name: r", "name: r, slack_configs: ["+repeat("{},", 3000)+"]"), ""},
		"labels at the limit":       {&model.ConfigVersion{YAML: []byte(routes(repeat("{labels: {"+numbered("k%d: '',", 990)+"}},", 25)))}, ""},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := config.CheckVersion(config.MainFile, c.version, config.Options{Purpose: config.ForApply})
		runtime.ReadMemStats(&after)
		if (len(got) == 0) != (c.want == "") || len(got) > 0 && !strings.Contains(got.Error(), c.want) {
			t.Errorf("%s: the problems are %.300v, want %q", name, got, c.want)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > maxAllocated {
			t.Errorf("%s: the check allocated %d MiB, want at most %d", name, allocated>>20, maxAllocated>>20)
		}
	}
}

func TestOnlyNewFilesHaveEntryLimits(t *testing.T) {
	t.Parallel()
	stored := withRules("{},", 3001)
	withExtensions := &model.ConfigVersion{YAML: stored.YAML, Tocsin: []byte("time_zone: UTC")}
	for name, c := range map[string]struct {
		version, active *model.ConfigVersion
		purpose         config.Purpose
		accepted        bool
	}{
		"a review":                {stored, nil, config.ForReview, false},
		"a reload":                {stored, withRules("", 0), config.ForReload, false},
		"a restore":               {stored, withRules("", 0), config.ForRestore, true},
		"a start":                 {stored, nil, config.ForStart, true},
		"an edit of another file": {withExtensions, stored, config.ForApply, true},
		"more entries":            {withRules("{},", 3002), stored, config.ForApply, false},
	} {
		o := config.Options{Purpose: c.purpose, Active: func() *model.ConfigVersion { return c.active }}
		if got := config.CheckVersion(config.MainFile, c.version, o); (len(got) == 0) != c.accepted {
			t.Errorf("%s: the problems are %v, want accepted = %t", name, got, c.accepted)
		}
	}
	if got := len(load(t, string(stored.YAML)).InhibitRules); got != 3001 {
		t.Errorf("Load() has %d inhibition rules, want 3001", got)
	}
}

func TestRealFilesReachTheSizeLimitFirst(t *testing.T) {
	t.Parallel()
	const count = 29_500
	text := "route:\n  receiver: r0\n  routes:\n" +
		numbered("  - {receiver: r%[1]d, matchers: [service=s%[1]d, severity=page]}\n", count) + "receivers:\n" +
		numbered("- {name: r%[1]d, webhook_configs: [{url: 'http://hooks.example:80/%[1]d'}]}\n", count)
	v := &model.ConfigVersion{YAML: []byte(text)}
	if size := v.Size(); size < model.MaxConfigBytes*95/100 || size > model.MaxConfigBytes {
		t.Fatalf("the file has %d bytes, want just under %d", size, model.MaxConfigBytes)
	}
	wantProblems(t, config.EntryProblems(config.MainFile, v, config.Options{}))
}
