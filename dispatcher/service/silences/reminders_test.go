package silences_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

const day = 24 * time.Hour

// remindingNode is a node with alerts and the metrics of reminders. The team "shop" owns namespace="shop".
type remindingNode struct {
	*node
	t        *testing.T
	alerts   *alert.Store
	registry *prometheus.Registry
}

func testReminders(t *testing.T, test func(*testing.T, *remindingNode)) {
	synctest.Test(t, func(t *testing.T) {
		n := &remindingNode{newNode(t), t, alert.NewStore(alert.Options{}), prometheus.NewPedanticRegistry()}
		c, err := config.Load(&model.ConfigVersion{
			YAML: []byte("route: {receiver: r}\nreceivers: [{name: r}]\n"), Tocsin: []byte("teams: {shop: {matchers: [namespace=shop]}}\n"),
		}, config.Options{})
		if err != nil {
			t.Fatal(err)
		}
		n.registry.MustRegister(&silences.Reminders{
			Store: n.Store, Silencer: silence.NewSilencer(n.Store.SilenceView), Alerts: n.alerts, Teams: func() config.Teams { return c.Extensions.Teams },
			ExternalURL: &url.URL{Scheme: "https", User: url.UserPassword("ann", "secret"), Host: "example.com", Path: "/am"},
		})
		test(t, n)
	})
}

// silence creates a silence of name=value with the value as its comment, and an alert for it.
func (n *remindingNode) silence(name, value string, ttl time.Duration, severity string, firesFor time.Duration) model.Silence {
	a := alert.FromLabels(alert.NewLabels(map[string]string{name: value, "severity": severity}))
	a.StartsAt, a.UpdatedAt, a.EndsAt = time.Now().UnixNano(), time.Now().UnixNano(), time.Now().Add(firesFor).UnixNano()
	n.alerts.Put(time.Now(), []alert.Alert{a})
	s := newSilence(name, value, ttl)
	s.Comment = value
	return n.mustPut(n.t, ann, s)
}

// scrape returns the labels of each reminder, and the number of omitted ones.
func (n *remindingNode) scrape() (series []map[string]string, omitted float64) {
	families, err := n.registry.Gather()
	if err != nil {
		n.t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			labels := make(map[string]string)
			for _, l := range m.GetLabel() {
				labels[strings.TrimPrefix(l.GetName(), "silence_")] = l.GetValue()
			}
			if len(labels) == 0 {
				omitted = m.GetGauge().GetValue()
			} else {
				series = append(series, labels)
			}
		}
	}
	return series, omitted
}

// expectAfter waits, and compares the kinds and comments of the reminders.
func (n *remindingNode) expectAfter(wait time.Duration, want ...string) {
	n.t.Helper()
	time.Sleep(wait)
	var got []string
	series, _ := n.scrape()
	for _, s := range series {
		got = append(got, s["kind"]+" "+s["comment"])
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		n.t.Errorf("reminders = %q, want %q", got, want)
	}
}

func TestWhichSilencesAreRemindedOf(t *testing.T) {
	testReminders(t, func(t *testing.T, n *remindingNode) {
		n.silence("job", "short", day, "critical", 99*day)
		n.silence("job", "idle", 2*day, "critical", time.Hour)
		long := n.silence("job", "long", 2*day, "warning", 99*day)
		n.silence("job", "minor", 30*day, "warning", 99*day)
		old := n.silence("job", "old", 30*day, "critical", 99*day)
		window := newSilence("job", "old", 9*day)
		window.Annotations = []model.Pair{{Name: model.SilenceRepeat, Value: "FREQ=MONTHLY;BYMONTHDAY=1;BYHOUR=0"}}
		window = n.mustPut(t, ann, window)
		if window.State(model.MillisOf(time.Now().Add(8*day))) != model.SilenceActive {
			t.Fatalf("the window is %+v, want it to last nine days from now", window)
		}

		n.expectAfter(day - time.Hour)
		n.expectAfter(2*time.Hour, "ending long")
		long.EndsAt = model.MillisOf(time.Now().Add(2 * day))
		n.mustPut(t, ann, long)
		n.expectAfter(0)
		n.expectAfter(6*day - 2*time.Hour)
		n.expectAfter(day+2*time.Hour, "forgotten old")
		old.EndsAt = model.MillisOf(time.Now())
		n.mustPut(t, ann, old)
		n.expectAfter(0)
	})
}

func TestReminderOutlastsAFlappingAlert(t *testing.T) {
	testReminders(t, func(t *testing.T, n *remindingNode) {
		n.silence("job", "db", 8*day, "critical", 7*day+2*time.Hour)
		n.expectAfter(7*day+119*time.Minute, "ending db", "forgotten db")
		n.expectAfter(59*time.Minute, "ending db", "forgotten db")
		n.expectAfter(3 * time.Minute)
	})
}

func TestReminderFollowsEdits(t *testing.T) {
	testReminders(t, func(t *testing.T, n *remindingNode) {
		first := n.silence("job", "db", 8*day, "critical", 99*day)
		n.expectAfter(7*day+time.Hour, "ending db", "forgotten db")
		s := first
		for i := range 2 {
			s.MatcherSets = [][]model.Matcher{{{Type: model.MatchRegexp, Name: "job", Value: fmt.Sprint("db|", i)}}}
			s = n.mustPut(t, ann, s)
			n.expectAfter(time.Second, "ending db", "forgotten db")
		}
		series, _ := n.scrape()
		for _, got := range series {
			if s.ID == first.ID || got["first_id"] != first.ID || got["id"] != s.ID || got["url"] != "https://example.com/am/silence?id="+s.ID {
				t.Errorf("labels = %v, want the first ID %s, and a link to %s", got, first.ID, s.ID)
			}
		}
	})
}

func TestReminderLabels(t *testing.T) {
	testReminders(t, func(t *testing.T, n *remindingNode) {
		n.silence("namespace", "shop", 2*day, "warning", 99*day)
		n.silence("team", "db", 2*day, "warning", 99*day)
		n.silence("job", "a\n\"\u202e"+strings.Repeat("é", 105), 2*day, "warning", 99*day)
		time.Sleep(day)
		var teams []string
		series, _ := n.scrape()
		for _, s := range series {
			teams = append(teams, s["team"])
			if c := s["comment"]; s["author"] != "ann" || len(c) > 200 || !utf8.ValidString(c) || strings.ContainsAny(c, "\n\u202e") {
				t.Errorf("labels = %q, want the author, and a comment of one short line", s)
			}
		}
		slices.Sort(teams)
		if !slices.Equal(teams, []string{"", "db", "shop"}) {
			t.Errorf("teams = %q, want none, db and shop", teams)
		}
	})
}

// A comment such as "maintenance" doesn't tell the reader whether the silence is still needed.
func TestReminderSaysWhatIsMuted(t *testing.T) {
	testReminders(t, func(t *testing.T, n *remindingNode) {
		s := n.silence("alertname", "ReplicaLag", 2*day, "warning", 99*day)
		s.MatcherSets = [][]model.Matcher{{s.MatcherSets[0][0], {Type: model.MatchNotRegexp, Name: "env", Value: "prod|live"}}}
		n.mustPut(t, ann, s)
		time.Sleep(day)
		const want = `alertname="ReplicaLag", env!~"prod|live"`
		if series, _ := n.scrape(); len(series) != 1 || series[0]["matchers"] != want {
			t.Errorf("reminders = %q, want one with the matchers %s", series, want)
		}
	})
}

func TestRemindersAreLimited(t *testing.T) {
	testReminders(t, func(t *testing.T, n *remindingNode) {
		for i := range 53 {
			n.silence("job", fmt.Sprint(i), 2*day-time.Duration(i)*time.Minute, "warning", 99*day)
		}
		time.Sleep(day)
		series, omitted := n.scrape()
		if len(series) != 50 || omitted != 3 || slices.ContainsFunc(series, func(s map[string]string) bool { return s["comment"] == "2" }) {
			t.Errorf("got %d series and %v omitted, want the 50 that end first and 3: %v", len(series), omitted, series)
		}
	})
}
