package escalation

import (
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Group describes an alert group at one tick. It is not safe for concurrent use.
type Group struct {
	// Receiver, GroupWait and GroupInterval are those of the route.
	Receiver                 string
	GroupWait, GroupInterval time.Duration
	Stages                   []Stage
	Shifts                   Shifts
	// Rebuilt is set if the group was built from existing alerts, as after a start or a reload.
	Rebuilt bool

	Tick, Now Instant

	// Firing holds the unmuted firing alerts. Restored holds those of them that were not posted
	// since the node started.
	Firing, Restored model.AlertSet
	// Owed holds the alerts that resolved before a receiver could be notified of them, and are still sent. They keep
	// the timer of a fallback running, but not that of an escalation.
	Owed  model.AlertSet
	Timer Timer
	Facts Facts

	cachedTargets []Target
}

// Instant is one moment on both clocks.
type Instant struct{ Mono, Wall time.Time }

// Facts provides the parts of a Group that are too expensive to collect for every question.
type Facts interface {
	// Alert returns an alert of the tick.
	Alert(h model.AlertHash) (Alert, bool)
	// IsAcked reads the current acknowledgements, not those at the tick (I22).
	IsAcked(h model.AlertHash) bool
	// AckChanged reports whether an acknowledgement of the alert was made or has ended since the given time.
	// The alert need not be in the group.
	AckChanged(h model.AlertHash, since time.Time) bool
	// WasMuted reports whether a mute of the alert is known to have ended after the given time.
	WasMuted(h model.AlertHash, after time.Time) bool
	// OldestStart returns the start of the oldest alert, or the tick if that is earlier.
	OldestStart() model.Millis
	// Targets returns all integrations of the route's receiver and of the stages.
	Targets() []Target
}

// Alert is the state of an alert at the tick.
type Alert struct {
	StartsAt        time.Time
	Resolved, Muted bool
	// AckedBy and AckEnd describe the acknowledgement that ends last, even if it has ended.
	AckedBy string
	AckEnd  time.Time
}

// Target is one integration of one of the group's receivers. Its times are monotonic, or zero.
type Target struct {
	Receiver, Type string
	// Stage is nil for the route's receiver.
	Stage *Stage
	// Known is what the integration has been notified of.
	Known model.Entry
	// FailingSince is when nodes began to try a message that is still undelivered.
	FailingSince time.Time
	// RateLimited is set while a message waits for the rate limit. WaitedUntil is the end of the
	// last wait for the rate limit or for the quorum.
	RateLimited bool
	WaitedUntil time.Time
	// BetweenTicks is set if the group ticks only because the node has started, and new alerts wait
	// for the next regular tick.
	BetweenTicks bool
}

func (g *Group) targets() []Target {
	if g.cachedTargets == nil {
		g.cachedTargets = g.Facts.Targets()
	}
	return g.cachedTargets
}

// targetsOf returns the targets of a receiver, in a new slice.
func (g *Group) targetsOf(receiver string) (all []Target) {
	for _, to := range g.targets() {
		if to.Receiver == receiver {
			all = append(all, to)
		}
	}
	return all
}

// has reports whether an alert is in the group, in any state.
func (g *Group) has(h model.AlertHash) bool {
	_, ok := g.Facts.Alert(h)
	return ok
}

func (g *Group) needsAck(alerts model.AlertSet) bool {
	return slices.ContainsFunc(alerts, func(h model.AlertHash) bool { return !g.Facts.IsAcked(h) })
}

func (g *Group) isAhead(at model.Millis) bool { return at.IsAhead(model.MillisOf(g.Now.Wall)) }

func (g *Group) tickMillis() model.Millis { return model.MillisOf(g.Tick.Wall) }

// monotonic converts a wall-clock time to the monotonic clock. A time in the future comes from a
// wrong clock, and counts as now.
func (g *Group) monotonic(at model.Millis) time.Time {
	return model.Sooner(g.Tick.Mono.Add(at.Time().Sub(g.Tick.Wall)), model.MaxTime(g.Tick.Mono, g.Now.Mono))
}

// wall converts a monotonic time to the wall clock.
func (g *Group) wall(at time.Time) model.Millis {
	return model.MillisOf(g.Tick.Wall.Add(at.Sub(g.Tick.Mono)))
}
