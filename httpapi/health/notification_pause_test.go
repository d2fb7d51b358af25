package health

import (
	"strings"
	"testing"
	"time"
)

type pausedNode struct {
	*fakeNode
	until time.Time
}

func (n pausedNode) PausedUntil() time.Time { return n.until }

// The web UI finds a time in a sentence only by its entry in the status.
func TestPauseRecordsItsTime(t *testing.T) {
	for _, after := range []time.Duration{time.Hour, 40 * time.Hour} {
		n, times := pausedNode{new(fakeNode), time.Now().Add(after).Truncate(time.Minute)}, mentionedTimes{}
		o := n.options()
		o.Dispatcher = n
		text := NewReporter(o).describePause(times)
		if len(times) != 1 {
			t.Errorf("%q: times = %v, want one", text, times)
		}
		for written, at := range times {
			if !strings.Contains(text, "until "+written+":") || !at.Equal(n.until) {
				t.Errorf("%q: times = %v, want the time in the text, which is %v", text, times, n.until)
			}
		}
	}
}
