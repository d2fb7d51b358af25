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
