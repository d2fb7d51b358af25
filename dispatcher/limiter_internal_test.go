package dispatcher

import (
	"slices"
	"testing"
)

// TestLineOfAnEpochThatIsOver: what waits for room when its epoch ends leaves the line,
// and the others move up in their order.
func TestLineOfAnEpochThatIsOver(t *testing.T) {
	l := newSendLimiter(4) // one for each integration
	over, next := &epoch{}, &epoch{}
	var got []string
	line := func(of *epoch, what string) *permit {
		n := &permit{integration: "hook", epoch: of}
		n.granted = func() { got = append(got, what+" starts") }
		n.dropped = func() { got = append(got, what+" quits") }
		l.request(n)
		return n
	}
	first := line(over, "a")
	line(over, "b")
	second := line(next, "c")
	line(over, "d")
	third := line(next, "e")
	l.drop(over)
	l.release(first)
	l.release(second)
	l.release(third)
	if want := []string{"a starts", "b quits", "d quits", "c starts", "e starts"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if n := l.inUse(); n != 0 || len(l.queue) != 0 {
		t.Errorf("%d are under way, %d in line", n, len(l.queue))
	}
}

func TestOneIntegrationDoesNotTakeAllPermits(t *testing.T) {
	t.Parallel()
	l := newSendLimiter(8)
	var granted []*permit
	request := func(integration string) *permit {
		p := &permit{integration: integration}
		p.granted = func() { granted = append(granted, p) }
		l.request(p)
		return p
	}
	first, second, third, quick := request("slow"), request("slow"), request("slow"), request("quick")
	l.release(quick)
	if !slices.Equal(granted, []*permit{first, second, quick}) {
		t.Fatal("the third of the slow integration must wait, and the quick one must not")
	}
	l.release(first)
	if !slices.Contains(granted, third) {
		t.Fatal("the third did not get the permit of the first")
	}
	l.release(second)
	l.release(third)
	if l.inUse() != 0 || len(l.queue) != 0 || len(l.usedBy) != 0 {
		t.Errorf("left behind: %d in use, %d queued, %v", l.inUse(), len(l.queue), l.usedBy)
	}
}
