package httpapi_test

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/oncall"
	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
	"tocsin/httpapi"
	"tocsin/httpapi/access"
	"tocsin/httpapi/access/accesstest"
	"tocsin/httpapi/backend"
)

// A team's admin token is tried on every route. The acceptance tests check that the permitted
// routes reject another team's alerts.
func TestTeamTokenAtEveryRoute(t *testing.T) {
	t.Parallel()
	n := newNode(t, func(o *httpapi.Options) {
		o.Web.Pprof = true
		o.Services.Config = func() *backend.Config { return &backend.Config{Teams: config.Teams{"db": {Name: "db"}}} }
	})
	teamRoutes := regexp.MustCompile(`^(/api/v./alerts|/api/v2/silence.*|/silence(s|-expire|-extend|-renew|-restore|-skip)|/ack(-end)?|/override(-end)?|/note(-remove)?|/resend|/messages|/api/tocsin/v1/(messages|acks|overrides|notes|resends|audit|silences|silences/matchers)(/:id)?)$`)
	for _, team := range []string{"db", "gone"} {
		_, secret, err := n.accessStore.Create(t.Context(), access.TokenSpec{Name: team, Role: access.Admin, Team: team})
		if err != nil {
			t.Fatal(err)
		}
		for _, route := range n.server.Routes() {
			method, path, need := route.Method, route.Path, n.server.RequiredRole(route)
			isRead := need == roleViewer && path != "/api/tocsin/v1/config/plan" // an empty plan is not the team's
			isRead = isRead && (team == "db" || path != "/api/tocsin/v1/silences/plan")
			want := need == roleNone || isRead || team == "db" && teamRoutes.MatchString(path)
			if code := n.statusOf(method, path, bearer(secret)); (code != http.StatusForbidden) != want {
				t.Errorf("%s %s as team %s = %d, want allowed: %t", method, path, team, code, want)
			}
		}
	}
}

// fixedGroups is a dispatcher with the given groups.
type fixedGroups struct {
	backend.Dispatcher
	groups []dispatcher.GroupView
}

func (d fixedGroups) Groups(dispatcher.GroupFilter) []dispatcher.GroupView { return d.groups }

func TestSilencePreviewOfATeam(t *testing.T) {
	t.Parallel()
	g := dispatcher.GroupView{Receiver: "all"}
	for _, team := range []string{"db", "shop"} {
		a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": "Down", "team": team}))
		g.Alerts = append(g.Alerts, dispatcher.GroupedAlert{Alert: &a, Status: &dispatcher.AlertStatus{State: dispatcher.StateActive}})
	}
	db := &config.Team{Name: "db"}
	db.Matchers = config.NewMatchers(&labels.Matcher{Name: "team", Value: "db"})
	n := newNode(t, func(o *httpapi.Options) {
		o.Services.Dispatcher = fixedGroups{o.Services.Dispatcher, []dispatcher.GroupView{g}}
		o.Services.Config = func() *backend.Config { return &backend.Config{Teams: config.Teams{"db": db}} }
	})
	for i, c := range []struct{ team, filter, want string }{
		{"", "alertname%3DDown", "2 alerts would be silenced"},
		{"db", "alertname%3DDown", "1 alert would be silenced"},
		{"db", "alertname%3DDown", "Limited to your team"},
		{"db", "team%3Dshop", "team db"},
	} {
		_, secret, err := n.accessStore.Create(t.Context(), access.TokenSpec{Name: "t" + strconv.Itoa(i), Role: access.Operator, Team: c.team})
		if err != nil {
			t.Fatal(err)
		}
		r, w := httptest.NewRequest(http.MethodGet, "/silence-new?filter="+c.filter, nil), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+secret)
		n.server.Handler().ServeHTTP(w, r)
		_, preview, _ := strings.Cut(w.Body.String(), `id="preview"`)
		preview, _, _ = strings.Cut(preview, "<fieldset>")
		if !strings.Contains(preview, c.want) {
			t.Errorf("team %q, filter %s: got %d and the preview %s, want %q", c.team, c.filter, w.Code, preview, c.want)
		}
	}
}

func TestOverrideFormOfATeam(t *testing.T) {
	t.Parallel()
	r := config.Rotations([]byte("receivers: {ops: {rotation: {members: [ann, bob], start: 2026-01-05 09:00}}}"))["ops"]
	records := new(accesstest.Records)
	n := newNode(t, func(o *httpapi.Options) {
		o.Services.Config = func() *backend.Config { return &backend.Config{Teams: config.Teams{"db": {Name: "db"}}} }
		o.Services.Rotations = oncall.NewRotations(oncall.RotationsOptions{
			Policies: func() map[string]config.Policy {
				return map[string]config.Policy{"ops": {Rotation: r}, "db/ops": {Rotation: r}}
			},
			Index:  oncall.NewOverrideIndex(func() ack.RecordView { return records }, time.Now, slog.New(slog.DiscardHandler)),
			Writer: records, IsPending: func(string) bool { return false }, CatchUp: o.Services.CatchUp, Now: time.Now,
		})
	})
	_, secret, err := n.accessStore.Create(t.Context(), access.TokenSpec{Name: "db", Role: access.Operator, Team: "db"})
	if err != nil {
		t.Fatal(err)
	}
	request := func(method, target string) *httptest.ResponseRecorder {
		req, w := httptest.NewRequest(method, target, nil), httptest.NewRecorder()
		bearer(secret)(req)
		n.server.Handler().ServeHTTP(w, req)
		return w
	}
	list, until := request("GET", "/on-call").Body.String(), time.Now().AddDate(0, 0, 2).Format("2006-01-02T15:04")
	for name, want := range map[string]int{"db%2Fops": http.StatusSeeOther, "ops": http.StatusForbidden} {
		if got := request("POST", "/override?member=bob&until="+until+"&rotation="+name).Code; got != want {
			t.Errorf("override of %s = %d, want %d", name, got, want)
		}
		if offered := strings.Contains(list, "override?rotation="+name); offered != (want == http.StatusSeeOther) {
			t.Errorf("override of %s is offered: %t, but its status is %d", name, offered, want)
		}
	}
}

func TestTeamEditsOnlyItsSilences(t *testing.T) {
	t.Parallel()
	db := &config.Team{Name: "db"}
	db.Matchers = config.NewMatchers(&labels.Matcher{Name: "team", Value: "db"})
	end := model.MillisOf(time.Now().Add(time.Hour))
	store := fixedSilences{}
	for _, team := range []string{"db", "shop"} {
		store[team] = &model.Silence{ID: team, StartsAt: 1, EndsAt: end, UpdatedAt: 1, MatcherSets: [][]model.Matcher{{{Name: "team", Value: team}}}}
	}
	n := newNode(t, func(o *httpapi.Options) {
		o.Services.Dispatcher = fixedGroups{o.Services.Dispatcher, nil}
		o.Services.Silences = silences.New(store, func(context.Context) error { return nil }, 0, time.Now)
		o.Services.Config = func() *backend.Config { return &backend.Config{Teams: config.Teams{"db": db}} }
	})
	_, secret, err := n.accessStore.Create(t.Context(), access.TokenSpec{Name: "ann", Role: access.Operator, Team: "db"})
	if err != nil {
		t.Fatal(err)
	}
	send := func(method, target, form string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(method, target, strings.NewReader(form)), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+secret)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		n.server.Handler().ServeHTTP(w, r)
		return w
	}
	list := send(http.MethodGet, "/silences", "").Body.String()
	for id, want := range map[string]int{"db": http.StatusSeeOther, "shop": http.StatusForbidden} {
		if offered := strings.Contains(list, "edit="+id); offered != (id == "db") {
			t.Errorf("the list offers to edit the silence of team %s: %t", id, offered)
		}
		if w := send(http.MethodPost, "/silences", "version=1&matcher=team%3Ddb&for=1h&comment=x&edit="+id); w.Code != want {
			t.Errorf("editing the silence of team %s: got %d, want %d", id, w.Code, want)
		}
	}
}

// fixedSilences holds silences by ID, and discards changes.
type fixedSilences map[string]*model.Silence

func (f fixedSilences) Silence(id string) (*model.Silence, bool) { return f[id], f[id] != nil }

func (f fixedSilences) Silences() iter.Seq[*model.Silence] { return maps.Values(f) }

func (fixedSilences) WriteSilence(context.Context, model.Actor, ...silence.Change) error { return nil }

func (fixedSilences) CheckSilence(model.Actor, bool, ...silence.Change) error { return nil }

func TestViewerPlansSilences(t *testing.T) {
	t.Parallel()
	db := &config.Team{Name: "db"}
	db.Matchers = config.NewMatchers(&labels.Matcher{Name: "team", Value: "db"})
	n := newNode(t, func(o *httpapi.Options) {
		o.Services.Silences = silences.New(unwritableSilences{}, o.Services.CatchUp, 0, time.Now)
		o.Services.Silences.Limits = func() silence.Limits { return silence.Limits{RequireLabels: []string{"team"}} }
		o.Services.Config = func() *backend.Config { return &backend.Config{Teams: config.Teams{"db": db}} }
	})
	n.extensions = []byte("access: {anonymous: viewer}")
	body := strings.Repeat(" ", 1<<20) + // a plan may be as large as an import
		`{"prune":"git/","put":[{"silence":{"matchers":[{"name":"a","value":"b"}],"endsAt":"2200-01-01T00:00:00Z","annotations":{"tocsin_key":"git/a"}}}]}`
	if w := n.do(http.MethodPost, "/api/tocsin/v1/silences/plan", body); w.Code != http.StatusForbidden {
		t.Errorf("anonymous viewer: got %d %s, want 403", w.Code, w.Body)
	}
	for i, c := range []struct {
		role       access.Role
		team, want string
	}{
		{access.Viewer, "", "silences.require_labels"},
		{access.Operator, "", "silences.require_labels"},
		{access.Admin, "", `"tocsin_key":"git/a"`},
		{access.Viewer, "db", `"tocsin_key":"db/git/a"`},
		{access.Operator, "db", `"tocsin_key":"db/git/a"`},
		{access.Viewer, "gone", "no such team"},
	} {
		_, secret, err := n.accessStore.Create(t.Context(), access.TokenSpec{Name: "t" + strconv.Itoa(i), Role: c.role, Team: c.team})
		if err != nil {
			t.Fatal(err)
		}
		if w := n.do(http.MethodPost, "/api/tocsin/v1/silences/plan", body, "Authorization", "Bearer "+secret); !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%v of team %q: got %d %s, want %s", c.role, c.team, w.Code, w.Body, c.want)
		}
	}
}

// unwritableSilences fails every write.
type unwritableSilences struct{ fixedSilences }

func (unwritableSilences) WriteSilence(context.Context, model.Actor, ...silence.Change) error {
	return model.ErrUnavailable
}
