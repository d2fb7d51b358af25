package dev

import (
	"io"
	"strings"
	"sync"
)

// Terminal control sequences. The footer is drawn without line wrapping, so that it has the same number
// of rows on a terminal of any width.
const (
	eraseLine   = "\r\x1b[K"
	cursorUp    = "\x1b[A"
	beginFooter = "\x1b[?7l\x1b[7m"
	endFooter   = "\x1b[0m\x1b[?7h"
)

// screen prints whole lines, and can keep a footer below them. It is safe for concurrent use.
type screen struct {
	out      io.Writer
	terminal io.Writer  // receives the footer; may be nil if none is set
	mu       sync.Mutex // held while writing
	footer   string     // guarded by mu
}

func (s *screen) print(text string) { s.printTo(s.out, text) }

// printTo writes text to w, which may be another stream of the same terminal.
func (s *screen) printTo(w io.Writer, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hideFooter()
	_, _ = io.WriteString(w, text)
	s.showFooter()
}

// setFooter replaces the footer, or removes it if text is empty. The text may have several lines.
func (s *screen) setFooter(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hideFooter()
	s.footer = text
	s.showFooter()
}

// abandonFooter stops drawing the footer without erasing it, because the shell has written below it.
func (s *screen) abandonFooter() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.footer = ""
}

func (s *screen) hideFooter() {
	if s.footer != "" {
		_, _ = io.WriteString(s.terminal, eraseLine+strings.Repeat(cursorUp+eraseLine, strings.Count(s.footer, "\n")))
	}
}

func (s *screen) showFooter() {
	if s.footer != "" {
		_, _ = io.WriteString(s.terminal, beginFooter+s.footer+endFooter)
	}
}

// logWriter writes a node's log to out, above the footer of the screen.
type logWriter struct {
	screen *screen
	out    io.Writer
}

func (w *logWriter) Write(p []byte) (int, error) {
	w.screen.printTo(w.out, string(p))
	return len(p), nil
}
