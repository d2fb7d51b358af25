package testkit

import (
	"bufio"
	"io"
	"regexp"
	"strings"
	"sync"
	"time"
)

// maxLines limits the output kept per process. The oldest lines are dropped first.
const maxLines = 20000

// maxCrashLines limits what Log.Crash returns.
const maxCrashLines = 80

// crashStart matches the first line that the Go runtime prints when a program crashes.
var crashStart = regexp.MustCompile(`^(panic: |fatal error: |runtime: |unexpected fault address |SIG[A-Z]+: )`)

// Log collects the output of a process. It is safe for concurrent use.
type Log struct {
	mu       sync.Mutex
	lines    []string
	dropped  int
	crash    []string      // kept apart, because the dump of all goroutines can exceed maxLines
	appended chan struct{} // closed and replaced whenever a line is added
	closed   bool
}

func newLog() *Log { return &Log{appended: make(chan struct{})} }

// consume reads lines from r until EOF. If tee is not nil, it also copies them to tee.
func (l *Log) consume(r io.Reader, tee io.Writer) {
	br := bufio.NewReader(r)
	for {
		line, err := br.ReadString('\n')
		if line != "" {
			l.add(strings.TrimRight(line, "\n"))
			if tee != nil {
				_, _ = io.WriteString(tee, line)
			}
		}
		if err != nil {
			l.mu.Lock()
			l.closed = true
			close(l.appended)
			l.mu.Unlock()
			return
		}
	}
}

func (l *Log) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) == maxLines {
		l.lines = append(l.lines[:0:0], l.lines[maxLines/2:]...)
		l.dropped += maxLines / 2
	}
	l.lines = append(l.lines, line)
	if len(l.crash) < maxCrashLines && (l.crash != nil || crashStart.MatchString(line)) {
		l.crash = append(l.crash, line)
	}
	close(l.appended)
	l.appended = make(chan struct{})
}

// Lines returns the lines collected so far.
func (l *Log) Lines() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]string(nil), l.lines...)
}

// Text returns Lines as one string.
func (l *Log) Text() string { return strings.Join(l.Lines(), "\n") }

// Tail returns the last n lines.
func (l *Log) Tail(n int) string {
	lines := l.Lines()
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// Crash returns the start of a Go program's crash report: the cause, and the stack of the first
// goroutine. It returns "" if there is no such report.
func (l *Log) Crash() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	const separator = "\n\ngoroutine "
	parts := strings.Split(strings.Join(l.crash, "\n"), separator)
	return strings.Join(parts[:min(2, len(parts))], separator)
}

// Mark returns the current position in the log, for WaitAfter.
func (l *Log) Mark() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dropped + len(l.lines)
}

// Wait waits for a matching line and returns the first one. It returns false if the timeout expires
// or the output ends before a line matches.
func (l *Log) Wait(timeout time.Duration, match func(string) bool) (line string, ok bool) {
	return l.WaitAfter(0, timeout, match)
}

// WaitAfter is like Wait, but starts at a position returned by [Log.Mark].
func (l *Log) WaitAfter(mark int, timeout time.Duration, match func(string) bool) (line string, ok bool) {
	deadline := time.NewTimer(timeout)
	defer deadline.Stop()
	for {
		l.mu.Lock()
		mark = max(mark, l.dropped)
		unread := l.lines[min(len(l.lines), mark-l.dropped):]
		appended, closed := l.appended, l.closed
		for _, line := range unread {
			mark++
			if match(line) {
				l.mu.Unlock()
				return line, true
			}
		}
		l.mu.Unlock()
		if closed {
			return "", false
		}
		select {
		case <-appended:
		case <-deadline.C:
			return "", false
		}
	}
}

// Containing returns a matcher for lines that contain all of the words, ignoring case.
func Containing(words ...string) func(string) bool {
	return func(line string) bool {
		line = strings.ToLower(line)
		for _, w := range words {
			if !strings.Contains(line, strings.ToLower(w)) {
				return false
			}
		}
		return true
	}
}
