package main

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestZeroDiffersFromAMissingBaseline(t *testing.T) {
	var out strings.Builder
	results := []result{{row{title: "zero", zeroIsMeasured: true}, 2, 0}, {row{title: "missing"}, 0, 0}}
	if err := printResults(&out, "Alertmanager", results); err != nil {
		t.Fatal(err)
	}
	const want = "|zero|2|0|–|\n|missing|0|–|–|\n"
	if got := strings.ReplaceAll(out.String(), " ", ""); !strings.HasSuffix(got, want) {
		t.Errorf("printResults() printed %q, want it to end in %q", got, want)
	}
}

func TestOnlyAClearlyWorseRatioFails(t *testing.T) {
	const current = "Alertmanager 0.35.1"
	cpu := row{title: "CPU, s"}
	latency := row{title: "Latency, ms", noLimit: true}
	var topic strings.Builder
	if err := printResults(&topic, current, []result{{cpu, 2, 10}, {latency, 3, 1}}); err != nil {
		t.Fatal(err)
	}
	rec, err := readRecord(fstest.MapFS{
		"go.mod":   {Data: []byte("require (\n\tgithub.com/prometheus/alertmanager v0.35.1\n)\n")},
		recordFile: {Data: []byte("# Measurements\n" + topic.String())},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, baseline string
		result         result
		wantVerdict    string
		wantFailure    bool
	}{
		{"clearly worse", current, result{cpu, 3.1, 10}, "clearly worse", true},
		{"within the noise", current, result{cpu, 2.9, 10}, "ratio 0.29, recorded 0.2\n", false},
		{"slower machine", current, result{cpu, 20, 100}, "ratio 0.2, recorded 0.2\n", false},
		{"slower disk", current, result{latency, 30, 1}, "no limit", false},
		{"new row", current, result{row{title: "New"}, 9, 1}, "not recorded", false},
		{"other version", "Alertmanager 0.25.0", result{cpu, 9, 1}, "not checked", false},
	} {
		var log strings.Builder
		err := rec.check(c.baseline, []result{c.result}, &log)
		if (err != nil) != c.wantFailure || !strings.Contains(log.String(), c.wantVerdict) {
			t.Errorf("%s: check() = %v and printed %q; want failure %v and %q", c.name, err, log.String(), c.wantFailure, c.wantVerdict)
		}
	}
}
