package silence

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"time"
	_ "time/tzdata" // for machines without zone data

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

const (
	// MaxUntilResolved bounds a silence that lasts until its alerts are resolved.
	MaxUntilResolved = 7 * 24 * time.Hour
	// ResolveDelay is how long none of its alerts must have fired.
	ResolveDelay = 10 * time.Minute

	// maxWindow bounds the length of a window.
	maxWindow = 365 * 24 * time.Hour
	// checkedWindows is how many windows of a new rule are checked for overlaps.
	checkedWindows = 30
)

// ruleNames are the annotations of a rule. Only read.
var ruleNames = []string{model.SilenceRepeat, model.SilenceZone, model.SilenceLength, model.SilenceSince, model.SilenceUntil}

// Window is one time for which a silence that repeats is active.
type Window struct{ Start, End time.Time }

// ApplyTo gives a silence the times of the window, as far as it is still to come at now.
func (w Window) ApplyTo(s *model.Silence, now time.Time) {
	s.StartsAt, s.EndsAt = model.Millis(max(w.Start.UnixMilli(), now.UnixMilli())), model.Millis(w.End.UnixMilli())
}

// IsUntilResolved reports whether a silence expires when its alerts are resolved.
func IsUntilResolved(s *model.Silence) bool {
	return s.Annotation(model.SilenceUntil) == model.UntilResolved
}

// RuleText is the rule of a silence for people: "every tue 22:00 for 2h, Europe/Berlin". It is
// empty if there is none.
func RuleText(s *model.Silence) string {
	text := s.Annotation(model.SilenceRepeat)
	switch {
	case IsUntilResolved(s):
		return "until resolved"
	case text == "":
		return ""
	case !isRRule(text):
		text = "every " + text
	}
	return text + " for " + s.Annotation(model.SilenceLength) + ", " + cmp.Or(s.Annotation(model.SilenceZone), "UTC")
}

// NextWindows are up to n windows that follow the one which the silence holds, and that have not
// ended at now; n is 1 at least. They are in the zone of the rule. The error says that the rule
// cannot be read.
func NextWindows(s *model.Silence, now time.Time, n int) ([]Window, error) {
	if !s.Repeats() {
		return nil, nil
	}
	return windows(s, n, func(w Window) bool {
		return w.Start.UnixMilli() > int64(s.StartsAt) && w.End.UnixMilli() > max(int64(s.EndsAt), now.UnixMilli())
	})
}

// ErrLastWindow says that no window follows the one which a silence holds.
var ErrLastWindow = fmt.Errorf("%w: it has no further window, so expire it instead", ErrInvalid)

// Skip is the silence with its next window in place of the one that it holds. Errors:
// ErrLastWindow, or that the rule cannot be read.
func Skip(s model.Silence, now time.Time) (model.Silence, error) {
	next, err := NextWindows(&s, now, 1)
	if len(next) == 0 {
		return s, cmp.Or(err, ErrLastWindow)
	}
	next[0].ApplyTo(&s, now)
	return s, nil
}

// windows are the first n of a silence's rule that are wanted.
func windows(s *model.Silence, n int, wanted func(Window) bool) ([]Window, error) {
	days, length, err := readRule(s)
	if err != nil {
		return nil, err
	}
	var out []Window
	for start := range days.starts() {
		if w := (Window{start, start.Add(length)}); wanted(w) {
			if out = append(out, w); len(out) >= n {
				break
			}
		}
	}
	return out, nil
}

func readRule(s *model.Silence) (calendar, time.Duration, error) {
	name := s.Annotation(model.SilenceZone)
	zone, err := time.LoadLocation(name)
	if err != nil || name == "Local" || name == "localtime" { // these differ between nodes
		return calendar{}, 0, fmt.Errorf("unknown time zone %.50q: give one such as Europe/Berlin", name)
	}
	parsed, err := prommodel.ParseDuration(s.Annotation(model.SilenceLength))
	length := time.Duration(parsed)
	if err != nil || length < time.Minute || length > maxWindow {
		return calendar{}, 0, fmt.Errorf("a window lasts from 1m to 1y, not %.50q", s.Annotation(model.SilenceLength))
	}
	since, err := time.Parse(time.RFC3339, s.Annotation(model.SilenceSince))
	if err != nil || since.Year() < 1970 || since.Year() > 2200 {
		return calendar{}, 0, fmt.Errorf("a rule starts at a time such as 2027-01-05T22:00:00Z, from 1970 to 2200, not %.50q", s.Annotation(model.SilenceSince))
	}
	text := s.Annotation(model.SilenceRepeat)
	if !isRRule(text) {
		since = since.Add(-length) // a window that has begun counts
	}
	days, err := newCalendar(text, since.In(zone))
	return days, length, err
}

// applyRule checks the rule of want, and gives a new rule its first window. If the rule stays
// that of existing, the times stay as the client says: it changes this one window.
func applyRule(existing, want *model.Silence, now time.Time) error {
	same := existing != nil && !existing.IsOver(model.Millis(now.UnixMilli()))
	if same && len(want.Annotations) == 0 { // its client may know no annotations
		for _, name := range ruleNames {
			annotate(want, name, existing.Annotation(name))
		}
	}
	same = same && !slices.ContainsFunc(ruleNames, func(name string) bool { return want.Annotation(name) != existing.Annotation(name) })
	switch {
	case want.Annotation(model.SilenceUntil) != "":
		return checkUntil(want, now)
	case want.Annotation(model.SilenceRepeat) == "", same && int64(want.EndsAt) > now.UnixMilli():
		return nil
	default:
		_, err := FirstWindows(want, now)
		return err
	}
}

func checkUntil(s *model.Silence, now time.Time) error {
	switch {
	case !IsUntilResolved(s):
		return fmt.Errorf("annotation %s can only be %q", model.SilenceUntil, model.UntilResolved)
	case s.Annotation(model.SilenceRepeat) != "":
		return errors.New("it can repeat or last until resolved, not both")
	case int64(s.EndsAt)-max(int64(s.StartsAt), now.UnixMilli()) > MaxUntilResolved.Milliseconds():
		return errors.New("until resolved lasts 7 days at most")
	}
	return nil
}

// FirstWindows completes the new rule of s from its times, gives s its first window, and returns
// that and some that follow. The error says what is wrong with the rule.
func FirstWindows(s *model.Silence, now time.Time) ([]Window, error) {
	from, to := time.UnixMilli(int64(s.StartsAt)).UTC(), time.UnixMilli(int64(s.EndsAt))
	annotate(s, model.SilenceSince, from.Format(time.RFC3339))
	annotate(s, model.SilenceLength, prommodel.Duration(to.Sub(from).Round(time.Second)).String())
	if from.Before(now) {
		from = now
	}
	all, err := windows(s, checkedWindows, func(w Window) bool { return w.End.After(from) })
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, errors.New("its rule has no window in the future")
	}
	for i, w := range all[1:] {
		if !w.Start.After(all[i].End) {
			return nil, fmt.Errorf("the window of %s lasts until the next begins: make them shorter, or fewer and longer", all[i].Start.Format("Mon Jan 2 15:04"))
		}
	}
	all[0].ApplyTo(s, from)
	return all, nil
}

// annotate gives a silence an annotation that it lacks. The old annotations may be shared, so
// they are copied.
func annotate(s *model.Silence, name, value string) {
	i, found := slices.BinarySearchFunc(s.Annotations, name, func(p model.Pair, name string) int { return cmp.Compare(p.Name, name) })
	if !found && value != "" {
		s.Annotations = slices.Insert(slices.Clone(s.Annotations), i, model.Pair{Name: name, Value: value})
	}
}

// scanEvery is how often the alerts of a silence until resolved are looked for. Resolved alerts
// stay in the store until its next collection, so one that fires in between is seen as a rule.
const scanEvery = 30 * time.Second

// Scheduler finds the changes that the rules of silences ask for. The leader runs one, and has
// nothing to hand over: windows follow from the state, and a new Keeper waits ResolvedAfter
// again. It is for one goroutine.
type Scheduler struct {
	alerts iter.Seq[*alert.Alert]
	logger *slog.Logger
	// ruled are the silences with a rule at revision rev.
	rev   uint64
	log   *model.SilenceLog
	ruled []*model.Silence
	// fired is when an alert of each silence until resolved last fired, as of scanned.
	fired   map[string]time.Time
	scanned time.Time
}

// NewScheduler makes a Keeper. Each range over alerts yields those of that moment, resolved ones too.
func NewScheduler(alerts iter.Seq[*alert.Alert], logger *slog.Logger) *Scheduler {
	return &Scheduler{alerts: alerts, logger: logger}
}

// Due returns silences as they should be at now. Each still has the Rev that it replaces, so
// that it loses against a person's change. What is not written is due again later.
func (k *Scheduler) Due(v View, now time.Time) []model.Silence {
	if k.rev != v.SilenceRev() {
		k.read(v)
	}
	var due []model.Silence
	for _, s := range k.ruled {
		if s.Repeats() && now.UnixMilli() >= int64(s.EndsAt) {
			due = append(due, k.advance(s, now))
		}
	}
	if now.Sub(k.scanned).Abs() >= scanEvery {
		due = append(due, k.resolved(now)...)
	}
	return due
}

// read finds the silences with a rule in v. It looks at all silences only if one with a rule may
// have changed.
func (k *Scheduler) read(v View) {
	hasRule := func(s *model.Silence) bool { return s.Repeats() || IsUntilResolved(s) }
	written, logged := v.SilenceLog().Since(k.log)
	k.rev, k.log = v.SilenceRev(), v.SilenceLog()
	if logged && !slices.ContainsFunc(written, func(s *model.Silence) bool {
		return hasRule(s) || slices.ContainsFunc(k.ruled, func(old *model.Silence) bool { return old.ID == s.ID })
	}) {
		return
	}
	k.ruled = nil
	for s := range v.Silences() {
		if hasRule(s) {
			k.ruled = append(k.ruled, s)
		}
	}
}

// advance gives a silence its next window, or takes its rule away if there is none.
func (k *Scheduler) advance(s *model.Silence, now time.Time) model.Silence {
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
func (k *Scheduler) resolved(now time.Time) (due []model.Silence) {
	at, before := model.Millis(now.UnixMilli()), k.fired
	k.scanned, k.fired = now, make(map[string]time.Time)
	for _, s := range k.ruled {
		if !IsUntilResolved(s) || s.State(at) != model.SilenceActive {
			continue
		}
		k.fired[s.ID] = now
		if last, known := before[s.ID]; known {
			k.fired[s.ID] = k.lastFired(s, last, now)
		}
		if now.Sub(k.fired[s.ID]) >= ResolveDelay {
			ended := *s
			ended.EndsAt, ended.UpdatedAt = at, at
			due = append(due, ended)
		}
	}
	return due
}

// lastFired is when an alert of the silence last fired, but not before last.
func (k *Scheduler) lastFired(s *model.Silence, last, now time.Time) time.Time {
	matches, err := Matcher(s)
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
		if end, _ := a.ExpiresAt(); end.After(last) {
			last = end
		}
	}
	return last
}
