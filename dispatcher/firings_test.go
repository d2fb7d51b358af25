package dispatcher_test

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	firingsRuns = flag.Uint64("firings.runs", 0, "how many seeds TestFiringsUnderFaults runs for each fault")
	firingsShow = flag.Bool("firings.show", false, "print the messages about each firing that Tocsin lost or notified late")
)

// I1: without faults, Tocsin notifies every event that three Alertmanagers notify, and as early.
func TestFirings(t *testing.T) {
	var ours, theirs tally
	for _, seed := range []uint64{0, 1, 4, 5} { // Alertmanager's ticks also depend on reposts, which these lack
		compareFirings(t, newStory(seed, 5, "slow"), &ours, &theirs)
	}
	want := tally{
		messages: min(ours.messages, theirs.messages), notified: theirs.notified,
		shared: theirs.notified, waited: ours.waited, longWaits: min(ours.longWaits, theirs.longWaits),
	}
	if ours != want || ours.notified == 0 {
		t.Errorf("Tocsin has %+v, want %+v", ours, want)
	}
}

// I1: under faults, Tocsin does no worse than three Alertmanagers. Whether a tick catches a short alert is
// chance, as are Alertmanager's retries. So this test compares totals, and only make firings runs it.
func TestFiringsUnderFaults(t *testing.T) {
	if *firingsRuns == 0 {
		t.Skip("needs -firings.runs")
	}
	var ours, theirs tally
	for _, faults := range []string{
		"none", "slow", "503-short", "503-long", "refused-long", "429-short", "hang-short", "hang-long",
		"reload", "reloads", "rolling", "kill", "kill2", "split", "silence",
		"503-short+reload", "503-short+rolling", "503-short+kill", "503-short+kill2", "503-short+silence",
		"503-long+limit",
	} {
		t.Run(faults, func(t *testing.T) {
			var a, b tally
			for seed := range *firingsRuns {
				compareFirings(t, newStory(seed, 20, faults), &a, &b)
			}
			logTallies(t, faults, a, b)
			if a.falseEnds > 0 || a.open > 0 {
				t.Error("Tocsin has resolved a firing alert, or left an ended one open")
			}
			if isolates := strings.Contains(faults, "kill2") || faults == "split"; a.endsFirst > 0 && !isolates {
				t.Error("a node that is not isolated has reported an end after the alert's next firing began")
			}
			// Each of these requests competes with the first attempt for a new alert.
			if a.throttled > b.throttled {
				t.Error("Tocsin has exceeded the receiver's rate limit more often than Alertmanager")
			}
			ours.add(a)
			theirs.add(b)
		})
	}
	logTallies(t, "in total", ours, theirs)
	// A lost firing counts as late too. Alertmanagers whose ticks have drifted apart are often earlier with
	// the firings that both systems notify, because they flush a group up to three times in each interval.
	if ours.lost > theirs.lost || ours.lost+ours.late > theirs.lost+theirs.late {
		t.Error("Tocsin has lost or delayed more firings than Alertmanager")
	}
	if ours.longWaits > theirs.longWaits {
		t.Error("more firings have waited over group_interval with Tocsin than with Alertmanager")
	}
	if ours.messages > theirs.messages || ours.stale > theirs.stale {
		t.Error("Tocsin has sent more messages than Alertmanager, or more stale ones")
	}
}

func logTallies(t *testing.T, title string, ours, theirs tally) {
	t.Helper()
	t.Logf("%s:\nTocsin       mean wait %.1f s %+v\nAlertmanager mean wait %.1f s %+v",
		title, ours.meanWait().Seconds(), ours, theirs.meanWait().Seconds(), theirs)
}

// compareFirings plays a story on both systems, and adds the results to their tallies.
func compareFirings(t *testing.T, s *story, ours, theirs *tally) {
	got, want := s.playTocsin(t), s.playAlertmanagers(t)
	ours.countMessages(got)
	theirs.countMessages(want)
	theirs.countFirings(want, got)
	for _, n := range ours.countFirings(got, want) {
		if f := s.firings[n]; *firingsShow {
			t.Logf("firing %d from %v to %v, receiver fault from %v to %v\nTocsin:%s\nAlertmanager:%s",
				n, f.from, f.to, s.faultFrom, s.faultTo, got.transcript(f.job), want.transcript(f.job))
		}
	}
}

// tally counts what one system has sent.
type tally struct {
	messages, notified int
	// A firing is lost if only the other system has notified it, and late if that system was over a
	// minute earlier.
	lost, late int
	// shared counts the firings that both systems have notified. Only their waits are compared, or else
	// losing a firing would look better than delivering it after an outage.
	shared int
	// waited is the sum of their waits, from the start of a firing to its first notification.
	waited time.Duration
	// longWaits counts the waits over group_interval.
	longWaits int
	// stale counts the alerts that were notified as firing after a newer state, and duplicates the
	// messages without news.
	stale, duplicates int
	// falseEnds counts the alerts that were resolved while they fired, and open those never resolved.
	falseEnds, open int
	// endsFirst counts the true ends that came only after the alert's next firing began, and right before its
	// message. An isolated node sends those, so that the firing pages (I33).
	endsFirst int
	// throttled counts the requests that exceeded the receiver's rate limit.
	throttled int
}

func (c *tally) add(other tally) {
	c.messages += other.messages
	c.notified += other.notified
	c.lost += other.lost
	c.late += other.late
	c.shared += other.shared
	c.waited += other.waited
	c.longWaits += other.longWaits
	c.stale += other.stale
	c.duplicates += other.duplicates
	c.falseEnds += other.falseEnds
	c.open += other.open
	c.endsFirst += other.endsFirst
	c.throttled += other.throttled
}

// countFirings compares b with the other system's inbox, and returns the firings that are lost or late.
func (c *tally) countFirings(b, other *inbox) (worse []int) {
	mine := b.firstNotified()
	c.notified += len(mine)
	for n, theirs := range other.firstNotified() {
		at, ok := mine[n]
		if ok {
			c.countWait(at - b.firings[n].from)
		}
		switch {
		case !ok:
			c.lost++
		case at > theirs+time.Minute:
			c.late++
		default:
			continue
		}
		worse = append(worse, n)
	}
	return worse
}

func (c *tally) countWait(wait time.Duration) {
	c.shared++
	c.waited += wait
	if wait > storyInterval {
		c.longWaits++
	}
}

func (c *tally) meanWait() time.Duration { return c.waited / time.Duration(max(c.shared, 1)) }

func (c *tally) countMessages(b *inbox) {
	type state struct {
		firing   int
		resolved bool
	}
	shown := make(map[string]state) // by alert name
	c.messages += len(b.messages)
	c.throttled += b.throttled
	for _, m := range b.messages {
		hasNews := false
		for i, n := range slices.Concat(m.firing, m.resolved) {
			name := b.firings[n].name
			next := state{firing: n, resolved: i >= len(m.firing)}
			last, isKnown := shown[name]
			isOlder := n < last.firing || n == last.firing && last.resolved
			switch {
			case next.resolved && b.isFiring(name, m.at) && b.precedesNextFiring(n, m.at):
				c.endsFirst++
			case next.resolved && b.isFiring(name, m.at):
				c.falseEnds++
			case !next.resolved && isOlder:
				c.stale++
			}
			hasNews = hasNews || !isKnown || next != last
			shown[name] = next
		}
		if !hasNews {
			c.duplicates++
		}
	}
	for _, s := range shown {
		if b.sendResolved && !s.resolved {
			c.open++
		}
	}
}

// precedesNextFiring reports whether firing n had ended at the given time, and a later firing of its alert was
// notified within two seconds.
func (b *inbox) precedesNextFiring(n int, at time.Duration) bool {
	isNext := func(other int) bool { return other > n && b.firings[other].name == b.firings[n].name }
	return b.firings[n].to <= at && slices.ContainsFunc(b.messages, func(m inboxMessage) bool {
		return at < m.at && m.at <= at+2*sec && slices.ContainsFunc(m.firing, isNext)
	})
}

// firstNotified returns when each firing was first notified as firing.
func (b *inbox) firstNotified() map[int]time.Duration {
	at := make(map[int]time.Duration)
	for _, m := range slices.Backward(b.messages) {
		for _, n := range m.firing {
			at[n] = m.at
		}
	}
	return at
}

func (s *story) isFiring(name string, at time.Duration) bool {
	return slices.ContainsFunc(s.firings, func(f firing) bool { return f.name == name && f.from < at && at < f.to })
}
