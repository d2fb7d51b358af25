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

var silencesDesc = prometheus.NewDesc("alertmanager_silences", "How many silences by state.", []string{"state"}, nil)

// Describe implements prometheus.Collector.
func (s *Store) Describe(ch chan<- *prometheus.Desc) { ch <- silencesDesc }

// Collect implements prometheus.Collector. It counts the silences at each scrape, because their
// states change with time alone.
func (s *Store) Collect(ch chan<- prometheus.Metric) {
	counts := map[model.SilenceState]int{model.SilencePending: 0, model.SilenceActive: 0, model.SilenceExpired: 0}
	now := model.MillisOf(s.opts.Now())
	for silence := range s.Silences() {
		counts[silence.State(now)]++
	}
	for state, count := range counts {
		ch <- prometheus.MustNewConstMetric(silencesDesc, prometheus.GaugeValue, float64(count), state.String())
	}
}

const (
	maxReminders    = 50              // of each kind
	maxReminderText = 200             // bytes in a label
	scanInterval    = 3 * time.Minute // a scan reads every alert
	mutedTTL        = time.Hour       // keeps a reminder from flapping with the muted alert
	day             = model.Millis(24 * time.Hour / time.Millisecond)
)

var (
	reminderDesc = prometheus.NewDesc("tocsin_silence_reminder_timestamp_seconds", "End of an ending silence, or start of a forgotten one.",
		[]string{"kind", silence.ReminderLabel, "silence_id", "silence_author", "silence_comment", "silence_team", "silence_url"}, nil)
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
func (*Reminders) Describe(ch chan<- *prometheus.Desc) { ch <- reminderDesc; ch <- omittedDesc }

// Collect implements prometheus.Collector. An edit of an exported silence shows at once.
func (r *Reminders) Collect(ch chan<- prometheus.Metric) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isEdited := func(s *model.Silence) bool { current, _ := r.Store.Silence(s.ID); return current != s }
	if now := r.Store.opts.Now(); now.Sub(r.scannedAt).Abs() >= scanInterval || slices.ContainsFunc(r.exported, isEdited) {
		r.scanAlerts(now)
		r.scanSilences(now)
	}
	for _, m := range r.metrics {
		ch <- m
	}
}

func (r *Reminders) scanAlerts(now time.Time) {
	muted := make(map[string]mutedAt, len(r.muted))
	maps.Copy(muted, r.muted)
	maps.DeleteFunc(muted, func(_ string, at mutedAt) bool { return now.Sub(at.firing) >= mutedTTL })
	for record := range r.Alerts.All() {
		if a := record.Load(); !a.Resolved(now) {
			for _, id := range r.Silencer.Mutes(a, now) {
				if muted[id] = (mutedAt{now, muted[id].critical}); a.Labels.Severity() == alert.Critical {
					muted[id] = mutedAt{now, now}
				}
			}
		}
	}
	r.scannedAt, r.muted = now, muted
}

func (r *Reminders) scanSilences(now time.Time) {
	var muting []*model.Silence
	t, replaced, counts := model.MillisOf(now), make(map[string]*model.Silence), make(map[string]int)
	for s := range r.Store.Silences() {
		if s.IsOver(t) {
			replaced[silence.SuccessorID(s.ID)] = s
		} else if _, mutes := r.muted[s.ID]; mutes && !s.Repeats() {
			muting = append(muting, s)
		}
	}
	slices.SortFunc(muting, func(a, b *model.Silence) int { return cmp.Or(cmp.Compare(a.EndsAt, b.EndsAt), cmp.Compare(a.ID, b.ID)) })
	r.exported, r.metrics = nil, nil
	for _, s := range muting {
		first := s // an edit that changes the ID must not restart the reminder
		for old := replaced[s.ID]; old != nil && old.EndsAt >= first.StartsAt; old = replaced[old.ID] {
			first = old
		}
		if s.EndsAt-first.StartsAt > day && s.EndsAt-t <= day {
			r.export(counts, "ending", s.EndsAt, first.ID, s)
		}
		if t-first.StartsAt > 7*day && now.Sub(r.muted[s.ID].critical) < mutedTTL {
			r.export(counts, "forgotten", first.StartsAt, first.ID, s)
		}
	}
	r.metrics = append(r.metrics, prometheus.MustNewConstMetric(omittedDesc, prometheus.GaugeValue, float64(counts["ending"]+counts["forgotten"]-len(r.metrics))))
}

// export adds a series, unless its kind is at the limit. If s lacks the matchers of a team of tocsin.yml, the
// label "team" names its team.
func (r *Reminders) export(counts map[string]int, kind string, at model.Millis, firstID string, s *model.Silence) {
	if counts[kind]++; counts[kind] > maxReminders {
		return
	}
	team := string(authz.Caller{Scope: slices.Collect(maps.Values(r.Teams()))}.TeamsOf(s))
	for _, m := range slices.Concat(s.MatcherSets...) {
		if m.Name == "team" && m.Type == model.MatchEqual {
			team = cmp.Or(team, m.Value)
		}
	}
	link := r.ExternalURL.JoinPath("silence")
	link.User, link.RawQuery = nil, "id="+url.QueryEscape(s.ID)
	text := func(s string) string { return wording.Truncate(wording.StripControls(s), maxReminderText) }
	r.exported, r.metrics = append(r.exported, s), append(r.metrics, prometheus.MustNewConstMetric(reminderDesc, prometheus.GaugeValue,
		float64(at/1000), kind, text(firstID), text(s.ID), text(s.CreatedBy), text(s.Comment), text(team), link.String()))
}
