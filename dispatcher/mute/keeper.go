package mute

import (
	"errors"
	"iter"
	"log/slog"
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// scanEvery is how often the alerts of a silence until resolved are looked for. Resolved alerts
// stay in the store until its next collection, so one that fires in between is seen as a rule.
const scanEvery = 30 * time.Second

// Keeper finds the changes that the rules of silences ask for. The leader runs one, and has
// nothing to hand over: windows follow from the state, and a new Keeper waits ResolvedAfter
// again. It is for one goroutine.
type Keeper struct {
	alerts iter.Seq[*alert.Alert]
	logger *slog.Logger
	// ruled are the silences with a rule at revision rev.
	rev   uint64
	ruled []*model.Silence
	// fired is when an alert of each silence until resolved last fired, as of scanned.
	fired   map[string]time.Time
	scanned time.Time
}

// NewKeeper makes a Keeper. Each range over alerts yields those of that moment, resolved ones too.
func NewKeeper(alerts iter.Seq[*alert.Alert], logger *slog.Logger) *Keeper {
	return &Keeper{alerts: alerts, logger: logger}
}

// Due returns silences as they should be at now. Each still has the Rev that it replaces, so
// that it loses against a person's change. What is not written is due again later.
func (k *Keeper) Due(v View, now time.Time) []model.Silence {
	if k.rev != v.SilenceRev() {
		k.rev, k.ruled = v.SilenceRev(), nil
		for s := range v.Silences() {
			if s.Repeats() || UntilResolved(s) {
				k.ruled = append(k.ruled, s)
			}
		}
	}
	var due []model.Silence
	for _, s := range k.ruled {
		if s.Repeats() && now.UnixMilli() > int64(s.EndsAt) {
			due = append(due, k.advance(s, now))
		}
	}
	if now.Sub(k.scanned).Abs() >= scanEvery {
		due = append(due, k.resolved(now)...)
	}
	return due
}

// advance gives a silence its next window, or takes its rule away if there is none.
func (k *Keeper) advance(s *model.Silence, now time.Time) model.Silence {
	next, err := Skip(*s, now)
	if err != nil {
		if !errors.Is(err, ErrLastWindow) {
			k.logger.Error("A silence does not repeat any more, because its rule cannot be read", "id", s.ID, "err", err)
		}
		next.Annotations = slices.DeleteFunc(slices.Clone(s.Annotations), func(p model.Pair) bool { return slices.Contains(ruleNames, p.Name) })
	}
	// Not now: of two changes the later counts, and a person who expired the silence on a node
	// that was cut off has to win.
	next.UpdatedAt++
	return next
}

// resolved expires the silences whose alerts have not fired for ResolvedAfter.
func (k *Keeper) resolved(now time.Time) (due []model.Silence) {
	at, before := model.Millis(now.UnixMilli()), k.fired
	k.scanned, k.fired = now, make(map[string]time.Time)
	for _, s := range k.ruled {
		if !UntilResolved(s) || s.State(at) != model.SilenceActive {
			continue
		}
		k.fired[s.ID] = now
		if last, known := before[s.ID]; known {
			k.fired[s.ID] = k.lastFired(s, last, now)
		}
		if now.Sub(k.fired[s.ID]) >= ResolvedAfter {
			ended := *s
			ended.EndsAt, ended.UpdatedAt = at, at
			due = append(due, ended)
		}
	}
	return due
}

// lastFired is when an alert of the silence last fired, but not before last.
func (k *Keeper) lastFired(s *model.Silence, last, now time.Time) time.Time {
	matches, err := Matching(s)
	if err != nil {
		return last // it mutes nothing, and the Silencer has logged that
	}
	for a := range k.alerts {
		if !matches(a.Labels) {
			continue
		}
		if !a.Resolved(now) {
			return now
		}
		if end, _ := a.Ends(); end.After(last) {
			last = end
		}
	}
	return last
}
