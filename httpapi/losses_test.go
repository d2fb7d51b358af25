package httpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/httpapi"
	"tocsin/httpapi/ingest"
)

func TestEveryLossIsRecorded(t *testing.T) {
	const good = `{"labels":{"alertname":"good"}}`
	for _, path := range []string{"/api/v1/alerts", "/api/v2/alerts"} {
		for _, c := range []struct {
			body   string
			status int
			stored int
			reason model.LossReason
		}{
			{`[{"labels":{"a":1}},` + good + `]`, 400, 1, model.LossInvalid},
			{`[{"labels":{"a":"b"},"generatorURL":"x"},` + good + `]`, 200, 2, model.LossRepaired},
			{`[{"labels":{"team":"db"}},{"labels":{"team":"db","a":"b"}},` + good + `]`, 200, 2, model.LossTeamLimit},
			{`[` + good, 400, 0, model.LossRequest},
			{`[` + good + strings.Repeat(" ", 1000) + `]`, 413, 0, model.LossRequest},
		} {
			now := time.Now()
			n := newNode(t, func(o *httpapi.Options) { o.Web.MaxBodyBytes = 1000 })
			store := n.opts.Services.Alerts.(*alert.Store)
			store.SetTeamLimits(now, []alert.TeamLimit{{Name: "db", Max: 1, Owns: func(ls alert.Labels) bool { return ls.Get("team") == "db" }}})
			name := fmt.Sprintf("%s %.60s", path, c.body)
			if w := n.do("POST", path, c.body); w.Code != c.status || store.Len() != c.stored {
				t.Errorf("%s: got %d %s with %d alerts stored, want %d with %d", name, w.Code, w.Body, store.Len(), c.status, c.stored)
			}
			if got := n.losses.Recent(); len(got) != 1 || got[0].Reason != c.reason || got[0].Count != 1 || got[0].Example == "" {
				t.Errorf("%s: losses = %+v, want one with reason %v and an example", name, got, c.reason)
			}
			n.elapsed = ingest.LossWindow
			if len(n.losses.Recent()) > 0 {
				t.Errorf("%s: the loss is still listed after LossWindow", name)
			}
		}
	}
}

func TestWrongContentTypeIsRecorded(t *testing.T) {
	n := newNode(t, nil)
	n.server.Handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/api/v2/alerts", strings.NewReader("[]")))
	if got := n.losses.Recent(); len(got) != 1 || !strings.Contains(got[0].Example, "unsupported media type") {
		t.Errorf("losses = %+v, want one about the media type", got)
	}
}

func TestWrongPathIsRecorded(t *testing.T) {
	for _, c := range []struct{ prefix, method, path, want string }{
		{"/am", "POST", "/api/v2/alerts", `posted to "/api/v2/alerts" instead of "/am/api/v2/alerts"`},
		{"/am", "POST", "/api/v1/alerts/", `instead of "/am/api/v2/alerts"`},
		{"/am", "POST", "/am/am/api/v2/alerts", `instead of "/am/api/v2/alerts"`},
		{"", "POST", "/alertmanager/api/v2/alerts", `instead of "/api/v2/alerts"`},
		{"", "POST", "/api/v2/alerts/api/v2/alerts", `instead of "/api/v2/alerts"`},
		{"", "POST", "/api/v2/alerts", ""},
		{"/am", "GET", "/api/v2/alerts", ""},
		{"", "POST", "/wp-login.php", ""},
	} {
		n := newNode(t, func(o *httpapi.Options) { o.Web.RoutePrefix = c.prefix })
		n.do(c.method, c.path, `[{"labels":{"alertname":"a"}}]`)
		got := n.losses.Recent()
		isRecorded := len(got) == 1 && got[0].Reason == model.LossWrongPath && strings.Contains(got[0].Example, c.want)
		if isRecorded != (c.want != "") {
			t.Errorf("%+v: losses = %+v", c, got)
		}
	}
}

func TestSignInBodyIsLimited(t *testing.T) {
	if w := newNode(t, nil).do("POST", "/sign-in", strings.Repeat("x", 20<<10)); w.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("got %d, want 413", w.Code)
	}
}
