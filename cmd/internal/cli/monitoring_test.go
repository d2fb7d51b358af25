package cli_test

import (
	"reflect"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"
)

func TestMonitoringRulesAsPrometheusRule(t *testing.T) {
	decode := func(flags ...string) (out map[string]any) {
		got := run("", append([]string{"monitoring", "rules", "--job", "am"}, flags...)...)
		if err := yaml.Unmarshal([]byte(got.out), &out); err != nil || got.code != 0 {
			t.Fatalf("%v: %v, %+v", flags, err, got)
		}
		return out
	}
	want := map[string]any{
		"apiVersion": "monitoring.coreos.com/v1", "kind": "PrometheusRule", "spec": decode(),
		"metadata": map[string]any{"name": "tocsin", "labels": map[string]any{"release": "1", "example.com/on": "true"}},
	}
	if got := decode("--format=prometheusrule", "--label", "release=1", "--label", "example.com/on=true"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for _, flag := range []string{"--format=json", "--label=a=b"} {
		if got := run("", "monitoring", "rules", flag); got.code != 2 || got.out != "" || !strings.Contains(got.err, "prometheusrule") {
			t.Errorf("%s: got %+v, want a usage error", flag, got)
		}
	}
}

func TestMonitoringRulesWithoutMixin(t *testing.T) {
	all, own := run("", "monitoring", "rules").out, run("", "monitoring", "rules", "--without-mixin").out
	if n := strings.Count(own, "alert: "); n == 0 || n != strings.Count(all, "alert: Tocsin") || strings.Contains(own, "alert: Alertmanager") {
		t.Errorf("got\n%s\nwant all of Tocsin's own alerts and no others", own)
	}
}
