package config_test

import (
	"fmt"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
)

func TestSilenceLimits(t *testing.T) {
	for text, want := range map[string]string{
		"silences: {max_duration: 30d, require_labels: [team, instance]}": "",
		"silences:":                        "",
		"silences: {max_duration: 0s}":     "tocsin.yml:1:26: write a duration from 1s",
		"silences: {require_labels: ['']}": "not a valid label name",
		"silences: {require_labels: team}": "tocsin.yml:1:28",
		"silences: {max_durations: 1d}":    "max_duration",
	} {
		got := config.CheckExtensions("tocsin.yml", []byte(text))
		if (len(got) == 0) != (want == "") || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%q: problems = %v, want %q", text, got, want)
		}
	}
}
