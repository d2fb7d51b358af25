package config_test

import (
	"fmt"
	"testing"
	"time"

	"tocsin/fsm/model"
)

const minimalYAML = "route: {receiver: r}\nreceivers: [{name: r}]\n"

func TestSettingsOfAlertmanager035(t *testing.T) {
	receiver := func(entry string) string { return "route: {receiver: r}\nreceivers: [{name: r, " + entry + "}]\n" }
	const postMessage = "https://slack.com/api/chat.postMessage"
	for name, text := range map[string]string{
		"Slack thread":        receiver("slack_configs: [{api_url: '" + postMessage + "', channel: c, post_updates_to_thread: true}]"),
		"Slack global URL":    "global: {slack_api_url: '" + postMessage + "'}\n" + receiver("slack_configs: [{channel: c, update_message: true}]"),
		"Slack app token":     "global: {slack_app_token: hush-token}\n" + receiver("slack_configs: [{channel: c, update_message: true}]"),
		"Telegram timeout":    receiver("telegram_configs: [{bot_token: '1:x', chat_id: 1, timeout: 5s}]"),
		"Rocket.Chat text":    receiver("rocketchat_configs: [{token: t, token_id: i, message_text: '{{ .Status }}'}]"),
		"incident.io":         receiver("incidentio_configs: [{url: 'https://example.com', alert_source_token: t, metadata: {a: '{{ .Status }}'}}]"),
		"addDuration":         receiver(`webhook_configs: [{url: 'https://example.com', payload: {from: '{{ range .Alerts }}{{ .StartsAt | addDuration "-30m" }}{{ end }}'}}]`),
		"weekdays that wrap":  minimalYAML + "time_intervals: [{name: w, time_intervals: [{weekdays: ['friday:monday']}]}]\n",
		"named event outputs": minimalYAML + "event_recorder: {file_outputs: [{name: audit, path: events.jsonl}]}\n",
	} {
		t.Run(name, func(t *testing.T) { wantWarnings(t, &model.ConfigVersion{YAML: []byte(text)}) })
	}
}

func TestUnnamedEventOutputsAreNumbered(t *testing.T) {
	c := load(t, minimalYAML+"event_recorder: {file_outputs: [{path: a}, {name: '1', path: b}, {path: c}], stdout_outputs: [{}]}\n")
	var names []string
	for _, o := range c.Upstream.EventRecorder.FileOutputs {
		names = append(names, o.Name)
	}
	names = append(names, c.Upstream.EventRecorder.StdoutOutputs[0].Name)
	if got := fmt.Sprint(names); got != "[2 1 3 1]" {
		t.Errorf("names = %s, want [2 1 3 1]", got)
	}
}

// Months outside 1 to 12 match the same times as they did in Alertmanager 0.34.
func TestMonthsOutOfRange(t *testing.T) {
	for months, want := range map[string]string{
		`["13"]`:          "[]",
		`["0", march]`:    "[3]",
		`["November:14"]`: "[11 12]",
		`["0:2"]`:         "[1 2]",
	} {
		text := minimalYAML + "time_intervals: [{name: i, time_intervals: [{months: " + months + "}]}]\n"
		wantWarnings(t, &model.ConfigVersion{YAML: []byte(text)}, "f.yml:3:55: months: ")
		intervals := load(t, text).Intervals
		var got []int
		for month := 1; month <= 12; month++ {
			in, err := intervals.ContainsTime([]string{"i"}, time.Date(2026, time.Month(month), 15, 0, 0, 0, 0, time.UTC))
			if err != nil {
				t.Fatal(err)
			}
			if in {
				got = append(got, month)
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("months: %s matches %v, want %s", months, got, want)
		}
	}
}
