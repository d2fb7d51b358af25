package silence

import (
	"errors"
	"iter"
	"log/slog"
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// scanInterval is how often the alerts of until-resolved silences are checked. Resolved alerts stay
// in the store until its next garbage collection, so an alert that fires between two scans is
// usually seen.
const scanInterval = 30 * time.Second

// Scheduler computes the changes that the rules of silences call for. The leader runs it. A change
// of leader hands nothing over: windows follow from the replicated state, and a new Scheduler waits
// for ResolveDelay again. It is not safe for concurrent use.
type Scheduler struct {
	alerts iter.Seq[*alert.Alert]
	logger *slog.Logger
	// withRule holds the silences that have a rule, as of revision rev.
	rev      uint64
	log      *model.SilenceLog
	withRule []*model.Silence
	// lastFiring is when an alert of each until-resolved silence last fired, as of lastScan.
	lastFiring map[string]time.Time
	lastScan   time.Time
}

// NewScheduler returns a Scheduler. Each iteration over alerts must yield the current alerts,
// including resolved ones.
func NewScheduler(alerts iter.Seq[*alert.Alert], logger *slog.Logger) *Scheduler {
	return &Scheduler{alerts: alerts, logger: logger}
}

// Due returns the new versions of the silences that must change at now. Each has the Rev that it
// replaces, so that it loses against a concurrent change by a user. A change that is not written is
// returned again later.
func (sch *Scheduler) Due(v View, now time.Time) []model.Silence {
	if sch.rev != v.SilenceRev() {
		sch.refresh(v)
	}
	var due []model.Silence
	for _, s := range sch.withRule {
		if s.Repeats() && now.UnixMilli() >= int64(s.EndsAt) {
			due = append(due, sch.advance(s, now))
		}
	}
	if now.Sub(sch.lastScan).Abs() >= scanInterval {
		due = append(due, sch.expireResolved(now)...)
	}
	return due
}

// refresh updates sch.withRule from v. It scans all silences only if a silence with a rule may have
// changed.
func (sch *Scheduler) refresh(v View) {
	hasRule := func(s *model.Silence) bool { return s.Repeats() || IsUntilResolved(s) }
	written, inLog := v.SilenceLog().Since(sch.log)
	sch.rev, sch.log = v.SilenceRev(), v.SilenceLog()
	if inLog && !slices.ContainsFunc(written, func(s *model.Silence) bool {
		return hasRule(s) || slices.ContainsFunc(sch.withRule, func(old *model.Silence) bool { return old.ID == s.ID })
	}) {
		return
	}
	sch.withRule = nil
	for s := range v.Silences() {
		if hasRule(s) {
			sch.withRule = append(sch.withRule, s)
		}
	}
}

// advance returns s with its next window, or without its rule if there is no next window.
func (sch *Scheduler) advance(s *model.Silence, now time.Time) model.Silence {
	next, err := Skip(*s, now)
	if err != nil {
		if !errors.Is(err, errLastWindow) {
			sch.logger.Error("Invalid rule; the silence no longer repeats", "id", s.ID, "err", err)
		}
		next.Annotations = slices.DeleteFunc(slices.Clone(s.Annotations), func(p model.Pair) bool { return slices.Contains(ruleAnnotations, p.Name) })
	}
	// Do not set UpdatedAt to now. The later of two changes wins, and a user who expired the
	// silence on a partitioned node must win over this change.
	next.UpdatedAt++
	return next
}

// expireResolved returns expired versions of the silences whose alerts have not fired for
// ResolveDelay.
func (sch *Scheduler) expireResolved(now time.Time) (due []model.Silence) {
	at, before := model.Millis(now.UnixMilli()), sch.lastFiring
	sch.lastScan, sch.lastFiring = now, make(map[string]time.Time)
	for _, s := range sch.withRule {
		if !IsUntilResolved(s) || s.State(at) != model.SilenceActive {
			continue
		}
		sch.lastFiring[s.ID] = now
		if last, known := before[s.ID]; known {
			sch.lastFiring[s.ID] = sch.lastFired(s, last, now)
		}
		if now.Sub(sch.lastFiring[s.ID]) >= ResolveDelay {
			ended := *s
			ended.EndsAt, ended.UpdatedAt = at, at
			due = append(due, ended)
		}
	}
	return due
}

// lastFired returns when an alert that s matches last fired, or previous if that is later.
func (sch *Scheduler) lastFired(s *model.Silence, previous, now time.Time) time.Time {
	matches, err := Matcher(s)
	if err != nil {
		return previous // it mutes nothing, and the Silencer has logged that
	}
	for a := range sch.alerts {
		if !matches(a.Labels) {
			continue
		}
		if !a.Resolved(now) {
			return now
		}
		if end, _ := a.ExpiresAt(); end.After(previous) {
			previous = end
		}
	}
	return previous
}
