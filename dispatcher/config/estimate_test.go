package config_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
)

func withPayload(entry string) []byte {
	return []byte(teamHead + "  webhook_configs: [{url: 'http://x', payload: {" + entry + "}}]")
}

func TestATeamsTemplatesAreBounded(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{{ range 99999999999 }}{{ end }}`:                              "range over",
		`{{ range now.Unix }}{{ end }}`:                                 "range over",
		`{{ range (dict "Alerts" 99999999999).Alerts }}{{ end }}`:       "use dict",
		`{{ define "a" }}{{ template "a" }}{{ end }}{{ template "a" }}`: "define",
		`{{ define "" }}{{ range 99999999999 }}{{ end }}{{ end }}`:      "define",
		`{{ $a := append (list 1 2) 3 }}{{ append $a (append $a 0) }}`:  "use append",
		`{{ template "" }}`: "call itself",
		`{{ $a := "x" }}{{ range .Alerts }}{{ $a = print $a $a }}{{ end }}`:         "change a variable",
		`{{ printf "%999999d" 1 }}`:                                                 "give printf",
		`{{ reReplaceAll "" .Status .Status }}`:                                     "compute the replacement",
		`{{ tocsin_fit "" "" .Status . }}`:                                          "use tocsin_fit",
		`{{ .Status` + strings.Repeat(" | toJson", 40) + ` }}`:                      "write that much",
		`{{ $a := "x" }}` + strings.Repeat(`{{ $a := print $a $a }}`, 40):           "write that much",
		strings.Repeat(`{{ with list . . }}`, 40) + strings.Repeat(`{{ end }}`, 40): "write that much",
		strings.Repeat(`{{ range $.Alerts }}`, 3) + strings.Repeat(`{{ end }}`, 3):  "nest",
	} {
		for _, entry := range []string{fmt.Sprintf("a: %q", text), fmt.Sprintf("? %q : a", text), "a: !!binary " + base64.StdEncoding.EncodeToString([]byte(text))} {
			if got := config.CheckTeam("b.yml", withPayload(entry)); len(got) == 0 || !strings.Contains(got.Error(), "cannot "+want) {
				t.Errorf("%s has the problems %v, want %s", entry, got, want)
			}
		}
	}
	labels := strings.Replace(teamFile, "]}", `], labels: {a: '{{ routeLabels "b" }}'}}`, 1)
	refused(t, config.CheckTeam("b.yml", []byte(labels)), "b.yml:1")
}

func TestATeamCanWriteUsualTemplates(t *testing.T) {
	t.Parallel()
	const text = `[{{ .Status | toUpper }}] {{ template "__subject" . }} {{ routeLabels "a" }}
{{ with .CommonLabels.Remove .GroupLabels.Names }}{{ .Values | join ", " }}{{ end }}
{{ range $i, $a := .Alerts.Firing }}{{ $a.Labels.instance | reReplaceAll "(.*):.*" "$1" }}
{{ range .Labels.SortedPairs }}{{ printf "%-20s=%q" .Name .Value | urlquery }}{{ end }}{{ end }}`
	const defaults = "\n  slack_configs: [{api_url: 'http://x'}]\n  pagerduty_configs: [{routing_key: 'a{{b'}]"
	refused(t, config.CheckTeam("b.yml", append(withPayload(fmt.Sprintf("a: %q", text)), defaults...)))
}
