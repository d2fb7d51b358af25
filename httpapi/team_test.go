package httpapi_test

import (
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/httpapi"
	"tocsin/httpapi/access"
	"tocsin/httpapi/access/accesstest"
	"tocsin/httpapi/backend"
)

// A team's admin token is tried on every route. The acceptance tests try the permitted routes with
// another team's alerts.
func TestTeamTokenAtEveryRoute(t *testing.T) {
	t.Parallel()
	n := newNode(t, func(o *httpapi.Options) {
		o.Web.Pprof = true
		o.Services.Config = func() *backend.Config { return &backend.Config{Teams: config.Teams{"db": {Name: "db"}}} }
	})
	passes := regexp.MustCompile(`^(/api/v./alerts|/api/v2/silence.*|/silence(s|-expire|-extend|-renew|-skip)|/ack(-end)?|/note(-remove)?|/api/tocsin/v1/(acks|notes|audit)(/:id)?)$`)
	for _, team := range []string{"db", "gone"} {
		_, secret, err := n.keys.Create(t.Context(), access.TokenSpec{Name: team, Role: access.Admin, Team: team})
		if err != nil {
			t.Fatal(err)
		}
		for _, route := range access.Routes() {
			method, path, _ := strings.Cut(route, " ")
			need, _ := access.RequiredRole(method, path)
			want := need == none || need == viewer || team == "db" && passes.MatchString(path)
			if code := n.ask(method, path, bearer(secret)); (code != http.StatusForbidden) != want {
				t.Errorf("%s answers the team %s with %d", route, team, code)
			}
		}
	}
	if err := accesstest.SetPolicy(t.Context(), n.keys, access.Policy{LoopbackOff: true}); !errors.Is(err, access.ErrLockedOut) {
		t.Errorf("a team's admin counts as one who can open the cluster again: %v", err)
	}
}
