package cli

import (
	"fmt"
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
		if got, err := parseLabels([]string{value}); !isMatcher(value) && got["alertname"] != value {
			t.Errorf("parseLabels(%q) = %q, %v; want that alertname", value, got, err)
		}
	}
}

func TestOneMatcherPerArgument(t *testing.T) {
	for arg, isValid := range map[string]bool{
		`job=node instance=db1`:    false,
		`job=node,instance=db1`:    false,
		`job=node;instance=db1`:    false,
		`env!=prod team=~db.*`:     false,
		`job="node instance=db1"`:  true,
		` job = node`:              true,
		`alertname=Disk is full`:   true,
		`Disk is full, again`:      true,
		`url=http://a.test/?b=c&d`: true,
	} {
		if ms, err := parseMatchers([]string{arg}); (err == nil) != isValid {
			t.Errorf("parseMatchers(%s) = %v, %v; want valid: %t", arg, ms, err, isValid)
		}
	}
}

func TestSelectors(t *testing.T) {
	const refused = "[]"
	for arg, want := range map[string]string{
		`{job="node", instance="db1"}`:           `[job="node" instance="db1"]`,
		`Down{job="node"}`:                       `[alertname="Down" job="node"]`,
		`env=='prod'`:                            `[env="prod"]`,
		`Down{}`:                                 `[alertname="Down"]`,
		`{}`:                                     `[alertname="{}"]`, // it must not select everything
		" {\n  a != b,\n  c!~\"\",\n}\n":         `[a!="b" c!~""]`,
		`{"host.name"=~"db{2,3}", a="}, b=\"c"}`: `[host.name=~"db{2,3}" a="}, b=\"c"]`,
		`query="up{job=\"node\"}"`:               `[query="up{job=\"node\"}"]`,
		`{job=node instance=db1}`:                refused,
		`{job= instance=db1}`:                    refused,
		`{job!='node', a=~'b\\.c'}`:              `[job!="node" a=~"b\\.c"]`,
		"{job=`node`}":                           `[job="node"]`,
		`ALERTS{alertname="Down"}`:               refused,
		`Down {job="node"}`:                      refused, // in the search, that is a word and a matcher
		`Down{job="node"`:                        refused,
		`up{job="node"} == 0`:                    refused,
		`{a="b"} or {a="c"}`:                     refused,
		`Disk full{job="node"}`:                  refused,
		`{job=~"("}`:                             refused,
	} {
		if ms, err := parseMatchers([]string{arg}); fmt.Sprint(ms) != want || (err != nil) != (want == refused) {
			t.Errorf("parseMatchers(%s) = %v, %v; want %s", arg, ms, err, want)
		}
	}
}
