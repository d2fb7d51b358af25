package main

import (
	"io"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"tocsin/cmd/bench/load"
)

func TestResultsShowRangesAndTheWorstRatio(t *testing.T) {
	var out strings.Builder
	results := []result{
		{row{title: "three"}, sample{13, 19, 15}, sample{122, 48, 98}},
		{row{title: "equal"}, sample{4000, 4000}, sample{8000}},
		{row{title: "zero"}, sample{2}, sample{0}},
		{row{title: "missing"}, sample{0}, nil},
	}
	if err := printResults(&out, headings{}, results); err != nil {
		t.Fatal(err)
	}
	const want = "|three|13–19|48–122|0.396|\n|equal|4000|8000|0.5|\n|zero|2|0|–|\n|missing|0|–|–|\n"
	if got := strings.ReplaceAll(out.String(), " ", ""); !strings.HasSuffix(got, want) {
		t.Errorf("printResults() printed %q, want it to end in %q", got, want)
	}
}

func TestOnlyAClearlyWorseRatioFails(t *testing.T) {
	const current = "Alertmanager 0.35.1"
	cpu := row{title: "CPU, s"}
	latency := row{title: "Latency, ms", noLimit: true}
	memory := row{title: "Memory, MiB", absolute: true}
	rec, err := readRecord(fstest.MapFS{
		"go.mod":   {Data: []byte("require (\n\tgithub.com/prometheus/alertmanager v0.35.1\n)\n")},
		recordFile: {Data: []byte("# A comment\n\n0.2  CPU, s\n3 Latency, ms\n400 Memory, MiB\n")},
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
		{"clearly worse", current, result{cpu, sample{3.1}, sample{10}}, "clearly worse", true},
		{"within the noise", current, result{cpu, sample{2.9}, sample{10}}, "ratio 0.29, recorded 0.2\n", false},
		{"slower machine", current, result{cpu, sample{20}, sample{100}}, "ratio 0.2, recorded 0.2\n", false},
		{"one bad run", current, result{cpu, sample{2, 9, 2}, sample{10, 10, 3}}, "ratio 0.2, recorded 0.2\n", false},
		{"no baseline", current, result{cpu, sample{2}, nil}, "no baseline", false},
		{"slower disk", current, result{latency, sample{30}, sample{1}}, "no limit", false},
		{"too much memory", current, result{memory, sample{700}, sample{100}}, "value 700, recorded 400, clearly worse", true},
		{"new row", current, result{row{title: "New"}, sample{9}, sample{1}}, "not recorded", false},
		{"other version", "Alertmanager 0.25.0", result{cpu, sample{9}, sample{1}}, "not checked", false},
	} {
		var log strings.Builder
		err := rec.check(c.baseline, []result{c.result}, &log)
		if (err != nil) != c.wantFailure || !strings.Contains(log.String(), c.wantVerdict) {
			t.Errorf("%s: check() = %v and printed %q; want failure %v and %q", c.name, err, log.String(), c.wantFailure, c.wantVerdict)
		}
	}
}

// A row whose title is missing from the file would never fail.
func TestEachCheckedRowHasARatio(t *testing.T) {
	rec, err := readRecord(os.DirFS("../.."))
	if err != nil {
		t.Fatal(err)
	}
	defaults, err := parse(nil, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	rows := append(planRows(defaults.routes), viewRows(defaults.deliveries)...)
	for _, company := range []load.Company{load.Ordinary(), {Teams: 500}} {
		for _, r := range (companyResult{Company: company}).rows() {
			rows = append(rows, r.row)
		}
	}
	for _, m := range defaults.measurements() {
		rows = append(rows, m.rows...)
	}
	for _, r := range rows {
		if _, isRecorded := rec.ratios[r.title]; isRecorded == r.noLimit {
			t.Errorf("%s: in %s: %t, want %t", r.title, recordFile, isRecorded, !r.noLimit)
		}
	}
}
