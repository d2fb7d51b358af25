package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
)

const (
	recordFile = "cmd/bench/ratios.txt"
	// tolerance is the factor by which a ratio may exceed the recorded one. The speed of a shared
	// machine varies by about a third, so a smaller factor would fail on noise.
	tolerance = 1.5
)

// result is a measured row. The baseline is empty if there was nothing to compare with.
type result struct {
	row
	tocsin, baseline sample
}

// hasRatio reports whether all of the baseline's runs can be a divisor.
func (r result) hasRatio() bool { return len(r.baseline) > 0 && slices.Min(r.baseline) > 0 }

// worstRatio divides Tocsin's highest value by the baseline's lowest. It is the ratio to record:
// Alertmanager's CPU time varies widely, and a lucky ratio would make later runs fail.
func (r result) worstRatio() float64 { return slices.Max(r.tocsin) / slices.Min(r.baseline) }

// headings are those of the columns with a result's title and its two samples.
type headings struct{ title, tocsin, baseline string }

// printResults prints a table for the manual. It prints nothing if there are no results.
func printResults(out io.Writer, h headings, results []result) error {
	if len(results) == 0 {
		return nil
	}
	t := newTable(out, h.title, h.tocsin, h.baseline, "Worst ratio")
	for _, r := range results {
		ratio := "–"
		if r.hasRatio() {
			ratio = formatNumber(r.worstRatio())
		}
		t.addRow(r.title, r.tocsin, r.baseline, ratio)
	}
	return t.Flush()
}

// record holds the ratios that a run is checked against.
type record struct {
	// baseline is the title of the Alertmanager in go.mod, such as "Alertmanager 0.35.1".
	baseline string
	// ratios holds the ratio of each row title.
	ratios map[string]float64
}

// readRecord reads go.mod and recordFile from the repository.
func readRecord(repository fs.FS) (record, error) {
	goMod, modErr := fs.ReadFile(repository, "go.mod")
	ratios, ratiosErr := fs.ReadFile(repository, recordFile)
	if err := errors.Join(modErr, ratiosErr); err != nil {
		return record{}, err
	}
	_, requirement, _ := strings.Cut(string(goMod), "github.com/prometheus/alertmanager v")
	var version string
	if _, err := fmt.Sscan(requirement, &version); err != nil {
		return record{}, fmt.Errorf("find Alertmanager's version in go.mod: %w", err)
	}
	rec := record{baseline: "Alertmanager " + version, ratios: make(map[string]float64)}
	for line := range strings.Lines(string(ratios)) {
		number, title, _ := strings.Cut(strings.TrimSpace(line), " ")
		if number == "" || strings.HasPrefix(number, "#") {
			continue
		}
		ratio, err := strconv.ParseFloat(number, 64)
		if err != nil {
			return record{}, fmt.Errorf("%s: a line must have a ratio and a row's title: %w", recordFile, err)
		}
		rec.ratios[strings.TrimSpace(title)] = ratio
	}
	return rec, nil
}

// check prints a verdict for each result, and returns an error that names those whose ratio of
// medians is clearly worse than the recorded ratio. The baseline is the title of the program that was
// measured.
func (rec record) check(baseline string, results []result, log io.Writer) error {
	if baseline != rec.baseline {
		fmt.Fprintf(log, "\nRatios not checked: they are recorded for %s. Pass its binary with -alertmanager.\n", rec.baseline)
		return nil
	}
	fmt.Fprintln(log)
	var worse []string
	for _, r := range results {
		recorded, isRecorded := rec.ratios[r.title]
		var verdict string
		switch {
		case r.noLimit:
			verdict = "no limit"
		case !r.hasRatio():
			verdict = "no baseline"
		case !isRecorded:
			verdict = "not recorded"
		default:
			kind, value := "ratio", r.tocsin.median()/r.baseline.median()
			if r.absolute {
				kind, value = "value", r.tocsin.median()
			}
			verdict = fmt.Sprintf("%s %.3g, recorded %.3g", kind, value, recorded)
			if value > tolerance*recorded {
				verdict += ", clearly worse"
				worse = append(worse, r.title)
			}
		}
		fmt.Fprintf(log, "%s: %s\n", r.title, verdict)
	}
	if len(worse) > 0 {
		return fmt.Errorf("more than %v times the figure in %s: %s", tolerance, recordFile, strings.Join(worse, "; "))
	}
	return nil
}
