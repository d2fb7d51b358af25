package plan

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"tocsin/dispatcher"
)

// undeliveredWarnings says what would become of the notifications that are failing now. A new destination gets
// only the alerts that still fire, and a new fallback counts from the first failure.
func undeliveredWarnings(in *Input, before, after *evaluation) (all []string) {
	counts := make(map[string]int)
	for i := range in.Undelivered {
		u := &in.Undelivered[i]
		if !after.hasIntegration(u.Key.Receiver, u.Key.Integration) {
			if u.HasResolvedAlert(in.Now) {
				counts["Waiting notifications of ended alerts that would be dropped, because a destination of "+u.Key.Receiver+" changes"]++
			}
			continue
		}
		old := before.fallbacksFor(in, u)
		for to, delay := range after.fallbacksFor(in, u) {
			if len(u.NextFiring) > 0 && (old[to] == 0 || delay < old[to]) {
				counts["Failing notifications for which the fallback "+to+" may be notified at once"]++
			}
		}
	}
	for _, text := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprintf("%s: %d", text, counts[text]))
	}
	return all
}

// fallbacksFor returns the receivers that stand in for the receiver of u, each with its delay.
func (ev *evaluation) fallbacksFor(in *Input, u *dispatcher.Undelivered) map[string]time.Duration {
	delays := make(map[string]time.Duration)
	for _, s := range ev.stagesOf(u.Group.Receiver) {
		for _, t := range s.Triggers {
			isOnCall := t.Rotation == "" || ev.shift(in, t.Rotation).Member == t.Member
			if t.Fallback && isOnCall && (t.From == u.Key.Receiver || ev.shift(in, t.From).Member == u.Key.Receiver) {
				delays[s.Receiver] = t.After
			}
		}
	}
	return delays
}
