//go:build linux

package chaos

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// report writes the details of a run to report.txt in its log directory.
func (tb *Testbed) report(result Result) {
	f, err := os.Create(filepath.Join(result.Logs, "report.txt"))
	if err != nil {
		return // the report is optional
	}
	defer f.Close()
	fmt.Fprintf(f, "%s on %s\nstart %s\n", result.Scenario, result.System, tb.wallTime(0))
	for _, line := range result.Violations {
		fmt.Fprintln(f, "VIOLATION", line)
	}
	tb.reportAnomalies(f, result.Verdict)
	tb.mu.Lock()
	for _, line := range tb.events {
		fmt.Fprintln(f, "event", line)
	}
	tb.mu.Unlock()
	tb.reportTraffic(f)
}

// wallTime converts seconds since the start of the run to a wall-clock time, as in the nodes' logs.
func (tb *Testbed) wallTime(at float64) string {
	return tb.startTime.Add(seconds(at)).UTC().Format("15:04:05.000")
}

func (tb *Testbed) reportAnomalies(f io.Writer, v Verdict) {
	for _, k := range []struct {
		what string
		list []Anomaly
	}{{"lost", v.Lost}, {"late", v.Late}, {"duplicate", v.Duplicates}, {"false resolve", v.FalseResolves}, {"unresolved", v.Unresolved}} {
		for _, m := range k.list {
			fmt.Fprintf(f, "%-13s %7.2f %s %s by %s same=%v: %s\n", k.what, m.At, tb.wallTime(m.At), m.Group, m.Node, m.SameID, m.Text)
		}
	}
	for _, d := range v.First {
		fmt.Fprintf(f, "first %s from %.2f after %.3f\n", d.Group, d.From, d.Delay)
	}
}

// reportTraffic lists the receiver's requests, the sources' slow or failed requests, and slow
// probes.
func (tb *Testbed) reportTraffic(f io.Writer) {
	if tb.Sink == nil {
		return
	}
	for _, a := range tb.arrivals() {
		fmt.Fprintf(f, "arrival %7.2f %s %s by %s %s code %d %s %s\n", a.Notification.At, tb.wallTime(a.Notification.At), a.Notification.Group, a.Notification.Node, a.Notification.Receiver, a.Code, a.Notification, a.Problem)
	}
	for _, s := range tb.Sources {
		for _, p := range s.posts() {
			if p.Code != 200 || p.Took > 50*time.Millisecond {
				fmt.Fprintf(f, "post %7.2f to %s took %v code %d\n", p.At, p.Node, p.Took, p.Code)
			}
		}
	}
	for _, b := range tb.noise.probes {
		if took := b.To - b.From; took > 0.05 {
			fmt.Fprintf(f, "probe %7.2f took %.3f s\n", b.From, took)
		}
	}
}
