package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"
)

// statusInterval is the time between two lists of the running packages.
const statusInterval = 30 * time.Second

func main() {
	args, r := os.Args[1:], newReport(os.Stdout)
	if len(args) > 0 && args[0] == "-times" {
		args, r.showsTimes = args[1:], true
	}
	r.isVerbose = slices.Contains(args, "-v")
	if err := run(exec.Command("go", append([]string{"test", "-json"}, args...)...), r); err != nil {
		fmt.Fprintln(os.Stderr, "go test:", err)
		os.Exit(1)
	}
}

// run runs cmd, which must print the events of go test -json, and adds them to r.
func run(cmd *exec.Cmd, r *report) error {
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	follow(events, r)
	return cmd.Wait()
}

// follow reports the events until they end.
func follow(events io.Reader, r *report) {
	lines := make(chan []byte)
	go func() {
		defer close(lines)
		for reader := bufio.NewReader(events); ; {
			line, err := reader.ReadBytes('\n')
			lines <- line
			if err != nil {
				return
			}
		}
	}()
	status := time.NewTicker(statusInterval)
	defer status.Stop()
	for {
		select {
		case line, ok := <-lines:
			if !ok {
				r.printSummary()
				return
			}
			r.add(line)
		case <-status.C:
			r.printStatus()
		}
	}
}
