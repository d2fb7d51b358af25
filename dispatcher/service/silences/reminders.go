package silences

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

const (
	maxReminders    = 50              // of each kind
	maxReminderText = 200             // bytes in a label
	scanInterval    = 3 * time.Minute // a scan reads every alert
	mutedTTL        = time.Hour       // keeps a reminder from flapping with the muted alert
	day             = model.Millis(24 * time.Hour / time.Millisecond)
)

var (
	reminderDesc = prometheus.NewDesc("tocsin_silence_reminder_timestamp_seconds", "End of an ending silence, or start of a forgotten one.",
		[]string{
			"kind", silence.ReminderLabel, "silence_id", "silence_author", "silence_comment", "silence_matchers", "silence_team", "silence_url",
		}, nil)
	omittedDesc = prometheus.NewDesc("tocsin_silence_reminders_omitted", "Reminders of silences that exceed the limit.", nil, nil)
)

// Reminders exports the silences that the shipped alerting rules remind people of. It is safe for concurrent use.
type Reminders struct {
	Store       *Store
	Silencer    *silence.Silencer
	Alerts      *alert.Store
	Teams       func() config.Teams
	ExternalURL *url.URL

	mu        sync.Mutex // guards the results of the last scan, below
	scannedAt time.Time
	muted     map[string]mutedAt // by silence ID
	exported  []*model.Silence
	metrics   []prometheus.Metric
}

// mutedAt is when a silence last muted a firing alert, and a critical one.
type mutedAt struct{ firing, critical time.Time }

// Describe implements prometheus.Collector.
func (*Reminders) Describe(ch chan<- *prometheus.Desc) {
	ch <- reminderDesc
	ch <- omittedDesc
}

// Collect implements prometheus.Collector. An edit of an exported silence shows at once.
func (r *Reminders) Collect(ch chan<- prometheus.Metric) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.Store.opts.Now()
	if now.Sub(r.scannedAt).Abs() >= scanInterval || slices.ContainsFunc(r.exported, r.isEdited) {
		r.scanAlerts(now)
		r.scanSilences(now)
	}
	for _, m := range r.metrics {
		ch <- m
	}
}

func (r *Reminders) isEdited(s *model.Silence) bool {
	current, _ := r.Store.Silence(s.ID)
	return current != s
}

// scanAlerts records which silences mute a firing alert, and forgets those that have not done so for mutedTTL.
func (r *Reminders) scanAlerts(now time.Time) {
	muted := make(map[string]mutedAt, len(r.muted))
	for id, at := range r.muted {
		if now.Sub(at.firing) < mutedTTL {
			muted[id] = at
		}
	}
	for record := range r.Alerts.All() {
		a := record.Load()
		if a.Resolved(now) {
			continue
		}
		for _, id := range r.Silencer.Mutes(a, now) {
			at := muted[id]
			at.firing = now
			if a.Labels.Severity() == alert.Critical {
				at.critical = now
			}
			muted[id] = at
		}
	}
	r.scannedAt, r.muted = now, muted
}

// reminder is a silence that somebody should look at.
type reminder struct {
	kind    string
	at      model.Millis
	silence *model.Silence
	// firstID is the silence's ID before any edit, so that an edit does not restart the reminder.
	firstID string
}

// scanSilences replaces the metrics. If a kind is over its limit, the silences that end first are exported.
func (r *Reminders) scanSilences(now time.Time) {
	r.exported, r.metrics = nil, nil
	counts := make(map[string]int)
	omitted := 0
	for _, due := range r.dueReminders(now) {
		counts[due.kind]++
		if counts[due.kind] > maxReminders {
			omitted++
			continue
		}
		r.exported = append(r.exported, due.silence)
		r.metrics = append(r.metrics, r.metricOf(due))
	}
	r.metrics = append(r.metrics, prometheus.MustNewConstMetric(omittedDesc, prometheus.GaugeValue, float64(omitted)))
}

// dueReminders returns the reminders, sorted by the end of their silences.
func (r *Reminders) dueReminders(now time.Time) (due []reminder) {
	t := model.MillisOf(now)
	var muting []*model.Silence
	replaced := make(map[string]*model.Silence) // by the ID of the successor
	for s := range r.Store.Silences() {
		_, mutes := r.muted[s.ID]
		if s.IsOver(t) {
			replaced[silence.SuccessorID(s.ID)] = s
		} else if mutes && !s.Repeats() {
			muting = append(muting, s)
		}
	}
	slices.SortFunc(muting, func(a, b *model.Silence) int { return cmp.Or(cmp.Compare(a.EndsAt, b.EndsAt), cmp.Compare(a.ID, b.ID)) })
	for _, s := range muting {
		first := s
		for old := replaced[s.ID]; old != nil && old.EndsAt >= first.StartsAt; old = replaced[old.ID] {
			first = old
		}
		if s.EndsAt-first.StartsAt > day && s.EndsAt-t <= day {
			due = append(due, reminder{kind: "ending", at: s.EndsAt, silence: s, firstID: first.ID})
		}
		if t-first.StartsAt > 7*day && now.Sub(r.muted[s.ID].critical) < mutedTTL {
			due = append(due, reminder{kind: "forgotten", at: first.StartsAt, silence: s, firstID: first.ID})
		}
	}
	return due
}

// metricOf returns the series of a reminder. It names the muted alerts by the silence's matchers, which are the
// same on every node, and change only with an edit.
func (r *Reminders) metricOf(due reminder) prometheus.Metric {
	s := due.silence
	link := r.ExternalURL.JoinPath("silence")
	link.User, link.RawQuery = nil, "id="+url.QueryEscape(s.ID)
	text := func(s string) string { return wording.Truncate(wording.StripControls(s), maxReminderText) }
	return prometheus.MustNewConstMetric(reminderDesc, prometheus.GaugeValue, float64(due.at/1000),
		due.kind, text(due.firstID), text(s.ID), text(s.CreatedBy), text(s.Comment), text(s.MatcherText()), text(r.teamOf(s)), link.String())
}

// teamOf returns the team of tocsin.yml whose matchers s has, or else the value of its matcher for the label "team".
func (r *Reminders) teamOf(s *model.Silence) string {
	team := string(authz.Caller{Scope: slices.Collect(maps.Values(r.Teams()))}.TeamsOf(s))
	for _, m := range slices.Concat(s.MatcherSets...) {
		if m.Name == "team" && m.Type == model.MatchEqual {
			team = cmp.Or(team, m.Value)
		}
	}
	return team
}
