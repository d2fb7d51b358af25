package testkit

import (
	"strings"
	"testing"
	"time"
)

func TestLogWaits(t *testing.T) {
	l := newLog()
	done := make(chan bool)
	go func() {
		_, ok := l.Wait(5*time.Second, Containing("second", "LINE"))
		done <- ok
	}()
	l.consume(strings.NewReader("first line\nthe Second line\n"), nil)
	if !<-done {
		t.Error("Wait did not find the matching line")
	}
	mark := l.Mark()
	if _, ok := l.WaitAfter(mark, 5*time.Second, Containing("line")); ok {
		t.Error("WaitAfter matched a line before the mark")
	}
}

func TestLogKeepsTheStartOfACrash(t *testing.T) {
	const start = "fatal error: fault\n[signal SIGSEGV]\n\ngoroutine 7 [running]:\nmain.f()"
	for output, want := range map[string]string{
		"level=ERROR msg=\"panic: recovered\"\n":                                                 "",
		"level=INFO\n" + start + strings.Repeat("\n\ngoroutine 8 [select]:\nmain.g()", maxLines): start,
	} {
		l := newLog()
		l.consume(strings.NewReader(output), nil)
		if got := l.Crash(); got != want {
			t.Errorf("Crash() = %q, want %q", got, want)
		}
	}
}
