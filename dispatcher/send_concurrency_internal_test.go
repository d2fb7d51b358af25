package dispatcher

import (
	"fmt"
	"slices"
	"testing"
)

// The permits of an ended run leave the queue, and the rest keep their order.
func TestEndedRunLeavesTheQueue(t *testing.T) {
	l := newSendLimiter(4) // allows one permit per integration
	endedRun, nextRun := &configRun{}, &configRun{}
	var got []string
	request := func(run *configRun, name string) *permit {
		n := &permit{key: laneKey{receiver: "hook"}, run: run}
		n.granted = func() { got = append(got, name+" starts") }
		n.dropped = func() { got = append(got, name+" quits") }
		l.request(n)
		return n
	}
	first := request(endedRun, "a")
	request(endedRun, "b")
	second := request(nextRun, "c")
	request(endedRun, "d")
	third := request(nextRun, "e")
	l.drop(endedRun)
	l.release(first)
	l.release(second)
	l.release(third)
	if want := []string{"a starts", "b quits", "d quits", "c starts", "e starts"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if n := l.inUse(); n != 0 || len(l.waiting) != 0 {
		t.Errorf("%d in flight, %d queued; want none", n, len(l.waiting))
	}
}

func TestOneIntegrationDoesNotTakeAllPermits(t *testing.T) {
	t.Parallel()
	l := newSendLimiter(8)
	var granted []*permit
	request := func(integration string) *permit {
		p := &permit{key: laneKey{receiver: integration}}
		p.granted = func() { granted = append(granted, p) }
		l.request(p)
		return p
	}
	first, second, third, quick := request("slow"), request("slow"), request("slow"), request("quick")
	l.release(quick)
	if !slices.Equal(granted, []*permit{first, second, quick}) {
		t.Fatal("the slow integration's third request must wait, and the quick integration's request must not")
	}
	l.release(first)
	if !slices.Contains(granted, third) {
		t.Fatal("the third request was not granted after the first permit was released")
	}
	l.release(second)
	l.release(third)
	if l.inUse() != 0 || len(l.waiting) != 0 {
		t.Errorf("left behind: %d in use, %d queued", l.inUse(), len(l.waiting))
	}
}

// However the hung integrations are spread over receivers and teams, other integrations get permits
// at once. The number in flight is limited to the pool, the reserves and one per integration of the
// main file.
func TestHungReceiversLeaveCapacity(t *testing.T) {
	t.Parallel()
	for name, hung := range map[string]func(n int) laneKey{
		"one integration":   func(int) laneKey { return laneKey{"", "r", "slack/1"} },
		"five integrations": func(n int) laneKey { return laneKey{"", fmt.Sprint("r", n%5), "webhook/1"} },
		"one receiver":      func(n int) laneKey { return laneKey{"", "r", fmt.Sprint("webhook/", n)} },
		"one service":       func(n int) laneKey { return laneKey{"", fmt.Sprint("r", n), "slack/1"} },
		"one team":          func(n int) laneKey { return laneKey{"db", fmt.Sprint("db/r", n), "webhook/1"} },
		"ten teams":         func(n int) laneKey { return laneKey{fmt.Sprint("t", n%10), fmt.Sprint("t/r", n), "webhook/1"} },
	} {
		l := newSendLimiter(defaultMaxSends)
		var granted []*permit
		request := func(key laneKey) *permit {
			p := &permit{key: key}
			p.granted = func() { granted = append(granted, p) }
			l.request(p)
			return p
		}
		const sends = 3000
		for n := range sends {
			request(hung(n))
		}
		dedicated := 0
		for _, n := range l.lanes {
			if n.team == nil {
				dedicated++
			}
		}
		if n := l.inUse(); n > defaultMaxSends+8+dedicated {
			t.Errorf("%s: %d sends are in flight, want no more than the pool, one reserve and the dedicated permits", name, n)
		}
		healthy := []laneKey{{"", "oncall", "webhook/1"}, {"", "r", "pagerduty/1"}, {"web", "web/r", "webhook/1"}}
		for _, key := range healthy {
			if p := request(key); !slices.Contains(granted, p) {
				t.Errorf("%s: healthy integration %v has to wait", name, key)
			}
		}
		l.prune(&Setup{})
		for n := 0; n < len(granted); n++ {
			l.observe(granted[n], paceSlow, 0)
			l.release(granted[n])
		}
		if l.prune(&Setup{}); len(granted) != sends+len(healthy) || l.used+l.pooled+l.teams+len(l.lanes)+len(l.shares) != 0 {
			t.Errorf("%s: %d permits were granted and the limiter is %+v, want all granted and the limiter empty", name, len(granted), l)
		}
	}
}

func TestSlowIntegrationsLeaveHalfOfThePool(t *testing.T) {
	t.Parallel()
	l := newSendLimiter(defaultMaxSends)
	for n := range 1000 {
		p := &permit{key: laneKey{receiver: fmt.Sprint(n % 10)}, granted: func() {}}
		l.request(p)
		l.observe(p, paceSlow, 0)
	}
	if n := l.inUse(); n != defaultMaxSends/2 {
		t.Errorf("%d sends to slow integrations are in flight, want half of the pool", n)
	}
}

// Hung receivers do not delay another receiver of the same type, whether they hang at their first
// send or after quick ones.
func TestHungReceiversOfOneType(t *testing.T) {
	t.Parallel()
	for _, lastPace := range []pace{paceUnknown, paceQuick} {
		l := newSendLimiter(defaultMaxSends)
		var granted []*permit
		request := func(receiver string) *permit {
			p := &permit{key: laneKey{"", receiver, "webhook/1"}}
			p.granted = func() { granted = append(granted, p) }
			l.laneOf(p.key).pace = lastPace
			l.request(p)
			return p
		}
		for n := range 3000 {
			request(fmt.Sprint("r", n%1000))
		}
		first, second := request("oncall"), request("oncall")
		if !slices.Contains(granted, first) {
			t.Fatalf("pace %d: the healthy receiver has to wait", lastPace)
		}
		l.observe(first, paceQuick, 0)
		if l.release(first); !slices.Contains(granted, second) {
			t.Errorf("pace %d: the healthy receiver's next send has to wait", lastPace)
		}
		// Once the hung receivers are known to be slow, they share half of the pool and one
		// reserve.
		l.release(second)
		hung := slices.DeleteFunc(slices.Clone(granted), func(p *permit) bool { return p == first || p == second })
		for _, p := range hung {
			l.observe(p, paceSlow, 0)
		}
		for _, p := range hung {
			l.release(p)
		}
		if n := l.inUse(); n != defaultMaxSends/2+8 {
			t.Errorf("pace %d: %d sends are in flight, want half of the pool plus one reserve", lastPace, n)
		}
	}
}
