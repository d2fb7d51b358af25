package httpapi_test

import (
	"errors"
	"net/http"
	"regexp"
	"testing"

	"tocsin/dispatcher/config"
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
	teamRoutes := regexp.MustCompile(`^(/api/v./alerts|/api/v2/silence.*|/silence(s|-expire|-extend|-renew|-skip)|/ack(-end)?|/note(-remove)?|/api/tocsin/v1/(acks|notes|audit|silences/matchers)(/:id)?)$`)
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
	if err := accesstest.SetPolicy(t.Context(), n.accessStore, access.Policy{LoopbackOff: true}); !errors.Is(err, access.ErrLockedOut) {
		t.Errorf("SetPolicy = %v, want ErrLockedOut, because a team's admin cannot change the policy back", err)
	}
}
