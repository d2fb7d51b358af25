package access

import (
	"strings"
	"testing"

	"tocsin/fsm/model"
)

func TestFormsRequireSameRoleAsAPI(t *testing.T) {
	for _, r := range routeTable {
		form := requirementOf(r.Method, r.Path)
		if !form.webUI || r.Method == "GET" || r.Role == None {
			continue
		}
		method, path, ok := strings.Cut(formRoutes[r.Method+" "+r.Path], " ")
		if !ok {
			t.Errorf("%s %s is missing in formRoutes", r.Method, r.Path)
			continue
		}
		if api := requirementOf(method, path); form.role != api.role || form.adminAPI != api.adminAPI || form.openToTeams && !api.openToTeams {
			t.Errorf("%s %s needs %+v, but %s %s needs %+v", r.Method, r.Path, form, method, path, api)
		}
	}
}

func TestMayCall(t *testing.T) {
	for name, want := range map[string]bool{Anonymous: false, "token:ann": true} {
		ctx := caller{actor: model.Actor{Name: name}, grants: []grant{{role: Operator}}}.attach(t.Context())
		for _, route := range []string{"GET " + adminPath + "/audit", TestReceiver} {
			if got := MayCall(ctx, route); got != want {
				t.Errorf("MayCall(%s, %s) = %v, want %v", name, route, got, want)
			}
		}
	}
}

// Only the web UI accepts the session cookie.
func TestOnlyWebUIAcceptsCookie(t *testing.T) {
	for path, want := range map[string]bool{"/silences": true, "/metrics": false, "/api/v2/alerts": false, adminPath + "/snapshot": false} {
		if got := requirementOf("GET", path).webUI; got != want {
			t.Errorf("%s: webUI = %v, want %v", path, got, want)
		}
	}
}
