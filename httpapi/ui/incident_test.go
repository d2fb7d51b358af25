package ui_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/alerttest"
	"tocsin/fsm/model"
)

// incidentNode returns a node with the alerts that fire at the given time of the incident.
func incidentNode(groupBy string, elapsed time.Duration) *node {
	n := newNode()
	for _, posted := range alerttest.At(now.Add(-elapsed), elapsed) {
		if !posted.EndsAt.After(now) {
			continue
		}
		a := alert.FromLabels(alert.NewLabels(posted.Labels))
		a.StartsAt, a.Annotations = posted.StartsAt.UnixNano(), alert.NewAnnotations(posted.Annotations)
		labels := a.Labels.Select(func(name string) bool { return groupBy == "['...']" || groupBy == "["+name+"]" })
		key := "{}:" + labels.String()
		i := slices.IndexFunc(n.groups, func(g dispatcher.GroupView) bool { return g.Key == key })
		if i < 0 {
			i = len(n.groups)
			n.groups = append(n.groups, dispatcher.GroupView{Key: key, LedgerKey: key, Labels: labels, Receiver: "team"})
		}
		n.groups[i].Alerts = append(n.groups[i].Alerts, dispatcher.GroupedAlert{
			Alert: &a, Status: &dispatcher.AlertStatus{State: dispatcher.StateActive}, Receivers: []string{"team"},
		})
	}
	return n
}

// within returns the part of the page that is inside an element.
func (p page) within(e *html.Node) page { return page{t: p.t, root: e} }

// expectDistinctLines checks that the lines of a group's view differ in more than their times.
func (p page) expectDistinctLines() {
	p.t.Helper()
	seen := make(map[string]bool)
	for _, line := range p.alertLines() {
		shown := text(line.all("<td>")[0])
		if seen[shown] {
			p.t.Errorf("two lines read %q", shown)
		}
		seen[shown] = true
	}
}

// alertLines returns the lines of a group's view.
func (p page) alertLines() (lines []page) {
	for _, table := range p.all("each") {
		for _, tr := range p.within(table).all("<tr>")[1:] {
			lines = append(lines, p.within(tr))
		}
	}
	return lines
}

func TestListShowsWhatHasNewlyBroken(t *testing.T) {
	for _, groupBy := range alerttest.Groupings {
		for _, step := range alerttest.Steps() {
			h, first := incidentNode(groupBy, step.At).handler(t), step.Alerts[0]
			summary, _, _ := strings.Cut(first.Annotations["summary"], "$value")
			isNews := func(row *html.Node) bool {
				shown := text(row)
				saysWhat := strings.Contains(shown, summary) || strings.Contains(shown, first.Labels["alertname"])
				return saysWhat && strings.Contains(shown, step.Where) && strings.Contains(shown, " 0 s")
			}
			for _, view := range []string{"/", "/wall"} {
				p := parsePage(t, get(h, view))
				if !slices.ContainsFunc(p.all("row"), isNews) {
					t.Errorf("group_by %s: %s does not show that %s: %s", groupBy, view, step.Name, text(p.all("#groups")[0]))
				}
			}
		}
	}
}

func TestRowDescribesOneProblem(t *testing.T) {
	for _, groupBy := range alerttest.Groupings {
		t.Run(groupBy, func(t *testing.T) {
			// The filling volume is older and as severe, and the crashing pods are newer.
			h := incidentNode(groupBy, 7*time.Minute).handler(t)
			list := parsePage(t, get(h, "/"))
			row := list.within(list.all("row")[0])
			row.expectText("what", "Postgres does not accept connections.")
			row.expectText("meta", "postgres-0", "PostgresDown")
			row.expectText("age", "3 min")
			if got := attr(row.all("out")[0], "href"); !strings.HasSuffix(got, "/PostgresDown") {
				t.Errorf("the runbook is %s, want that of PostgresDown", got)
			}
			group := row.follow(h, "what")
			group.expectText("<article>", "The exporter in shop/postgres-0 cannot connect.")
			if len(group.alertLines()) > 0 {
				group.expectText("#story-of", "PostgresDown postgres-0")
			}
		})
	}
}

func TestGroupViewListsEveryRule(t *testing.T) {
	for _, groupBy := range alerttest.Groupings {
		t.Run(groupBy, func(t *testing.T) {
			n := incidentNode(groupBy, 25*time.Minute)
			h := n.handler(t)
			for _, g := range n.groups[:min(len(n.groups), 20)] {
				p := parsePage(t, get(h, "/group?id="+model.GroupID(g.Receiver, g.LedgerKey)))
				p.expectDistinctLines()
				rules := make(map[string]bool)
				for _, a := range g.Alerts {
					rules[a.Alert.Name()] = true
				}
				p.expectText("block", slices.Collect(maps.Keys(rules))...)
			}
		})
	}
}

func TestSilenceOfALineHasAllItsLabels(t *testing.T) {
	n := incidentNode("[]", 12*time.Minute)
	h := n.handler(t)
	left := make(map[string]bool)
	for _, a := range n.groups[0].Alerts {
		var matchers []string
		for name, value := range a.Alert.Labels.All() {
			matchers = append(matchers, name+`="`+value+`"`)
		}
		left[strings.Join(matchers, " ")] = true
	}
	for _, line := range n.page(t, "/").follow(h, "what").alertLines() {
		delete(left, strings.Join(line.follow(h, "Silence").proposed(), " "))
	}
	for matchers := range left {
		t.Errorf("no line proposes %s", matchers)
	}
}

func TestGroupsOfOneRuleFoldWithoutAlertnameInGroupBy(t *testing.T) {
	n := incidentNode("[namespace]", 15*time.Minute)
	fold := n.page(t, "/?by=alertname")
	fold.expectText("fold", "A pod is not ready. 241 pods")
	fold.within(fold.all("fold")[0]).follow(n.handler(t), "Silence").expectText("#preview", "241 alerts would be silenced")
}

func TestLinesOfAGroupDiffer(t *testing.T) {
	long := strings.Repeat("x", 5000)
	for name, sets := range map[string][]string{
		"domain or port":   {"instance=db.eu:1", "instance=db.us:1", "instance=db.us:2"},
		"late label":       {"node=n a=1 b=1 c=1 z=1", "node=n a=1 b=1 c=1 z=2", "node=n a=2 b=2 c=2 z=2"},
		"missing label":    {"pod=p", "pod=p uid=1", ""},
		"severity":         {"pod=p severity=page", "pod=p severity=critical"},
		"label name":       {"node=a", "host=a"},
		"end of long text": {"pod=" + long + "1", "pod=" + long + "2"},
		"invisible text":   {"pod=p\x01", "pod=p\x02"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode()
			for _, labels := range sets {
				n.join("Down "+labels, "It is down.", time.Hour)
			}
			p := n.page(t, "/").follow(n.handler(t), "what")
			if got := len(p.alertLines()); got != len(sets) {
				t.Fatalf("got %d lines, want %d", got, len(sets))
			}
			p.expectDistinctLines()
		})
	}
}
