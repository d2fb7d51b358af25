package main

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tocsin/cmd/bench/load"
	"tocsin/cmd/bench/server"
)

const (
	// commandSamples is how often a command that can be repeated is timed in one cluster.
	commandSamples = 5
	// maxExpired is the number of silences that one command expires.
	maxExpired = 100
)

// commandsMeasurement times the commands for alerts and silences. It takes only the numbers of these
// from the company, whose regular expressions would hide the cost of the commands themselves.
func commandsMeasurement(size load.Company) measurement {
	alerts, silences := size.NumAlerts(), size.NumSilences()
	expired := min(maxExpired, silences)
	return measurement{
		name: "commands", againstAmtool: true,
		measure: func(tb *testbed) []float64 { return tb.timeCommands(alerts, silences, expired) },
		rows: []row{
			{title: fmt.Sprintf("%d alerts: alert query, ms", alerts)},
			{title: fmt.Sprintf("%d alerts: alert query --silenced, ms", alerts)},
			{title: fmt.Sprintf("%d alerts: silence add, ms", alerts)},
			{title: fmt.Sprintf("%d silences: import all, ms", silences)},
			{title: fmt.Sprintf("%d silences: expire %d, ms", silences, expired)},
		},
	}
}

func (tb *testbed) timeCommands(alerts, silences, expired int) []float64 {
	imported := tb.fill(alerts, silences)
	query := tb.timeRemote(alerts-silences, "alert", "query")
	silenced := tb.timeRemote(silences, "alert", "query", "--silenced")

	ids := strings.Fields(tb.remoteCommand("silence", "query", "-q").output)
	if len(ids) != silences {
		tb.fail(fmt.Errorf("%d of %d silences were imported", len(ids), silences))
		return nil
	}
	add := tb.timeSilenceAdd()
	expire := tb.remoteCommand(slices.Concat([]string{"silence", "expire"}, ids[:expired])...)
	return []float64{query, silenced, add, imported.millis(), expire.millis()}
}

// checkMeasurement times the validation of a configuration, which involves no server.
func checkMeasurement(routes int) measurement {
	measure := func(tb *testbed) []float64 { return []float64{tb.timeCheck(routes)} }
	return measurement{name: "check", againstAmtool: true, measure: measure, rows: []row{
		{title: fmt.Sprintf("%d routes: config check, ms", routes)},
	}}
}

// smallMeasurement times the commands in a small installation, where the start of the process costs most.
func smallMeasurement() measurement {
	const alerts, silences, routes = 300, 20, 30
	measure := func(tb *testbed) []float64 {
		tb.fill(alerts, silences)
		return []float64{
			tb.timeLocal("--version"),
			tb.timeRemote(alerts-silences, "alert", "query"),
			tb.timeRemote(silences, "silence", "query"),
			tb.timeSilenceAdd(),
			tb.timeCheck(routes),
		}
	}
	return measurement{name: "small", againstAmtool: true, measure: measure, rows: []row{
		{title: "--version, ms"},
		{title: fmt.Sprintf("%d alerts: alert query, ms", alerts)},
		{title: fmt.Sprintf("%d silences: silence query, ms", silences)},
		{title: fmt.Sprintf("%d alerts: silence add, ms", alerts)},
		{title: fmt.Sprintf("%d routes: config check, ms", routes)},
	}}
}

// fill imports silences and posts alerts. It returns the result of the import.
func (tb *testbed) fill(alerts, silences int) commandResult {
	imported := tb.remoteCommand("silence", "import", tb.file("silences.json", load.SilenceFile(silences)))
	tb.post(load.Pods(0, alerts, time.Now()), companyLifetime)
	tb.pause(settleDelay)
	return imported
}

func (tb *testbed) timeSilenceAdd() float64 {
	return tb.timeRemote(1, "silence", "add", "alertname=KubePodCrashLooping07", "-a", "bench", "-c", "load")
}

func (tb *testbed) timeCheck(routes int) float64 {
	file := tb.file("routes.yml", load.RoutesConfig(routes, tb.sink.URL, "30s"))
	if tb.isBaseline {
		return tb.timeLocal("check-config", file)
	}
	return tb.timeLocal("config", "check", file)
}

// timeLocal returns the median time, in milliseconds, of a command that needs no server.
func (tb *testbed) timeLocal(args ...string) float64 {
	return medianMillis(commandSamples, func(int) time.Duration { return tb.command(0, args...).took })
}

// timeRemote is like timeLocal, for a command that asks a server and must print at least minLines.
func (tb *testbed) timeRemote(minLines int, args ...string) float64 {
	return medianMillis(commandSamples, func(int) time.Duration {
		c := tb.remoteCommand(args...)
		if lines := strings.Count(c.output, "\n"); lines < minLines {
			tb.fail(fmt.Errorf("%s printed %d lines, want at least %d", args, lines, minLines))
		}
		return c.took
	})
}

// file writes a file for a command, and returns its path.
func (tb *testbed) file(name, text string) string {
	tb.check(tb.node().Write(server.Files{name: text}))
	return filepath.Join(tb.node().Dir, name)
}

// commandResult is the standard output, the wall time and the CPU time of a command.
type commandResult struct {
	output    string
	took, cpu time.Duration
}

func (c commandResult) millis() float64 { return c.took.Seconds() * 1000 }

// remoteCommand runs a command against the last node. In Tocsin, that is a follower, as most nodes are.
func (tb *testbed) remoteCommand(args ...string) commandResult {
	flag := "--address="
	if tb.isBaseline {
		// Alertmanager's first listing checks every silence against every alert.
		flag = "--alertmanager.url="
		args = append([]string{"--timeout=10m"}, args...)
	}
	return tb.command(0, append([]string{flag + tb.lastNode().URL}, args...)...)
}

// command runs the program's CLI without the user's settings. Any exit
// code but wantExit fails the measurement.
func (tb *testbed) command(wantExit int, args ...string) commandResult {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(tb.ctx, tb.cli, args...)
	cmd.Env = []string{"HOME=" + tb.node().Dir}
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	began := time.Now()
	err := cmd.Run()
	took := time.Since(began)
	if exit := cmd.ProcessState.ExitCode(); exit != wantExit {
		tb.fail(errors.Join(fmt.Errorf("%.200s: exit code %d, want %d: %s", cmd, exit, wantExit, &stderr), err))
		return commandResult{}
	}
	return commandResult{stdout.String(), took, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}
}
