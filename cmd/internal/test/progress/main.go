package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// statusInterval is the time between two lists of the running packages.
const statusInterval = 30 * time.Second

func main() {
	if err := run(exec.Command("go", append([]string{"test", "-json"}, os.Args[1:]...)...), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "go test:", err)
		os.Exit(1)
	}
}

// run runs cmd, which must print the events of go test -json, and reports them to out.
func run(cmd *exec.Cmd, out io.Writer) error {
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	follow(events, out)
	return cmd.Wait()
}

// follow reports the events until they end.
func follow(events io.Reader, out io.Writer) {
	lines := make(chan []byte)
	go func() {
		defer close(lines)
		for r := bufio.NewReader(events); ; {
			line, err := r.ReadBytes('\n')
			lines <- line
			if err != nil {
				return
			}
		}
	}()
	r := newReport(out)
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
