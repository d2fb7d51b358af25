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

// Scheduler computes the changes that the rules of silences require. The leader runs it. A new
// leader needs nothing from the old one: it derives the windows from the replicated state, and
// restarts the ResolveDelay of until-resolved silences. A Scheduler is not safe for concurrent use.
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

// NewScheduler returns a Scheduler. It iterates over the sequence repeatedly, and each iteration
// must yield the current alerts, including resolved ones.
func NewScheduler(alerts iter.Seq[*alert.Alert], logger *slog.Logger) *Scheduler {
	return &Scheduler{alerts: alerts, logger: logger}
}

// Due returns the new versions of the silences that must change at the given time. Each carries the
// Rev of the version that it replaces, so the write fails if a user has changed the silence
// meanwhile. If a change is not written, a later call returns it again.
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
		next.Annotations = slices.DeleteFunc(slices.Clone(s.Annotations), func(p model.Pair) bool {
			return slices.Contains(ruleAnnotations, p.Name)
		})
	}
	// Increase UpdatedAt as little as possible, instead of setting it to the current time. Of two
	// conflicting changes the later one wins, and a user who expired the silence on a partitioned
	// node must win over this change.
	next.UpdatedAt++
	return next
}
