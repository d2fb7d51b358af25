package access

import (
	"strings"
	"testing"

	"tocsin/fsm/model"
)

func TestFormsNeedWhatTheAPINeeds(t *testing.T) {
	for _, r := range table {
		form := needOf(r.method, r.path)
		if !form.page || r.method == "GET" || r.need == None {
			continue
		}
		method, path, ok := strings.Cut(apiOf[r.method+" "+r.path], " ")
		if !ok {
			t.Errorf("%s %s is missing in apiOf", r.method, r.path)
			continue
		}
		if api := needOf(method, path); form.role != api.role || form.own != api.own || form.teams && !api.teams {
			t.Errorf("%s %s needs %+v, but %s %s needs %+v", r.method, r.path, form, method, path, api)
		}
	}
}

func TestMayCall(t *testing.T) {
	for name, want := range map[string]bool{Anonymous: false, "token:ann": true} {
		ctx := WithRole(WithActor(t.Context(), model.Actor{Name: name}), Operator)
		for _, route := range []string{ReadAudit, TestReceiver} {
			if got := MayCall(ctx, route); got != want {
				t.Errorf("%s, %s: got %v, want %v", name, route, got, want)
			}
		}
	}
}

// The session cookie counts only on pages.
func TestOnlyPagesTakeTheCookie(t *testing.T) {
	for path, want := range map[string]bool{"/silences": true, "/metrics": false, "/api/v2/alerts": false, ownPath + "/snapshot": false} {
		if got := needOf("GET", path).page; got != want {
			t.Errorf("%s: page = %v, want %v", path, got, want)
		}
	}
}
