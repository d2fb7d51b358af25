package cli

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/charmbracelet/x/term"

	"tocsin/dispatcher/text/wording"
)

// console prints output in the selected format and prompts for confirmation.
type console struct {
	stdin  input
	stdout io.Writer
	stderr io.Writer
	// width is the terminal's width in columns, or 0 if stdout is not a terminal.
	width  int
	output string
	// utc selects timestamps in UTC instead of relative or local ones.
	utc bool
	// chosenZone is the value of --zone, or nil.
	chosenZone *time.Location
	now        func() time.Time
}

func newConsole(s Streams) *console {
	return &console{stdin: input{s.In, s.interrupted}, stdout: s.Out, stderr: s.Err, width: s.Width, now: time.Now}
}

// Output formats.
const (
	formatTable = "table"
	// formatWide is a table that is not truncated to the terminal's width.
	formatWide = "wide"
	formatJSON = "json"
)

// confirm prompts on stderr and returns an error unless the user types "yes".
func (con *console) confirm() error {
	answer, err := con.ask("Type yes to continue: ", "--yes")
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if answer != "yes" {
		return fmt.Errorf("nothing was changed: expected yes, got %q", answer)
	}
	return nil
}

// ask prompts on stderr, and returns the line that the user types. instead is what a script passes in its place.
func (con *console) ask(prompt, instead string) (string, error) {
	fmt.Fprint(con.stderr, prompt)
	line, err := bufio.NewReader(con.stdin).ReadString('\n')
	switch {
	case errors.Is(err, errInterrupted):
		fmt.Fprintln(con.stderr)
		return "", err
	case err != nil && line == "":
		fmt.Fprintln(con.stderr)
		return "", fmt.Errorf("confirmation required\nHint: pass %s to skip the prompt", instead)
	}
	return strings.TrimSpace(line), nil
}

// confirmSeveral lists the items that a command's matchers select, and asks whether to change all of
// them. It does not wait for input from a pipe or a file, so that a script fails instead of hanging.
func (con *console) confirmSeveral(count int, noun string, writeRows func(*table)) error {
	fmt.Fprintf(con.stderr, "The matchers select %s:\n", wording.Count(count, noun))
	t := newTable(con.stderr)
	writeRows(t)
	if err := t.flush(); err != nil {
		return err
	}
	if _, isFile := con.stdin.source.(*os.File); isFile && !isTerminal(con.stdin.source) {
		return errors.New("nothing was changed: confirmation required\nHint: pass IDs instead of matchers, or --yes to change all of them")
	}
	fmt.Fprintln(con.stderr, "This changes all of them. To change only some, pass their IDs instead.")
	return con.confirm()
}

// print writes v as JSON if the output format is JSON. Otherwise, it calls writeRows to fill a
// table.
func (con *console) print(v any, writeRows func(*table)) error {
	if con.output == formatJSON {
		return printJSON(con.stdout, v)
	}
	t := newTable(con.stdout)
	writeRows(t)
	return t.flush()
}

// printf writes to stdout unless the output format is JSON.
func (con *console) printf(format string, args ...any) {
	if con.output != formatJSON {
		fmt.Fprintf(con.stdout, format, args...)
	}
}

func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// printTruncated is like print, but truncates table rows to the terminal's width.
func (con *console) printTruncated(v any, writeRows func(*table)) error {
	if con.width == 0 || con.output != formatTable {
		return con.print(v, writeRows)
	}
	var b strings.Builder
	t := newTable(&b)
	t.maxWidth = min(t.maxWidth, con.width)
	writeRows(t)
	if err := t.flush(); err != nil {
		return err
	}
	for line := range strings.Lines(b.String()) {
		if _, err := fmt.Fprintln(con.stdout, ansi.Truncate(strings.TrimRight(line, " \n"), con.width, "…")); err != nil {
			return err
		}
	}
	return nil
}

// terminalWidth returns the width of w in columns, or 0 if w is not a terminal.
func terminalWidth(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok {
		return 0
	}
	width, _, err := term.GetSize(f.Fd())
	if err != nil {
		return 0 // not a terminal
	}
	return width
}

// isTerminal reports whether a standard stream is a terminal.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(f.Fd())
}

// printIfJSON prints v if the output format is JSON.
func (con *console) printIfJSON(v any) error {
	if con.output != formatJSON {
		return nil
	}
	return printJSON(con.stdout, v)
}

// checkOutput validates --output for commands that support only table and json.
func (con *console) checkOutput() error {
	if con.output != formatTable && con.output != formatJSON {
		return usageErrorf("--output must be table or json, not %q", con.output)
	}
	return nil
}

const progressInterval = time.Second

// startProgress prints the message to stderr once a second until the returned function is called.
// Operations that take less than a second print nothing.
func (con *console) startProgress(message string) (done func()) {
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(progressInterval)
		defer tick.Stop()
		for seconds := 1; ; seconds++ {
			select {
			case <-stop:
				return
			case <-tick.C:
				fmt.Fprintf(con.stderr, "%s (%d s)\n", message, seconds)
			}
		}
	})
	return func() {
		close(stop)
		wg.Wait()
	}
}
