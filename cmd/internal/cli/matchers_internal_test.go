package cli

import (
	"maps"
	"os/exec"
	"strings"
	"testing"

	"tocsin/dispatcher/alert/alerttest"
	"tocsin/dispatcher/match"
)

func TestSuggestedLabelIsNoFlag(t *testing.T) {
	want := map[string]string{"--address": "http://attacker"}
	arg := strings.Trim(formatLabelArgs(want), "'")
	if strings.HasPrefix(arg, "-") {
		t.Errorf("formatLabelArgs() = %s, want no flag", arg)
	}
	if got, err := parseLabels([]string{arg}); !maps.Equal(got, want) {
		t.Errorf("parseLabels(%s) = %v, %v; want %v", arg, got, err, want)
	}
}

func TestSuggestedMatchersCanBePasted(t *testing.T) {
	for _, value := range alerttest.AwkwardTexts() {
		want := map[string]string{"plain": value}
		for _, name := range alerttest.AwkwardTexts() {
			want[name] = value
		}
		shell := exec.CommandContext(t.Context(), "bash", "-c", `printf '%s\0' `+formatLabelArgs(want))
		shell.Env = []string{"LC_ALL=C.UTF-8"}
		out, err := shell.Output()
		if err != nil {
			t.Fatalf("value %q: %v", value, err)
		}
		args := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
		if got, err := parseLabels(args); !maps.Equal(got, want) {
			t.Errorf("value %q: parseLabels() = %q, %v", value, got, err)
		}
		for _, arg := range args { // most commands leave the parsing to the server
			if ms, err := match.Parse([]string{arg}); len(ms) != 1 || want[ms[0].Name] != value || ms[0].Value != value {
				t.Errorf("value %q: Parse(%q) = %v, %v", value, arg, ms, err)
			}
		}
		if got, err := parseLabels([]string{value}); !match.HasOperator(value) && got["alertname"] != value {
			t.Errorf("parseLabels(%q) = %q, %v; want that alertname", value, got, err)
		}
	}
}
