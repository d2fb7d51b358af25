package ui_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

const routes = `
route:
  receiver: platform
  routes:
  - matchers: [severity="info"]
    receiver: quiet
  - matchers: [team="shop"]
    receiver: shop
    routes:
    - matchers: [severity="critical"]
      receiver: shop-page
      group_wait: 10s
      repeat_interval: 1h
receivers: [{name: platform}, {name: quiet}, {name: shop}, {name: shop-page}]
`

func TestRouting(t *testing.T) {
	conf, err := amconfig.Load(routes)
	if err != nil {
		t.Fatal(err)
	}
	tree, err := route.New(conf.Route)
	if err != nil {
		t.Fatal(err)
	}
	n := newNode()
	n.running = dispatcher.RunningConfig{
		Routes: tree, Integrations: map[string][]string{"shop-page": {"pagerduty/1", "slack/2"}, "quiet": nil},
		InhibitRules: []amcommon.InhibitRule{{Equal: []string{"cluster"}}},
	}
	for labels, want := range map[string]string{
		`team="shop" severity="critical"`: "PagerDuty, Slack of shop-page is notified, 10 s after the first alert and then every 1 h 5 min.",
		`{team=shop,severity=info}`:       "No one is notified: receiver quiet has no integrations.",
		`team=~"s.*"`:                     "an alert has one value of each",
		`team=db team=ops`:                `team is both "db" and "ops"`,
		`team shop`:                       "needs a label, an operator and a value",
	} {
		p := n.page(t, "/routing?labels="+url.QueryEscape(labels))
		p.expectText("#answer", want)
		expectSafeHTML(t, p.body)
	}
	p := n.page(t, "/routing?labels="+url.QueryEscape(`team="shop" severity="critical"`))
	p.expectText("hit", `severity="critical" shop-page PagerDuty, Slack repeats every 1 h 5 min`)
	if on := len(p.all("on")); on != 3 {
		t.Errorf("%d routes are marked as matching, want 3", on)
	}
	p.expectText("stack", "cluster none")
}

func TestConfiguration(t *testing.T) {
	n := newNode()
	version := func(rev uint64, text, comment string) *model.ConfigVersion {
		return &model.ConfigVersion{Rev: rev, YAML: []byte(text), Comment: comment, Author: "ann", Stamp: millis(0)}
	}
	secret := "receivers:\n- name: a\n  slack_configs:\n  - api_url: https://hooks.example.com/hunter2\n"
	n.versions = []*model.ConfigVersion{version(4, strings.Replace(routes, "quiet", "silent", 2), "quiet is silent"), version(3, routes, "first"), version(2, secret, "<b>x</b>")}
	n.config = n.versions[0]
	p := n.page(t, "/config")
	p.expectText("versions", "4 quiet is silent ann, 0 s ago · in use 3 first", "<b>x</b>")
	p.expectText("del", "receiver: quiet")
	p.expectText("add", "receiver: silent")
	p = n.page(t, "/config?version=3")
	p.expectText("#content", "What version 3 changed", "tocsin config rollback 3")
	expectSafeHTML(t, p.body)
	if strings.Contains(p.body, "hunter2") {
		t.Error("a secret is on the page")
	}
}

// loadRoutes makes n run the routes and inhibition rules of a configuration.
func (n *node) loadRoutes(tb testing.TB, text string) {
	tb.Helper()
	conf, err := amconfig.Load(text + "\nreceivers: [{name: team}, {name: audit}, {name: dba}, {name: shop}]")
	if err != nil {
		tb.Fatal(err)
	}
	tree, err := route.New(conf.Route)
	if err != nil {
		tb.Fatal(err)
	}
	n.running = dispatcher.RunningConfig{Routes: tree, InhibitRules: conf.InhibitRules, Integrations: map[string][]string{"team": {"slack/1a2b"}}}
}

func TestRoutingStatesRepeatsExactly(t *testing.T) {
	for timers, want := range map[string]string{
		"repeat_interval: 90m": "1 h 35 min", "repeat_interval: 36h": "36 h 5 min", "repeat_interval: 152m": "2 h 35 min",
		"repeat_interval: 10s, group_interval: 10s": "20 s",
		"repeat_interval: 1m, group_interval: 10m":  "10 min",
	} {
		n := newNode()
		n.loadRoutes(t, "route: {receiver: team, "+timers+"}")
		n.page(t, "/routing?labels=a%3Db").expectText("#content", "and then every "+want, "repeats every "+want)
	}
}

func TestRoutingShowsWhatMutes(t *testing.T) {
	n := newNode()
	n.loadRoutes(t, `
route: {receiver: team}
inhibit_rules: [{source_match_re: {alertname: Down|Dead}, target_match: {team: db}, target_match_re: {severity: warn.*}}]`)
	n.inhibitor, n.silences = n.add("Down", "", 0).Alert, []*model.Silence{{ID: "0123456789"}}
	p := n.page(t, "/routing?labels=a%3Db")
	p.expectText("#answer", "Muted now by the inhibiting alert Down, silence 01234567. Otherwise, Slack of team would be notified")
	p.expectText("stack", `alertname=~"Down|Dead" team="db",severity=~"warn.*"`)
}

func TestRoutingTakesAnAlertsName(t *testing.T) {
	n := newNode()
	n.loadRoutes(t, `route: {receiver: team, routes: [{receiver: dba, matchers: [alertname=DiskFull, team=db]}]}`)
	n.page(t, "/routing?labels=DiskFull+team%3Ddb").expectText("#answer", "receiver dba")
	n.page(t, "/routing?labels=team%3Ddb+DiskFull").expectText("#answer", `"team=db DiskFull" has a word after`)
}

func TestRoutingSaysHowAnIntervalMutes(t *testing.T) {
	for key, want := range map[string]string{"active": "Muted outside of office, for another 5 h.", "mute": "Muted by office, for another 5 h."} {
		n := newNode()
		n.loadRoutes(t, "route: {receiver: team, routes: [{"+key+"_time_intervals: [office]}]}\ntime_intervals: [{name: office}]")
		n.mutedBy = []string{"office"}
		n.page(t, "/routing?labels=a%3Db").expectText("#answer", want+" Otherwise, Slack of team would be notified")
	}
}

func TestRoutingNamesWhoAnEmptyReceiverEscalatesTo(t *testing.T) {
	n := newNode()
	n.loadRoutes(t, "route: {receiver: audit}")
	n.running.Policies = map[string]config.Policy{"audit": {Escalate: []config.Step{{After: 5 * time.Minute, To: "team"}}}}
	n.page(t, "/routing?labels=a%3Db").expectText("#answer", "Slack of team is notified, 5 min 30 s after the first alert, unless somebody acknowledges.")
}

func TestRoutingRefreshesItself(t *testing.T) {
	if !strings.Contains(newNode().page(t, "/routing").body, " data-live") {
		t.Error("the view is not live, so an open answer would outlast a silence or an edit")
	}
}

func TestRoutingMarksTheSharedRoutesOfATeamsAlert(t *testing.T) {
	conf, err := amconfig.Load(`
route:
  receiver: all
  routes:
  - {matchers: [team=db], receiver: db}
  - {matchers: [severity=critical], receiver: pager, continue: true}
  - {matchers: [env=prod], receiver: prod}
  - {receiver: audit, continue: true}
receivers: [{name: all}, {name: db}, {name: pager}, {name: prod}, {name: audit}]`)
	if err != nil {
		t.Fatal(err)
	}
	n := newNode()
	if n.running.Routes, err = route.New(conf.Route, conf.Route.Routes[0]); err != nil {
		t.Fatal(err)
	}
	hits := n.page(t, "/routing?labels="+url.QueryEscape("team=db severity=critical env=prod")).all("hit")
	if len(hits) != 2 || !strings.Contains(text(hits[0]), "later routes that continue also apply") || !strings.Contains(text(hits[1]), "pager") {
		t.Errorf("%d routes are marked, want the team's, with its note, and the pager's", len(hits))
	}
}

func manyRoutes() string {
	text := "route:\n  receiver: team\n  routes:\n"
	for i := range 611 {
		text += fmt.Sprintf("  - matchers: [n=%d]\n", i)
	}
	return text
}

func TestCutRoutingTreeKeepsTheMatch(t *testing.T) {
	n := newNode()
	n.loadRoutes(t, manyRoutes())
	p := n.page(t, "/routing?labels=n%3D600")
	p.expectText("hit", `n="600"`)
	p.expectText("#tree", "and 111 more routes")
	if got := len(p.follow(n.handler(t), "show all").all("node")); got != 612 {
		t.Errorf("the whole tree has %d routes, want 612", got)
	}
}

func TestDiffShowsEveryChangedLine(t *testing.T) {
	n := newNode()
	n.role = access.Admin
	long := strings.Repeat("word ", 130)
	version := func(rev uint64, template string) *model.ConfigVersion {
		return &model.ConfigVersion{Rev: rev, YAML: []byte(routes), Templates: []model.ConfigFile{{Name: "a.tmpl", Text: []byte(template)}}}
	}
	n.versions = []*model.ConfigVersion{
		version(2, long+"new\nb >/dev/null\n++ sum\n"+strings.Repeat("x\n", 2100)+"last\n"), version(1, long+"old\na >/dev/null\n-- signature\n"),
	}
	n.config = n.versions[0]
	p := n.page(t, "/config")
	var got []string
	for _, cell := range slices.Concat(p.all("del"), p.all("add")[:3]) {
		got = append(got, strings.TrimPrefix(text(cell), long))
	}
	if want := []string{"old", "a >/dev/null", "-- signature", "new", "b >/dev/null", "++ sum"}; !slices.Equal(got, want) {
		t.Errorf("changed lines = %q, want %q", got, want)
	}
	p.expectText("#content", "and 110 more lines")
	p.follow(n.handler(t), "show all").expectText("diff", "x last")

	n.role = access.Viewer
	p = p.follow(n.handler(t), "Show its files")
	p.expectText("#content", "Files of version 2", "receiver: shop-page", "Shown only to admins")
}

func TestConfigurationNamesWhatItCompares(t *testing.T) {
	n := newNode()
	for rev := uint64(60); rev > 2; rev-- {
		n.versions = append(n.versions, &model.ConfigVersion{Rev: rev, YAML: fmt.Appendf(nil, "route:\n  receiver: r%d\n", rev)})
	}
	n.config = n.versions[0]
	for query, want := range map[string]string{
		"version=11":        "What version 11 changed",
		"version=4&from=60": "Version 4 compared with 60",
		"version=4&from=59": "Version 4 compared with 59",
		"version=3":         "Files of version 3 The version before it is no longer kept.",
		"version=999":       "No such version Version 999",
		"version=4&from=1":  "No such version Version 1",
	} {
		p := n.page(t, "/config?"+query)
		p.expectText("groups", want)
		if strings.HasPrefix(want, "No such") && strings.Contains(p.body, "rollback") {
			t.Errorf("%s advises a rollback", query)
		}
	}
	p := n.page(t, "/config?version=11")
	if added := p.all("add"); len(added) != 1 {
		t.Errorf("the oldest listed version adds %d lines, want 1", len(added))
	}
	p.follow(n.handler(t), "Show older versions").expectText("versions", "ago 3 No comment")
}

func TestRoutingGivesOneAnswerForSeveralRoutes(t *testing.T) {
	n := newNode()
	n.loadRoutes(t, "route: {receiver: team, routes: [{receiver: team, matchers: [a=b], continue: true}, {receiver: audit}]}")
	p := n.page(t, "/routing?labels=a%3Db")
	p.expectText("#answer", "Slack of team is notified", "route leads to receiver audit, which has no integrations")
	if strings.Contains(p.body, "No one is notified") {
		t.Error("the answer also says that no one is notified")
	}
}

func TestRoutingSaysThatAFullTeamDropsTheAlert(t *testing.T) {
	n := newTeamNode(t)
	n.loadRoutes(t, "route: {receiver: team}")
	n.teams["db"].MaxAlerts, n.teams["web"].MaxAlerts = 1, 1
	n.store.SetTeamLimits(now, n.teams.Limits())
	firing := *n.groups[0].Alerts[0].Alert
	firing.EndsAt = now.Add(time.Minute).UnixNano()
	n.store.Put(now, []alert.Alert{firing})
	for labels, want := range map[string]string{
		"Other team=db":                      "dropped now, because team db has reached its max_alerts. Otherwise, Slack of team would be notified",
		"Other team=web":                     "Slack of team is notified",
		"DiskFull severity=critical team=db": "Slack of team is notified",
	} {
		n.view("web", "/routing?labels="+url.QueryEscape(labels)).expectText("#answer", want)
	}
}
