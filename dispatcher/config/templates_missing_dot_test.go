package config_test

import (
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func TestCallWithoutDotWarnings(t *testing.T) {
	const (
		call     = `{{ template "t" }}`
		inConfig = `f.yml:4:10: the template "t" gets no data, because the call lacks its dot; write {{ template "t" . }}`
		others   = `{{ define "status" }}{{ .Status }}{{ end }}{{ define "footer" }}bye{{ end }}`
	)
	for name, c := range map[string]struct{ text, body, want string }{
		"with its dot":           {`{{ template "t" . }}`, `{{ .Status }}`, ""},
		"a field":                {call, `{{ .Status }}`, inConfig},
		"a loop":                 {call, `{{ range .Alerts }}x{{ end }}`, inConfig},
		"a condition":            {call, `{{ if false }}x{{ else }}{{ (.CommonLabels).job }}{{ end }}`, inConfig},
		"the root variable":      {call, `{{ with "x" }}{{ $.Status }}{{ end }}`, inConfig},
		"passed on":              {call, `{{ template "status" . }}`, inConfig},
		"plain text":             {call, `Call the desk.`, ""},
		"its own values":         {call, `{{ $a := "x" }}{{ with $a }}{{ . }}{{ end }}`, ""},
		"passed on to no reader": {call, `{{ template "footer" . }}{{ if false }}{{ template "t" . }}{{ end }}`, ""},
		"a default template":     {`{{ template "slack.default.username" }}{{ template "__subject" }}`, "x", `f.yml:4:10: the template "__subject" gets`},
		"defined in the text":    {`{{ define "own" }}{{ .Status }}{{ end }}{{ template "own" }}`, "x", `f.yml:4:10: the template "own" gets`},
		"in a file":              {`{{ template "t" . }}`, "\n" + `{{ template "status" }}`, `t.tmpl:2: the template "status" gets`},
	} {
		t.Run(name, func(t *testing.T) {
			v := &model.ConfigVersion{
				YAML: []byte("templates: ['*.tmpl']\nroute: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: 'http://x', channel: a,\n" +
					"   text: '" + c.text + "'}]}]\n"),
				Templates: []model.ConfigFile{{Name: "t.tmpl", Text: []byte(`{{ define "t" }}` + c.body + `{{ end }}` + others)}},
			}
			if c.want == "" {
				wantWarnings(t, v)
			} else {
				wantWarnings(t, v, c.want)
			}
		})
	}
}

func TestCallWithoutDotInTeamFile(t *testing.T) {
	wantWarnings(t, &model.ConfigVersion{
		YAML:   []byte("route: {receiver: r}\nreceivers: [{name: r}]"),
		Tocsin: []byte("teams: {db: {matchers: [team=db]}}"),
		Teams: []model.ConfigFile{{Name: "db", Text: []byte("route: {receiver: r}\n" +
			`receivers: [{name: r, slack_configs: [{api_url: 'https://chat.example.com', channel: a, text: '{{ template "__subject" }}'}]}]`)}},
	}, config.TeamFile("db")+`:2:95: the template "__subject" gets no data`)
}
