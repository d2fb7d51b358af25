package config_test

import (
	"fmt"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

const plainMain = "route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'http://a.example'}]}]\n"

func TestTypoWarnings(t *testing.T) {
	route := func(line string) string {
		return "route:\n  receiver: r\n  routes:\n  - " + line + "\nreceivers: [{name: r}]\n"
	}
	slack := func(line string) string {
		return "route: {receiver: r}\nreceivers:\n- name: r\n  slack_configs:\n  - api_url: http://a.example\n    " + line + "\n"
	}
	const quotes = "count as part of the text"
	for _, c := range []struct{ main, extensions, want string }{
		{main: route("matchers: [severity=“critical”]"), want: quotes},
		{main: route("matchers: [severity='critical']"), want: quotes},
		{main: route("match: {severity: „critical“}"), want: quotes},
		{main: route("group_by: [‘site’]"), want: quotes},
		{main: route("group_by: [alertname site]"), want: "is one label"},
		{main: slack("channel: #ops"), want: "# starts a comment"},
		{main: strings.Replace(plainMain, "{url:", "{max_alerts: 1.000, url:", 1), want: "this is read as 1;"},
		{main: plainMain, extensions: "teams: {db: {matchers: [team=“db”]}}", want: quotes},
		{main: plainMain, extensions: "time_zone: EST", want: "America/New_York"},
		{main: route(`matchers: ['severity="critical"', 'city="l''Aquila"']`)},
		{main: route(`group_by: ["host name"]`)},
		{main: slack("channel: # the default")},
		{main: slack("channel: '#ops' #main")},
	} {
		v := &model.ConfigVersion{YAML: []byte(c.main), Tocsin: []byte(c.extensions)}
		if problems := config.CheckVersion(config.MainFile, v, config.Options{}); len(problems) > 0 {
			t.Errorf("%+v: CheckVersion() = %v, want no problem", c, problems)
		}
		got := config.Warnings(config.MainFile, v)
		if c.want == "" && len(got) > 0 || !strings.Contains(fmt.Sprint(got.Err()), c.want) {
			t.Errorf("%+v: Warnings() = %v", c, got)
		}
	}
}

func TestAmbiguousLimits(t *testing.T) {
	for number, want := range map[string]int{"10.000": 0, "1.500": 0, "1.5": 0, "010": 0, "10000": 10000, "10.0": 10, "1e+03": 1000} {
		v := &model.ConfigVersion{
			YAML:   []byte(plainMain),
			Tocsin: fmt.Appendf(nil, "teams: {db: {matchers: [team=db], max_alerts: %s}}\nreceivers: {r: {limit: {messages: %[1]s, per: 1m}}}", number),
		}
		problems := config.CheckVersion(config.MainFile, v, config.Options{Purpose: config.ForReload})
		if want == 0 && len(problems) != 2 || want > 0 && len(problems) > 0 {
			t.Errorf("%s: CheckVersion() = %v", number, problems)
		}
		// A stored version still loads, and drops nothing for such a limit.
		c, err := config.Load(v, config.Options{})
		if err != nil {
			t.Fatalf("%s: %v", number, err)
		}
		maxAlerts, limit := c.Extensions.Teams["db"].MaxAlerts, c.Extensions.Receivers["r"].Limit
		if maxAlerts != want || (limit == nil) != (want == 0) {
			t.Errorf("%s: max_alerts is %d and limit is %v, want %d", number, maxAlerts, limit, want)
		}
	}
}

func TestErrorsNameInvisibleCharacters(t *testing.T) {
	for line, want := range map[string]string{
		"  receiver:\u00a0r":  "a.yml:2:12: there is a no-break or other special space (U+00A0)",
		"\u00a0 receiver: r":  "a.yml:2:1: there is a no-break or other special space (U+00A0)",
		"  receiver: r\u200b": "a.yml:2:14: there is an invisible character (U+200B)",
	} {
		text := "route:\n" + line + "\n  group_wait: 1s\nreceivers: [{name: r}]\n"
		if got := config.Check("a.yml", []byte(text)).Err(); !strings.Contains(fmt.Sprint(got), want) || strings.Contains(fmt.Sprint(got), "quotes") {
			t.Errorf("%q: Check() = %v, want %q, and no advice about quotes", line, got, want)
		}
	}
}
