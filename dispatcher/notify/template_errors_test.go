package notify_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

// shownText returns all texts of a result that viewers can read.
func shownText(r notify.Result) string { return fmt.Sprintln(r.Err, r.Warning, r.Note) }

func TestNoFieldShowsSecretOfFailedTemplate(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	const text = `Hunter2{{ index (dict "db" (dict "prod" "Hunter2")) .CommonLabels.team "prod" }}`
	explained := make(map[string]bool)
	eachField(t, text, func(f editedField) {
		r, log := f.send()
		if shown := shownText(r) + log; strings.Contains(shown, "Hunter2") {
			t.Errorf("%s %s: the secret is shown in %s", f.name, f.path, shown)
		}
		explained[f.name] = explained[f.name] || strings.Contains(shownText(r), "error calling index")
	})
	for name, ok := range explained {
		if !ok {
			t.Errorf("%s: no field reports the template's error", name)
		}
	}
}

func TestTemplateErrorKeepsAllButStrings(t *testing.T) {
	file := model.ConfigFile{Name: "our.tmpl", Text: []byte("{{ define \"our.key\" }}\n{{ slice \"Hunter2\" 99 }}{{ end }}")}
	table := func(keys int) string {
		return `{{ index (dict` + strings.Repeat(` "team" "Hunter2"`, keys) + `) "a" "b" }}`
	}
	for text, want := range map[string]string{
		`{{ (index .Alerts 9).Status }}`:                      `template: :1:\d+: executing "" at <index .Alerts 9>: .* out of range`,
		`{{ template "our.key" . }}`:                          `our.tmpl:2:\d+: executing "our.key" at <slice "<secret>" 99>: .* out of range`,
		`{{ template "our.gone" "Hunter2" }}`:                 `template "our.gone" not defined`,
		`{{ slice (or .CommonLabels.template "Hunter2") 9 }}`: `out of range`,
		`{{ slice (print "a\"\\" '"' "Hunter2") 99 }}`:        `out of range`,
		"{{ slice `a\"\nHunter2` 99 }}":                       `out of range`,
		`{{ index 1 "it's >: Hunter2" }}`:                     `can't index item of type int`,
		`{{ match "(Hunter2" "" }}`:                           `missing closing \)`,
		`{{ humanizeDuration "Hunter2" }}`:                    `invalid syntax`,
		`{{ eq (dict "a" "Hunter2") .Alerts }}`:               `non-comparable types`,
		`{{ eq (list "Hunter2") (list "Hunter2") }}`:          `non-comparable type "<secret>"`,
		`{{ $k := "Hunter2" }}{{ range $k }}{{ end }}`:        `at <\$k>: range can't iterate over "<secret>"`,
		`{{ tz "Hunter2" now }}`:                              `unknown time zone "<secret>"`,
		`{{ toUpper (dict "a" "Hunter2") }}`:                  `expected string; got map\[string\]`,
		`{{ or .Status 'Hunter2' }}`:                          `:1: malformed character constant`,
		`{{ or .Status Hunter2 }}`:                            `:1: function .* not defined`,
		`{{ or .Status 0Hunter2 }}`:                           `:1: bad number syntax`,
		`{{ .Status }`:                                        `:1: unexpected "}"`,
		`{{ $labels.team }}`:                                  `undefined variable "\$labels"`,
		table(200):                                            `index of nil pointer`,
		table(2000):                                           `at <index \(dict`,
	} {
		// The content of a file runs outside the sandbox.
		text, path := "Hunter2"+text, filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for receiver, field := range map[string]string{
			"webhook_configs: [{url_file: " + path + "}]":                                       "render url: ",
			"webhook_configs: [{url: 'http://h', payload: {key: " + strconv.Quote(text) + "}}]": "render payload: ",
			"pagerduty_configs: [{routing_key: " + strconv.Quote(text) + "}]":                   "render routing_key: ",
			"pagerduty_configs: [{routing_key_file: " + path + "}]":                             "PagerDuty",
			"slack_configs: [{api_url: 'http://h', title: " + strconv.Quote(text) + "}]":        "render title: ",
			"email_configs: [{from: a@h, smarthost: 'h:25', to: " + strconv.Quote(text) + "}]":  "render to: ",
		} {
			yaml := "templates: ['*.tmpl']\nroute: {receiver: r}\nreceivers: [{name: r, " + receiver + "}]"
			c, err := config.Load(&model.ConfigVersion{YAML: []byte(yaml), Templates: []model.ConfigFile{file}}, config.Options{})
			if err != nil {
				t.Fatal(err)
			}
			m := notifytest.Message()
			m.DryRun = true
			got := shownText(c.Receivers["r"].Integrations[0].Send(t.Context(), m))
			if strings.Contains(got, "Hunter") || strings.Contains(got, "tocsin_") || !regexp.MustCompile(field+".*"+want).MatchString(got) {
				t.Errorf("%.60s in %.40s: got %s, want %q, %q and no secret", text, receiver, got, field, want)
			}
		}
	}
}
