//go:build system

package acceptance_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// badRequest is a request that must be rejected.
type badRequest struct {
	name, method, path, body string
	header                   http.Header
	code                     int
	wantText                 string
	// tocsinOnly is set if Alertmanager mishandles the request.
	tocsinOnly bool
}

const (
	alertsPath   = "/api/v2/alerts"
	silencesPath = "/api/v2/silences"
	unknownID    = "11111111-1111-1111-1111-111111111111"
)

var badRequests = []badRequest{
	{name: "malformed JSON", method: "POST", path: alertsPath, body: `[{"labels":{"alertname":"x"}`, code: 400, wantText: "parsing alerts body"},
	{name: "not JSON", method: "POST", path: alertsPath, body: "hello", code: 400, wantText: "parsing alerts body"},
	{name: "object instead of a list", method: "POST", path: alertsPath, body: `{"labels":{"alertname":"x"}}`, code: 400, wantText: "parsing alerts body"},
	{name: "number as a label value", method: "POST", path: alertsPath, body: `[{"labels":{"alertname":1}}]`, code: 400, wantText: "parsing alerts body"},
	{name: "deep nesting", method: "POST", path: alertsPath, body: strings.Repeat("[", 20000), code: 400},
	{name: "null alert", method: "POST", path: alertsPath, body: `[null]`, code: 400, tocsinOnly: true},
	{name: "no labels", method: "POST", path: alertsPath, body: `[{}]`, code: 422, wantText: "labels"},
	{name: "null labels", method: "POST", path: alertsPath, body: `[{"labels":null}]`, code: 422, wantText: "labels"},
	{name: "empty labels", method: "POST", path: alertsPath, body: `[{"labels":{}}]`, code: 400, wantText: "at least one label pair required"},
	{name: "only an empty label", method: "POST", path: alertsPath, body: `[{"labels":{"alertname":""}}]`, code: 400, wantText: "at least one label pair required"},
	{name: "start after end", method: "POST", path: alertsPath, body: `[{"labels":{"alertname":"x"},"startsAt":"2026-01-02T00:00:00Z","endsAt":"2026-01-01T00:00:00Z"}]`, code: 400, wantText: "start time must be before end time"},
	{name: "invalid start time", method: "POST", path: alertsPath, body: `[{"labels":{"alertname":"x"},"startsAt":"yesterday"}]`, code: 400},
	{name: "empty label name", method: "POST", path: alertsPath, body: `[{"labels":{"alertname":"x","":"y"}}]`, code: 400, wantText: "invalid label set"},
	{name: "UTF-8 label name in classic mode", method: "POST", path: alertsPath, body: `[{"labels":{"alertname":"x","a-b":"y"}}]`, code: 400, wantText: "invalid label set"},
	{name: "empty body", method: "POST", path: alertsPath, header: http.Header{"Content-Type": {"application/json"}}, code: 422, wantText: "alerts in body is required"},
	{name: "wrong content type", method: "POST", path: alertsPath, body: "[]", header: http.Header{"Content-Type": {"text/plain"}}, code: 415, wantText: "unsupported media type"},
	{name: "wrong method", method: "PUT", path: alertsPath, body: "[]", code: 405, wantText: "method PUT is not allowed"},
	{name: "unknown path", method: "GET", path: "/api/v2/nothing", code: 404, wantText: "was not found"},
	{name: "unknown API version", method: "GET", path: "/api/v9/alerts", code: 404},
	{name: "unknown silence", method: "GET", path: "/api/v2/silence/" + unknownID, code: 404},
	{name: "malformed silence ID", method: "GET", path: "/api/v2/silence/x", code: 422, wantText: "uuid"},
	{name: "expire an unknown silence", method: "DELETE", path: "/api/v2/silence/" + unknownID, code: 404, tocsinOnly: true},
	{name: "update an unknown silence", method: "POST", path: silencesPath, body: silenceBody(unknownID, `{"name":"a","value":"b","isRegex":false}`, "2056-01-01"), code: 404, wantText: "silence not found", tocsinOnly: true},
	{name: "silence without matchers", method: "POST", path: silencesPath, body: silenceBody("", "", "2056-01-01"), code: 422, wantText: "matchers"},
	{name: "silence with a null matcher", method: "POST", path: silencesPath, body: silenceBody("", "null", "2056-01-01"), code: 422, wantText: "matchers", tocsinOnly: true},
	{name: "silence that matches everything", method: "POST", path: silencesPath, body: silenceBody("", `{"name":"a","value":".*","isRegex":true}`, "2056-01-01"), code: 400, wantText: "at least one matcher must not match the empty string"},
	{name: "silence with a bad regex", method: "POST", path: silencesPath, body: silenceBody("", `{"name":"a","value":"(","isRegex":true}`, "2056-01-01"), code: 400, wantText: "invalid"},
	{name: "silence that has ended", method: "POST", path: silencesPath, body: silenceBody("", `{"name":"a","value":"b","isRegex":false}`, "2025-12-31"), code: 400, wantText: "end time can't be in the past"},
	{name: "silence that ends before it starts", method: "POST", path: silencesPath, body: silenceBody("", `{"name":"a","value":"b","isRegex":false}`, "2020-01-01"), code: 400, wantText: "start time must be before end time"},
	{name: "truncated silence", method: "POST", path: silencesPath, body: `{"matchers":[{"name":"a"`, code: 400, wantText: "parsing silence body"},
	{name: "silence with a UTF-8 label name in classic mode", method: "POST", path: silencesPath, body: silenceBody("", `{"name":"a b","value":"b","isRegex":false}`, "2056-01-01"), code: 400, wantText: "invalid"},
	{name: "bad filter", method: "GET", path: alertsPath + "?filter=a", code: 400, wantText: "bad matcher format"},
	{name: "bad receiver", method: "GET", path: alertsPath + "?receiver=(", code: 400, wantText: "failed to parse receiver param"},
	{name: "bad filter of groups", method: "GET", path: alertsPath + "/groups?filter=a", code: 400},
	{name: "bad filter of silences", method: "GET", path: silencesPath + "?filter=a", code: 400},
}

// silenceBody returns the JSON of a silence from 2024-01-01 to the given day.
func silenceBody(id, matchers, end string) string {
	return `{"id":"` + id + `","matchers":[` + matchers + `],"startsAt":"2024-01-01T00:00:00Z","endsAt":"` + end + `T00:00:00Z","createdBy":"x","comment":"y"}`
}

func TestBadRequests(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{}), Flags: []string{testkit.ClassicMode}})
	for _, b := range badRequests {
		t.Run(b.name, func(t *testing.T) {
			if b.tocsinOnly {
				testkit.SkipOracle(t, 0, "rejecting this request properly")
			}
			r := n.Do(b.method, b.path, b.body, b.header)
			if r.Code != b.code || !strings.Contains(strings.ToLower(r.Body), strings.ToLower(b.wantText)) {
				t.Errorf("%s %s: %v, want %d with %q", b.method, b.path, r, b.code, b.wantText)
			}
		})
	}
	// None of the requests stored anything.
	if list, err := n.Alerts(); err != nil || len(list) != 0 {
		t.Errorf("alerts: %v %v, want none", list, err)
	}
	if list, err := n.Silences(); err != nil || len(list) != 0 {
		t.Errorf("silences: %v %v, want none", list, err)
	}
	if !n.Running() {
		t.Error("the server exited")
	}
}

func TestPartialSuccess(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
	r := n.Do("POST", alertsPath, `[{"labels":{"alertname":"good"}},{"labels":{}},{"labels":{"alertname":"bad"},"startsAt":"2026-01-02T00:00:00Z","endsAt":"2026-01-01T00:00:00Z"}]`, nil)
	if r.Code != 400 || !strings.Contains(r.Body, "at least one label pair required") || !strings.Contains(r.Body, "start time must be before end time") {
		t.Errorf("POST of one good and two bad alerts: %v, want 400 naming both problems", r)
	}
	if list, err := n.Alerts(); err != nil || len(list) != 1 || list[0].Labels["alertname"] != "good" {
		t.Errorf("alerts: %v %v, want the good one", list, err)
	}
	for _, body := range []string{"null", "[]"} {
		if r := n.Do("POST", alertsPath, body, nil); r.Code != 200 {
			t.Errorf("POST %s: %v, want 200", body, r)
		}
	}
	if v, ok := n.Metric("alertmanager_alerts_invalid_total"); !ok || v != 2 {
		t.Errorf("alerts_invalid_total is %v (%v), want 2", v, ok)
	}
}

func TestInvalidAlertDoesNotRejectBatch(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "validating each alert separately")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
	r := n.Do("POST", alertsPath, `[{},{"labels":{"a":"b"},"generatorURL":"not a URL"},{"labels":{"alertname":"good"}}]`, nil)
	if list, err := n.Alerts(); r.Code != 422 || err != nil || len(list) != 2 {
		t.Errorf("POST alerts: %v, then GET alerts: %v, %v; want 422 and two stored alerts", r, list, err)
	}
	report := n.Admin.Get("/api/tocsin/v1/doctor").Body
	for _, want := range []string{"0.labels in body is required", "generatorURL is not an absolute URL"} {
		if !strings.Contains(report, want) {
			t.Errorf("doctor does not report %q: %s", want, report)
		}
	}
}

// TestHugeBody is not parallel, because its load would delay other tests.
func TestHugeBody(t *testing.T) {
	testkit.SkipOracle(t, 0, "a limit for bodies")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
	body := `[{"labels":{"alertname":"` + strings.Repeat("x", 60<<20) + `"}}]`
	// The response may arrive before the server has read the whole body, so sending the rest may
	// fail.
	r := n.Do("POST", alertsPath, body, nil)
	if r.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("POST of 60 MB: %v, want 413", r)
	}
	if list, err := n.Alerts(); err != nil || len(list) != 0 {
		t.Errorf("alerts afterwards: %v %v, want none", list, err)
	}
	if r := n.PostAlerts(testkit.A("alertname", "x").API(time.Now())); r.Code != 200 {
		t.Errorf("POST alerts afterwards: %v", r)
	}
	if r := n.Do("POST", silencesPath, `{"comment":"`+strings.Repeat("x", 60<<20)+`"}`, nil); r.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("POST of a silence of 60 MB: %v, want 413", r)
	}
}
