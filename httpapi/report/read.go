package report

import (
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/backend"
)

// Read summarizes the part of a node's history that q selects. q.Until is required. If q.From is zero,
// the period is the shortest usual one that contains the selected runs. The location of now decides
// what counts as night. Unless q has a group or a Match function, heartbeats are left out, because
// they always fire.
func Read(svc *backend.Services, q history.Query, now time.Time) (*Summary, error) {
	if q.Match == nil && q.Group == "" {
		q.Match = func(r *history.Run) bool {
			return r.Severity <= alert.Warning || !svc.IsHeartbeat(&alert.Alert{Labels: r.Labels})
		}
	}
	h, err := readMerged(svc.History.Read, q)
	if err != nil {
		return nil, err
	}
	if q.From.IsZero() {
		q.From = fittingStart(h.Runs, q.Until)
	}
	status := svc.Status()
	o := Options{
		Since: q.From, Until: q.Until, Now: now, NoQuorumSince: status.Cluster.Quorum.LostAt.Time,
		Unfolded: q.Group != "", Next: nextStep(svc, now), Recovery: status.Cluster.Origin, IsShadow: svc.IsShadow, Peers: status.Senders(),
		Running: svc.Dispatcher.RunningConfig(),
	}
	if status.Partner != nil {
		o.Partner = status.Partner.Name
	}
	if o.Shifts, err = svc.History.Shifts(q.From, q.Until); err != nil {
		return nil, err
	}
	s := Summarize(h, o)
	s.Report.URL = viewURL(svc.ExternalURL, q)
	silences := svc.Silences.Silences()
	if q.Receiver != "" || len(q.Matchers) > 0 {
		s.narrow(q)
		silences = slices.Values(relatedSilences(svc.History.Silences().Matching, slices.Collect(silences), s.Runs, q, o.Running.Routes))
	}
	s.Report.Silences, s.Report.MoreSilences = activeSilences(silences, q.Until)
	s.Report.Maintenance, s.Report.MoreMaintenance = upcomingSilences(silences, now)
	return s, nil
}

// readMerged reads the history, and merges the runs of groups with the same alerts. If q selects a
// group, the result includes what its parallel groups did.
func readMerged(read func(history.Query) (*history.History, error), q history.Query) (*history.History, error) {
	h, err := read(q)
	if err != nil {
		return nil, err
	}
	if q.Group == "" || len(h.Runs) == 0 {
		h.Runs = history.MergeParallelRuns(h.Runs)
		return h, nil
	}
	var hashes []model.AlertHash
	for _, r := range h.Runs {
		hashes = append(hashes, r.Hashes...)
	}
	own := model.NewAlertSet(hashes...)
	related := history.Query{From: q.From, Until: q.Until, Match: func(r *history.Run) bool {
		sharesAlert := r.HasID(q.Group) || slices.ContainsFunc(r.Hashes, own.Has)
		return sharesAlert && (q.Match == nil || q.Match(r))
	}}
	if h, err = read(related); err != nil {
		return nil, err
	}
	h.Runs = slices.DeleteFunc(history.MergeParallelRuns(h.Runs), func(r *history.Run) bool { return !r.HasID(q.Group) })
	return h, nil
}

// MaxHours is the longest period of the History view.
const MaxHours = 31 * 24

func fittingStart(runs []*history.Run, until time.Time) (since time.Time) {
	for _, hours := range []time.Duration{1, 3, 12, 24, 5 * 24, MaxHours} {
		since = until.Add(-hours * time.Hour)
		if len(runs) > 0 && runs[0].Start.After(since) {
			break
		}
	}
	return since
}

// nextStep returns a function that says what is due next for a firing group and its parallel groups.
func nextStep(svc *backend.Services, now time.Time) func(groupID string) string {
	groups := sync.OnceValues(func() (map[string]*dispatcher.GroupView, why.ParallelGroups) {
		views := svc.Dispatcher.Groups(dispatcher.GroupFilter{})
		byID := make(map[string]*dispatcher.GroupView, len(views))
		for i := range views {
			byID[model.GroupID(views[i].Receiver, views[i].LedgerKey)] = &views[i]
		}
		return byID, why.FindParallelGroups(views)
	})
	return func(id string) string {
		byID, parallel := groups()
		view := byID[id]
		if view == nil || len(view.Alerts) == 0 {
			return ""
		}
		g := why.NewGroup(view)
		if v := svc.Why.JointVerdict(parallel.Groups(&g)); v.At.After(now) && v.IsDue() {
			return v.Detail + " " + wording.Roughly(v.At.Sub(now))
		}
		return ""
	}
}

// viewURL returns the URL of the History view for q, or "" if base is nil.
func viewURL(base *url.URL, q history.Query) string {
	if base == nil {
		return ""
	}
	hours := min(MaxHours, max(1, int(math.Ceil(q.Until.Sub(q.From).Round(time.Minute).Hours()))))
	u := base.JoinPath("history")
	u.User, u.RawQuery = nil, "until="+q.Until.UTC().Format(time.RFC3339)+"&hours="+strconv.Itoa(hours)
	var search []string
	for _, m := range q.Matchers {
		search = append(search, m.String())
	}
	if len(search) > 0 {
		u.RawQuery += "&q=" + url.QueryEscape(strings.Join(search, " "))
	}
	if q.Receiver != "" {
		u.RawQuery += "&receiver=" + url.QueryEscape(q.Receiver)
	}
	return u.String()
}
