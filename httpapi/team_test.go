package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/httpapi"
	"tocsin/httpapi/access"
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
	teamRoutes := regexp.MustCompile(`^(/api/v./alerts|/api/v2/silence.*|/silence(s|-expire|-extend|-renew|-skip)|/ack(-end)?|/note(-remove)?|/api/tocsin/v1/(acks|overrides|notes|audit|silences/matchers)(/:id)?)$`)
	for _, team := range []string{"db", "gone"} {
		_, secret, err := n.accessStore.Create(t.Context(), access.TokenSpec{Name: team, Role: access.Admin, Team: team})
		if err != nil {
			t.Fatal(err)
		}
		for route := range access.Routes() {
			method, path, need := route.Method, route.Path, route.Role
			want := need == roleNone || need == roleViewer || team == "db" && teamRoutes.MatchString(path)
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
	db.Matchers.List = labels.Matchers{{Name: "team", Value: "db"}}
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
		if preview, _, _ = strings.Cut(preview, "<fieldset>"); !strings.Contains(preview, c.want) {
			t.Errorf("team %q, filter %s: got %d and the preview %s, want %q", c.team, c.filter, w.Code, preview, c.want)
		}
	}
}
