package ui_test

import (
	"cmp"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/access/accesstest"
)

// teamNode is a node with an alert for each of the teams db and web, behind a real gate.
type teamNode struct {
	*node
	t       *testing.T
	handler http.Handler
	secrets map[string]string
	// extensions is the text of tocsin.yml, as far as the gate reads it.
	extensions []byte
}

func newTeamNode(t *testing.T) *teamNode {
	n := &teamNode{node: newNode(), t: t, secrets: make(map[string]string)}
	n.teams = make(config.Teams)
	for _, name := range []string{"db", "web", "idle"} {
		n.teams[name] = &config.Team{Name: name, Matchers: config.NewMatchers(&labels.Matcher{Name: "team", Value: name})}
	}
	n.add("DiskFull severity=critical team=db", "Disk is full", time.Minute)
	n.add("Slow severity=critical team=web", "Shop is slow", time.Minute)
	records, clock := new(accesstest.Records), func() time.Time { return now }
	store := access.NewStore(access.StoreOptions{
		Records: func() access.Records { return records }, Writer: records, Now: clock, File: func() []byte { return n.extensions },
	})
	for _, spec := range []access.TokenSpec{
		{Name: "db", Role: access.Operator, Team: "db"},
		{Name: "web", Role: access.Operator, Team: "web"},
		{Name: "idle", Role: access.Viewer, Team: "idle"},
		{Name: "all", Role: access.Operator},
	} {
		_, secret, err := store.Create(t.Context(), spec)
		if err != nil {
			t.Fatal(err)
		}
		n.secrets[spec.Name] = secret
	}
	n.gate = func(r *access.Router) *access.Gate {
		return access.NewGate(access.Options{Router: r, Store: store, Teams: func() config.Teams { return n.teams }, Now: clock, Logger: slog.New(slog.DiscardHandler)})
	}
	n.handler = n.node.handler(t)
	return n
}

// anonymous stands for a caller without a token. By default, the API is open to such a caller.
const anonymous = "anonymous"

func (n *teamNode) as(token string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token != anonymous {
			r.Header.Set("Authorization", "Bearer "+n.secrets[token])
		}
		n.handler.ServeHTTP(w, r)
	})
}

// asMemberOfBoth signs in through a proxy, as an operator of the teams db and web.
func (n *teamNode) asMemberOfBoth() http.Handler {
	n.extensions = []byte(`
teams: {db: {matchers: [team=db]}, web: {matchers: [team=web]}}
access:
  proxy: {from: [192.0.2.1], user_header: X-User}
  grants: [{role: operator, team: db}, {role: operator, team: web}]`)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-User", cmp.Or(r.Header.Get("X-User"), "ann"))
		n.handler.ServeHTTP(w, r)
	})
}

func (n *teamNode) view(token, target string) page { return parsePage(n.t, get(n.as(token), target)) }

// expect checks which of the candidates occur in the elements of a selector.
func (n *teamNode) expect(token, target, selector string, candidates []string, want string) {
	n.t.Helper()
	var all string
	for _, e := range n.view(token, target).all(selector) {
		all += " " + text(e) + " "
	}
	found := slices.DeleteFunc(slices.Clone(candidates), func(s string) bool { return !strings.Contains(all, " "+s+" ") })
	if got := strings.Join(found, ", "); got != want {
		n.t.Errorf("%s at %s: %s has %q, want %q", token, target, selector, got, want)
	}
}

func TestStartsAtOwnTeam(t *testing.T) {
	n := newTeamNode(t)
	for _, c := range []struct{ token, target, want string }{
		{"db", "/", "Disk"},
		{"web", "/", "Shop"},
		{"all", "/", "Disk, Shop"},
		{"idle", "/", ""},
		{"db", "/wall", "Disk"},
		{"db", "/?team=*", "Disk, Shop"},
		{"db", "/?q=slow", "Shop"},
		{"db", "/?q=slow&team=db", ""},
		{"all", "/wall?team=web", "Shop"},
		{"all", "/?team=db,web", "Disk, Shop"},
	} {
		n.expect(c.token, c.target, "#groups", []string{"Disk", "Shop"}, c.want)
	}
	n.view("idle", "/").expectText("quiet", "Nothing is firing for idle", "2 other alerts firing")
	n.view("all", "/wall?team=renamed").expectText("#content", `There is no team "renamed"`, "The search is not valid")
	for from, want := range map[string]string{"/": "./?team=%2A", "/?team=*": "./?team=db"} {
		if got := attr(n.view("db", from).all("#team")[0], "href"); got != want {
			t.Errorf("%s: the team's chip leads to %q, want %q", from, got, want)
		}
	}
}

func TestOffersOnlyWhatTheTeamMayDo(t *testing.T) {
	n := newTeamNode(t)
	id := model.GroupID("team", n.groups[0].LedgerKey)
	buttons := []string{"Ack", "Unack", "Acknowledge", "Unacknowledge", "Silence", "Add a note", "Remove", "Recreate", "Copy"}
	for _, c := range [][3]string{
		{"db", "/?team=db", "Ack, Silence"},
		{"web", "/?team=db", ""},
		{"web", "/?q=disk", ""},
		{"db", "/group?id=" + id, "Acknowledge, Silence, Add a note"},
		{"web", "/group?id=" + id, ""},
	} {
		n.expect(c[0], c[1], "#content", buttons, c[2])
	}

	n.expect("db", "/ack?group="+id, "btn", buttons, "Acknowledge")
	n.expect("web", "/ack?group="+id, "btn", buttons, "")

	// A team can't undo what somebody outside of it did.
	post(n.as("all"), "/ack?group="+id, "")
	post(n.as("all"), "/note?group="+id, "comment=hello")
	n.expect("db", "/", "#content", buttons, "Silence")
	n.expect("all", "/?team=db", "#content", buttons, "Unack, Silence")
	n.expect("db", "/group?id="+id, "#content", buttons, "Silence, Add a note")
	n.expect("all", "/group?id="+id, "#content", buttons, "Unacknowledge, Silence, Add a note, Remove")

	sets := [][]model.Matcher{{{Name: "team", Value: "db"}}}
	n.silences = []*model.Silence{
		{ID: "over", StartsAt: millis(-2 * time.Hour), EndsAt: millis(-time.Hour), MatcherSets: sets},
		{ID: "active", StartsAt: millis(-time.Hour), EndsAt: millis(time.Hour), MatcherSets: sets},
	}
	for target, want := range map[string]string{"/silence?id=over": "Recreate", "/silence?id=active": "Copy"} {
		n.expect("db", target, "#content", buttons, want)
		n.expect("web", target, "#content", buttons, "")
	}
}

func TestFilterAppliesToBanners(t *testing.T) {
	n := newTeamNode(t)
	n.loadRoutes(t, `route:
  receiver: team
  routes:
  - {receiver: audit, continue: true}
  - {receiver: dba, matchers: [team=~"db|idle"]}
  - {receiver: shop, matchers: [team="web"]}
  - {receiver: team}`)
	n.running.Policies = map[string]config.Policy{"shop": {Fallback: &config.Fallback{To: "sms"}}}
	n.groups[0].Alerts[0].Receivers = []string{"dba"}
	for _, failing := range [][]string{{"audit", "dba", "shop"}, {"sms", "team"}} {
		n.status.Node.Failing = nil
		for _, r := range failing {
			n.status.Node.Failing = append(n.status.Node.Failing, model.FailingIntegration{Receiver: r, Integration: "slack/1", Since: model.At(now)})
		}
		for _, c := range [][3]string{
			{"all", "/", "audit dba shop sms team"},
			{"db", "/", "audit dba"},
			{"db", "/silences", "audit dba"},
			{"db", "/?team=*", "audit dba shop sms team"},
			{"idle", "/wall", "audit dba"},
			{"all", "/wall?q=team=web", "audit shop sms"},
			{"all", "/?q=team=other", "audit team"},
			{"all", "/?q=disk", "dba"},
			{"all", "/?receiver=shop", "shop sms"},
			{"all", "/?receiver=sms", "sms"},
			{"all", "/wall?team=renamed", "audit dba shop sms team"},
		} {
			want := slices.DeleteFunc(strings.Fields(c[2]), func(r string) bool { return !slices.Contains(failing, r) })
			n.expect(c[0], c[1], "#banner", failing, strings.Join(want, ", "))
		}
	}
}

func TestBannerOfATeamAtItsLimit(t *testing.T) {
	n := newTeamNode(t)
	n.teams["db"].MaxAlerts, n.teams["web"].MaxAlerts = 1, 2
	n.store.SetTeamLimits(now, n.teams.Limits())
	for _, g := range n.groups {
		a := *g.Alerts[0].Alert
		a.EndsAt = now.Add(time.Minute).UnixNano()
		n.store.Put(now, []alert.Alert{a})
	}
	for _, c := range [][3]string{{"db", "/", "db"}, {"db", "/silences", "db"}, {"all", "/", "db"}, {"web", "/", ""}, {"all", "/wall?team=web", ""}} {
		n.expect(c[0], c[1], "#banner", []string{"db", "web"}, c[2])
	}
	n.view("db", "/").expectText("#banner", "New alerts of team db are dropped", "max_alerts")
	if got := n.store.FullTeams(now.Add(2 * time.Minute)); got != nil {
		t.Errorf("after the alerts have timed out: FullTeams() = %q, want none", got)
	}
}

// addSharedGroup routes the alerts of both teams to one more group.
func (n *teamNode) addSharedGroup() (id string) {
	n.groups[1].Alerts[0].Receivers = append(n.groups[1].Alerts[0].Receivers, "pager")
	i := n.alsoRoute(0, "pager", 1)
	n.groups[i].Alerts = append(n.groups[i].Alerts, n.groups[1].Alerts[0])
	return n.groupID(i)
}

func TestTeamSeesOneRowForItsAlert(t *testing.T) {
	n := newTeamNode(t)
	shared := n.addSharedGroup()
	for _, target := range []string{"/", "/wall"} {
		p := n.view("db", target)
		p.expectCount("row", 1)
		p.expectText("who", "team · pager")
	}
	n.view("db", "/group?team=db&id="+shared).expectText("one", "Disk is full", "receiver team", "receiver pager")
	n.view("all", "/").expectCount("row", 3)
}

func TestMemberOfTwoTeamsChoosesOne(t *testing.T) {
	n := newTeamNode(t)
	shared := n.addSharedGroup()
	h := n.asMemberOfBoth()
	p := parsePage(t, get(h, "/silence-new?group="+shared))
	p.expectText("#teams", "db 1 web 1")
	p.expectText("#preview", `alerts: team="db"`, "1 critical alert would be silenced")
	form := p.silenceFields()
	form["owner"], form["comment"] = []string{"web"}, []string{"deploy"}
	if got := parsePage(t, get(h, "/silence-new?"+form.Encode()+"&matcher=a%3D%22")).silenceFields().Get("owner"); got != "web" {
		t.Errorf("beside an invalid matcher, the form has the team %q, want web", got)
	}
	if w := post(h, "/silences", form.Encode()); w.Code != http.StatusSeeOther || !strings.Contains(n.silences[0].MatcherText(), `team="web"`) {
		t.Errorf("POST = %d, and stored %v; want a silence of team web", w.Code, n.silences)
	}
}

func TestUserOfAProxyIsNotAskedToSignIn(t *testing.T) {
	p := parsePage(t, get(newTeamNode(t).asMemberOfBoth(), "/"))
	p.expectText("<footer>", "signed in as ann")
	if link := p.link("Sign in"); link != "" {
		t.Errorf("the page links to %s", link)
	}
}

func TestSharedPageChangesWithItsUser(t *testing.T) {
	h := newTeamNode(t).asMemberOfBoth()
	etag := get(h, "/").Header().Get("ETag")
	if got := get(h, "/", "If-None-Match", etag).Code; got != http.StatusNotModified {
		t.Errorf("for the same user: GET / = %d, want 304", got)
	}
	parsePage(t, get(h, "/", "If-None-Match", etag, "X-User", "bob")).expectText("#user", "signed in as bob")
}
