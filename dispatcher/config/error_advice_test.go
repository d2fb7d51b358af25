package config_test

import (
	"strings"
	"testing"

	"tocsin/dispatcher/config"
)

// Common mistakes are reported with their position and a fix.
func TestAdvice(t *testing.T) {
	const header = "route: {receiver: a}\nreceivers:\n  - name: a\n"
	for text, want := range map[string]string{
		header + "    slack_configs:\n      - api_url: ${SLACK_URL}\n":                                                                       "5:18: api_url: ${SLACK_URL} is not replaced, because environment variables are not expanded; substitute it first (for example with envsubst), or use api_url_file",
		header + "    slack_configs:\n      - {channel: b, api_url: 'hooks/${TOKEN}'}\n":                                                     "5:31: api_url: ${TOKEN} is not replaced",
		header + "    webhook_configs:\n      - url: 127.0.0.1:9/x\n":                                                                        "5:14: url: must begin with http:// or https://",
		header + "    webhook_configs:\n      - url: localhost:9/x\n":                                                                        "5:14: url: must begin with http:// or",
		header + "time_intervals:\n  - name: n\n    time_intervals:\n      - times:\n          - {start_time: '22:00', end_time: '06:00'}\n": "8:13: a window that spans midnight needs two entries, 22:00 to 24:00 and 00:00 to 06:00",
		header + "time_intervals:\n  - name: n\n    time_intervals:\n      - times:\n          - {start_time: '06:00', end_time: '06:00'}\n": "8:13: start time cannot be equal or greater than end time",
		header + "time_intervals:\n  - name: n\n    time_intervals:\n      - times:\n          - {start_time: '18:00', end_time: '00:00'}\n": "8:13: use end_time 24:00 for a window that ends at midnight",
		header + "time_intervals:\n  - {name: n, time_intervals: [{months: ['november:february']}]}\n":                                       "5:42: november:february wraps around; write two entries, november:december and january:february",
		header + "time_intervals:\n  - {name: n, time_intervals: [{days_of_month: ['28:3']}]}\n":                                             "5:49: 28:3 wraps around; write two entries, 28:-1 and 1:3",
		header + "    slack_configs:\n      - title: {{ .Status }}\n":                                                                        "5:16: title: a string that begins with {{ needs quotes",
		header + "    slack_configs:\n      - title: {{ .Status }} now\n":                                                                    "5: not valid YAML: a string that begins with {{ needs quotes",
		header + "    slack_configs:\n      - channel: @team\n":                                                                              "5: not valid YAML: a string that begins with @ needs quotes",
		header + "    slack_configs:\n      - title: Alert: down\n":                                                                          "5: not valid YAML: a string that contains a colon followed by a space needs quotes",
		header + "templates:\n  - *.tmpl\n":                                                                                                  "5: not valid YAML: a string that begins with * needs quotes",
		"route:\n\treceiver: a\n":                                                                                                            "2: not valid YAML: there is a tab in the indentation; YAML requires spaces",
		"route:\n  receiver: a\n\t\tgroup_by: [x]\n":                                                                                         "3: not valid YAML: there is a tab",
		"{{ alertmanager_config | to_nice_yaml }}\n":                                                                                         "1:1: this looks like an unrendered Jinja or Helm template; render it first",
		"route: {receiver: a}\n{% if x %}\nreceivers: []\n{% endif %}\n":                                                                     "2: not valid YAML: this looks like an unrendered Jinja",
		"route: {receiver: a}\n{{- if .x }}\nreceivers: []\n{{- end }}\n":                                                                    "2: not valid YAML: this looks like an unrendered Jinja",
	} {
		ps := config.Check("f.yml", []byte(text))
		if len(ps) != 1 || !strings.HasPrefix(ps[0].String(), "f.yml:"+want) {
			t.Errorf("%s: got\n%v\nwant\nf.yml:%s", text, ps, want)
		}
	}
}
