package history_test

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// Values of group_by that put a flood into one group, and into a group for each service.
const (
	byName    = "[alertname]"
	byService = "[alertname, svc]"
)

// alertsPerService is the size of a flood's groups under byService.
const alertsPerService = 4

// flood describes many alerts that start at minute 0, and whose group_by is edited at minute 10.
type flood struct {
	before, after string
	// muted silences the alerts throughout, and ended resolves them at minute 20.
	muted, ended bool
	// notifiedFirst delays the silence until the alerts have been notified.
	notifiedFirst bool
	// parallel adds a second receiver, whose route has the same group_by.
	parallel bool
}

// mutedParallelMerge is the merge in which each new group continues many notified groups, and also shares alerts
// with as many groups of the other receiver.
var mutedParallelMerge = flood{before: byService, after: byName, muted: true, ended: true, notifiedFirst: true, parallel: true}

// sources returns the past of a flood of n alerts, at minute 30.
func (f flood) sources(t testing.TB, n int) *history.Sources {
	alerts := make([]*alert.Alert, n)
	for i := range alerts {
		alerts[i] = new(alert.FromLabels(alert.NewLabels(map[string]string{
			"alertname": "Down", "svc": fmt.Sprint("s", i/alertsPerService), "instance": fmt.Sprint("host", i),
		})))
		alerts[i].StartsAt = alert.Nanos(at(0))
	}
	p := &past{Sources: history.Sources{Now: at(30)}}
	var groups []dispatcher.GroupView
	for i, groupBy := range []string{f.before, f.after} {
		c, err := amconfig.Load(f.config(groupBy))
		if err != nil {
			t.Fatal(err)
		}
		tree, err := route.New(c.Route)
		if err != nil {
			t.Fatal(err)
		}
		p.Versions = append(p.Versions, history.Version{Rev: uint64(i + 1), At: at(10 * i), Routes: func() (*route.Tree, error) { return tree, nil }})
		groups = groupViews(tree, alerts)
		for _, g := range groups {
			if !f.muted || f.notifiedFirst && i == 0 {
				p.notify(g, 10*i+1)
			}
			if f.muted {
				p.silence(g, 10*i+2)
			}
		}
	}
	if f.ended {
		for _, a := range alerts {
			p.change(statelog.Resolved, 20, a)
		}
	} else {
		p.Groups = groups
	}
	p.Changes = slices.Values(p.changes)
	return &p.Sources
}

// config returns the flood's configuration with the given group_by.
func (f flood) config(groupBy string) string {
	routes := "[]"
	if f.parallel {
		routes = "[{receiver: db, continue: true}, {receiver: oncall}]"
	}
	return fmt.Sprintf("route: {receiver: oncall, group_by: %s, routes: %s}\nreceivers: [{name: oncall}, {name: db}]", groupBy, routes)
}

// groupViews groups alerts.
func groupViews(tree *route.Tree, alerts []*alert.Alert) (groups []dispatcher.GroupView) {
	indexes := make(map[model.DeliveryKey]int)
	for _, a := range alerts {
		for _, rt := range tree.Match(a.Labels) {
			labels := rt.GroupLabels(a.Labels)
			key := model.DeliveryKey{Receiver: rt.Receiver, Group: rt.LedgerKey(labels)}
			if _, ok := indexes[key]; !ok {
				indexes[key] = len(groups)
				groups = append(groups, dispatcher.GroupView{Receiver: key.Receiver, LedgerKey: key.Group, Labels: labels})
			}
			g := &groups[indexes[key]]
			g.Alerts = append(g.Alerts, dispatcher.GroupedAlert{Alert: a, Status: &dispatcher.AlertStatus{}})
		}
	}
	return groups
}

// notify records the first notification of a group.
func (p *past) notify(g dispatcher.GroupView, minute int) {
	var alerts []*alert.Alert
	for _, a := range g.Alerts {
		alerts = append(alerts, a.Alert)
	}
	subject := dispatcher.NewSubject(g.Labels, alerts, nil)
	subject.First = true
	p.add(g.Receiver, minute, model.Delivery{Outcome: model.OutcomeSent, Firing: uint32(len(alerts)), Subject: subject}).Key.Group = g.LedgerKey
}

// silence records that all alerts of a group were silenced.
func (p *past) silence(g dispatcher.GroupView, minute int) {
	for _, a := range g.Alerts {
		p.change(statelog.Silenced, minute, a.Alert)
		c := &p.changes[len(p.changes)-1]
		c.Receiver, c.Group = g.Receiver, g.LedgerKey
	}
}

// A merged run continues all former groups. After a split, one of the new runs continues the former group.
func TestRunsAreJoinedAfterAnEditOfGroupBy(t *testing.T) {
	const services = 50
	for _, c := range []struct {
		name                 string
		flood                flood
		wantRuns, wantJoined int
	}{
		{"merge", flood{before: byService, after: byName}, 1, services},
		{"muted merge", flood{before: byService, after: byName, muted: true}, 1, services},
		{"muted merge that has ended", flood{before: byService, after: byName, muted: true, ended: true}, 1, services},
		{"muted merge on parallel routes", mutedParallelMerge, 2, 2 * services},
		{"split", flood{before: byName, after: byService}, services, 1},
		{"muted split", flood{before: byName, after: byService, muted: true}, services, 1},
		{"muted split that has ended", flood{before: byName, after: byService, muted: true, ended: true}, services, 1},
		{"muted group that has ended, with the same group_by", flood{before: byName, after: byName, muted: true, ended: true}, 1, 0},
	} {
		h := history.Build(c.flood.sources(t, services*alertsPerService), history.Query{})
		compareWithBuild(t, *c.flood.sources(t, 3*alertsPerService))
		joined, listed := 0, 0
		for _, r := range h.Runs {
			joined, listed = joined+len(r.FormerIDs), listed+len(r.Alerts)
			if len(r.Alerts) != len(r.Hashes) {
				t.Errorf("%s: %s lists %d alerts, of which %d are distinct", c.name, r.Group, len(r.Alerts), len(r.Hashes))
			}
		}
		if len(h.Runs) != c.wantRuns || joined != c.wantJoined {
			t.Errorf("%s: got %d runs with %d former groups, want %d with %d", c.name, len(h.Runs), joined, c.wantRuns, c.wantJoined)
		}
		if want := services * alertsPerService; listed < want {
			t.Errorf("%s: the runs list %d alerts, want at least %d", c.name, listed, want)
		}
	}
}

// A run moves into a larger group. Once that group has ended, only its notification has the alerts' labels.
func TestRunIsJoinedToALargerGroupThatHasEnded(t *testing.T) {
	p := &past{Sources: history.Sources{Now: at(30)}}
	p.Versions = []history.Version{versionTo(t, 1, at(0), "oncall"), versionTo(t, 2, at(10), "db")}
	moved, other := down("moved", 0), down("other", 5)
	p.first("oncall", 1, moved)
	p.first("db", 11, moved, other)
	p.resolved("db", 21, 20)
	want := "db 0-20: notified@1 rerouted@10 notified@11 ended@20 resolved@21"
	if got := summarize(history.Build(&p.Sources, history.Query{})); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A notification omits long labels, but a muted alert has all of them. Here, the route depends on such a label.
func TestRunIsJoinedByTheLabelsOfAMutedAlert(t *testing.T) {
	path := strings.Repeat("/volume", 20)
	c, err := amconfig.Load(`
route: {receiver: oncall, group_by: [alertname], routes: [{receiver: db, matchers: ['path="` + path + `"']}]}
receivers: [{name: oncall}, {name: db}]`)
	if err != nil {
		t.Fatal(err)
	}
	p := &past{Sources: history.Sources{Now: at(30)}}
	p.Versions = []history.Version{
		versionTo(t, 1, at(0), "oncall"),
		{Rev: 2, At: at(10), Routes: func() (*route.Tree, error) { return route.New(c.Route) }},
	}
	onVolume := func(a *alert.Alert) *alert.Alert {
		b := alert.FromLabels(a.Labels.With("path", path))
		b.StartsAt = a.StartsAt
		return &b
	}
	moved, other := onVolume(down("moved", 0)), onVolume(down("other", 5))
	p.first("oncall", 1, moved)
	p.first("db", 11, moved, other)
	p.silence(dispatcher.GroupView{Receiver: "db", LedgerKey: groupKey, Alerts: []dispatcher.GroupedAlert{{Alert: moved}}}, 12)
	p.change(statelog.Resolved, 20, moved)
	p.resolved("db", 21, 20)
	p.Changes = slices.Values(p.changes)
	want := "db 0-20: notified@1 rerouted@10 notified@11 ended@20 resolved@21"
	if got := summarize(history.Build(&p.Sources, history.Query{})); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// silenceView implements silence.View.
type silenceView []*model.Silence

func (v silenceView) Silences() iter.Seq[*model.Silence] { return slices.Values(v) }
func (silenceView) SilenceRev() uint64                   { return 1 }
func (silenceView) SilenceLog() *model.SilenceLog        { return nil }

func TestManyRunsFindTheirSilences(t *testing.T) {
	const services = 300
	src := flood{before: byService, after: byService}.sources(t, services*alertsPerService)
	var all silenceView
	src.Silences = silence.NewSilencer(func() silence.View { return all })
	add := func(by string, from, until int, sets ...[]model.Matcher) {
		all = append(all, &model.Silence{ID: fmt.Sprintf("%04d", len(all)), Rev: 1, CreatedBy: by, StartsAt: ms(from), EndsAt: ms(until), MatcherSets: sets})
	}
	// Of silences with the same period, the history shows the first.
	add("regexp", 2, 3, []model.Matcher{{Name: "svc", Type: model.MatchRegexp, Value: "s.+"}})
	add("invalid", 8, 9, []model.Matcher{{Name: "svc", Type: model.MatchRegexp, Value: "("}})
	add("other rule", 8, 9, []model.Matcher{{Name: "alertname", Type: model.MatchNotEqual, Value: "Down"}})
	for i := range services {
		own := []model.Matcher{{Name: "svc", Value: fmt.Sprint("s", i)}}
		add("second", 2, 3, own)
		add(own[0].Value, 4, 5, []model.Matcher{{Name: "alertname", Value: "Other"}}, own)
	}
	h := history.Build(src, history.Query{})
	if len(h.Runs) < services {
		t.Fatalf("got %d runs, want at least %d", len(h.Runs), services)
	}
	for _, r := range h.Runs {
		var got []string
		for _, m := range r.Muted {
			got = append(got, m.By)
		}
		if want := []string{"regexp", r.Labels.Get("svc")}; !slices.Equal(got, want) {
			t.Errorf("%s was muted by %q, want %q", r.Group, got, want)
		}
	}
}

// BenchmarkRegrouped builds the history after an edit of group_by. Its cost should grow in step with the alerts.
func BenchmarkRegrouped(b *testing.B) {
	for _, c := range []struct {
		name  string
		flood flood
	}{
		{"merge", flood{before: byService, after: byName}},
		{"muted merge", flood{before: byService, after: byName, muted: true}},
		{"muted merge on parallel routes", mutedParallelMerge},
		{"muted split", flood{before: byName, after: byService, muted: true}},
	} {
		for _, n := range []int{5000, 20000} {
			b.Run(fmt.Sprintf("%s/alerts=%d", c.name, n), func(b *testing.B) {
				src := c.flood.sources(b, n)
				for b.Loop() {
					history.Build(src, history.Query{})
				}
			})
		}
	}
}
