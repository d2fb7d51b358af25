package admin_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/plan"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

const (
	treeOne = "route:\n  receiver: all\n  routes:\n    - matchers: [team=db]\n      receiver: db\n      group_by: [alertname]\n      continue: true\n    - matchers: [severity=page]\n      receiver: pager\nreceivers: [{name: all}, {name: db}, {name: pager}]\n"
	treeTwo = "route:\n  receiver: pager\nreceivers: [{name: pager}]\n"
)

// plainVersion returns a version without templates.
func plainVersion(rev uint64, yaml string) *model.ConfigVersion {
	v := version(rev, yaml)
	v.Templates, v.SHA256 = nil, [32]byte{}
	return v
}

func TestApplyUnchangedConfig(t *testing.T) {
	n := newNode(t)
	n.fake.versions = []*model.ConfigVersion{plainVersion(1, treeOne), plainVersion(2, treeTwo)}
	w := n.do("POST", "/config", `{"from_rev":2,"base_rev":2}`)
	if w.Code != 200 || !strings.Contains(w.Body.String(), `"unchanged":true`) || !strings.Contains(w.Body.String(), `"rev":2`) || n.fake.applied != nil {
		t.Errorf("applying the active version: got %d %s, applied %v; want 200, unchanged, and nothing applied", w.Code, w.Body, n.fake.applied)
	}
	if w := n.do("POST", "/config", `{"from_rev":1}`); w.Code != 200 || n.fake.applied == nil || strings.Contains(w.Body.String(), "unchanged") {
		t.Errorf("applying an older version: got %d %s, want 200 and a new version (applied: %t)", w.Code, w.Body, n.fake.applied != nil)
	}
}

// A conflict lists the newer versions, whether it is detected before or during the proposal.
func TestApplyConflict(t *testing.T) {
	n := newNode(t)
	n.fake.versions = []*model.ConfigVersion{version(1, "a: 1\n"), version(2, "b: 1\n"), version(3, "c: 1\n")}
	body := `{"error":"version 3 is active, not 1; version 3 is by anna at 2026-11-21T02:03:04.567Z (because); version 2 is by anna at 2026-11-21T02:03:04.567Z (because)",` +
		`"hint":"review the changes with ` + "`tocsin config diff 1 3`" + `, then base the change on version 3","since":[{"rev":3,`
	for range 2 {
		w := n.do("POST", "/config", `{"yaml":"x","base_rev":1}`)
		if w.Code != http.StatusConflict || !strings.HasPrefix(w.Body.String(), body) || n.fake.applied != nil {
			t.Errorf("outdated base_rev: got %d %s, want 409 with the newer versions (applied: %t)", w.Code, w.Body, n.fake.applied != nil)
		}
	}
	n.fake.err = model.ErrConflict
	w := n.do("POST", "/config", `{"yaml":"x","base_rev":3}`)
	if w.Code != http.StatusConflict || n.fake.applied == nil {
		t.Errorf("conflict during the proposal: got %d %s, want 409", w.Code, w.Body)
	}
}

func TestDiff(t *testing.T) {
	n := newNode(t)
	if w := n.do("GET", "/config/diff", ""); w.Code != http.StatusNotFound {
		t.Errorf("without a configuration: got %d %s, want 404", w.Code, w.Body)
	}
	n.fake.versions = []*model.ConfigVersion{plainVersion(1, treeTwo), plainVersion(2, "# x\n"+treeTwo), plainVersion(3, treeOne)}
	n.expect(t, "GET", "/config/diff?from=1&to=2", "", 200, `{"from":1,"to":2,"diff":"","silent":true}`)
	for _, target := range []string{"/config/diff", "/config/diff?to=3", "/config/diff?from=2", "/config/diff?from=2&to=3"} {
		w := n.do("GET", target, "")
		if !strings.HasPrefix(w.Body.String(), `{"from":2,"to":3,"diff":"--- version 2/alertmanager.yml\n+++ version 3/alertmanager.yml\n`) {
			t.Errorf("GET %s = %d %s, want the diff from version 2 to 3", target, w.Code, w.Body)
		}
	}
	if w := n.do("GET", "/config/diff?to=1", ""); !strings.HasPrefix(w.Body.String(), `{"from":0,"to":1,"diff":"--- /dev/null`) {
		t.Errorf("diff of the oldest version = %d %s, want a diff from /dev/null", w.Code, w.Body)
	}
	for target, status := range map[string]int{"/config/diff?from=x": 400, "/config/diff?to=9": 404} {
		if w := n.do("GET", target, ""); w.Code != status {
			t.Errorf("GET %s = %d %s, want %d", target, w.Code, w.Body, status)
		}
	}
}

func TestRoutes(t *testing.T) {
	n := newNode(t)
	n.fake.versions = []*model.ConfigVersion{plainVersion(1, treeTwo), plainVersion(2, treeOne)}
	times := `"group_wait":"30s","group_interval":"5m0s","repeat_interval":"4h0m0s"`
	n.expect(t, "GET", "/config/routes?rev=1", "", 200, `{"rev":1,"route":{"id":"{}","receiver":"pager",`+times+`}}`)
	n.expect(t, "GET", "/config/routes", "", 200, `{"rev":2,"route":{"id":"{}","receiver":"all",`+times+`,"routes":[`+
		`{"id":"{}/{team=\"db\"}/0","receiver":"db","matchers":["team=\"db\""],"continue":true,"group_by":["alertname"],`+times+`},`+
		`{"id":"{}/{severity=\"page\"}/1","receiver":"pager","matchers":["severity=\"page\""],`+times+`}]}}`)
	n.expect(t, "GET", "/config/routes/test?label=team%3Ddb&label=severity%3Dpage&label=alertname%3DX", "", 200,
		`{"rev":2,"receivers":["db","pager"],"routes":[`+
			`{"id":"{}/{team=\"db\"}/0","receiver":"db","group_key":"{}/{team=\"db\"}:{alertname=\"X\"}","group_wait":"30s","repeat_interval":"4h0m0s","repeat_period":"4h5m0s"},`+
			`{"id":"{}/{severity=\"page\"}/1","receiver":"pager","group_key":"{}/{severity=\"page\"}:{}","group_wait":"30s","repeat_interval":"4h0m0s","repeat_period":"4h5m0s"}]}`)
	for _, bad := range []string{"label=x", "label=a%3Db&label=a%3Dc", "label=%3Dx", "rev=x", "at=noon", strings.Repeat("label=a%3Db&", 200)} {
		if w := n.do("GET", "/config/routes/test?"+bad, ""); w.Code != 400 {
			t.Errorf("query %.40s: got %d %s, want 400", bad, w.Code, w.Body)
		}
	}
}

func TestRoutesAtATime(t *testing.T) {
	n := newNode(t)
	n.fake.versions = []*model.ConfigVersion{plainVersion(1, `
route: {receiver: a, routes: [{receiver: a, active_time_intervals: [day]}]}
receivers: [{name: a}]
time_intervals: [{name: day, time_intervals: [{times: [{start_time: "09:00", end_time: "17:00"}], location: Europe/Berlin}]}]
`)}
	for at, muted := range map[string]bool{"": false, "2027-01-08T08:30:00Z": false, "2027-01-08T08:30:00%2B01:00": true} {
		body := n.do("GET", "/config/routes/test?at="+at, "").Body.String()
		if strings.Contains(body, `"receivers":["a"]`) == muted || strings.Contains(body, `"muted":"active_time_interval"`) != muted {
			t.Errorf("at %q: got %s, want muted = %t", at, body, muted)
		}
	}
}

func TestPlan(t *testing.T) {
	n := newNode(t)
	n.fake.versions = []*model.ConfigVersion{plainVersion(1, treeTwo)}
	n.role = access.Operator
	key := model.DeliveryKey{Receiver: "r", Integration: "i/hash", Group: "g"}
	labels := alert.NewLabels(map[string]string{"a": "b"})
	n.fake.plan = plan.Plan{
		Alerts: 7, Added: []string{"new"},
		Past:           &plan.Past{Alerts: 5, Moves: []plan.Move{{Alerts: 1, Example: labels}}},
		Moves:          []plan.Move{{Alerts: 2, Example: labels, To: []plan.Place{{Receiver: "r", Group: "g", Muted: "inhibition"}}}},
		Notifications:  []plan.Notification{{Key: key, PublicName: "i", Reason: model.ReasonFirst, Firing: 3, Example: labels}},
		MissedResolved: []plan.MissedResolved{{Key: key, PublicName: "i", Alerts: 4, Example: labels}},
	}
	w := n.do("POST", "/config/plan", `{"from_rev":1}`)
	for _, want := range []string{
		`{"base_rev":1,"hash":"` + n.fake.versions[0].Texts().Hash() + `","changes":false,"diff":"","receivers":{"added":["new"]},"alerts":7,`,
		`"moves":[{"alerts":2,"example":{"a":"b"},"from":[],"to":[{"receiver":"r","group":"g","muted":"inhibition"}]}]`,
		`"past":{"alerts":5,"since":"0001-01-01T00:00:00Z","moves":[{"alerts":1,"example":{"a":"b"},"from":[],"to":[]}]}`,
		`"notifications":[{"receiver":"r","integration":"i","group":"g","reason":"first notification","firing":3,"example":{"a":"b"}}]`,
		`"missed_resolved":[{"receiver":"r","integration":"i","group":"g","alerts":4,"example":{"a":"b"}}]`,
	} {
		if w.Code != 200 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("got %d %s, want 200 containing %s", w.Code, w.Body, want)
		}
	}
	n.fake.objections = []config.InvalidError{{Node: "b", Problems: config.Problems{{File: "f", Message: "m"}}}}
	w = n.do("POST", "/config/plan", `{"yaml":"route: {}"}`)
	if !strings.Contains(w.Body.String(), `"changes":true,"diff":"--- version 1/`) || !strings.Contains(w.Body.String(), `"objections":[{"node":"b","problems":[{"file":"f","message":"m"}]}]`) {
		t.Errorf("got %d %s, want a diff and the objection of node b", w.Code, w.Body)
	}
	n.fake.planned, n.fake.problems = nil, config.Problems{{File: "f", Message: "m"}}
	n.expect(t, "POST", "/config/plan", `{"yaml":"{"}`, 200,
		`{"base_rev":1,"changes":false,"diff":"","problems":[{"file":"f","message":"m"}],"receivers":{},"alerts":0,"moves":[],"notifications":[],"missed_resolved":[]}`)
	if n.fake.planned != nil || n.fake.applied != nil {
		t.Error("an invalid configuration was planned or applied")
	}
}

func TestEveryFileOfAVersionIsMasked(t *testing.T) {
	const proxy = "http_config: {proxy_url: 'http://me:Hunter2@proxy'}"
	v := plainVersion(1, treeTwo)
	v.Tocsin = []byte("teams: {db: {matchers: [team=db]}}\nreceivers: {pager: {forward: {to: ['http://b'], " + proxy + "}}}\n")
	v.Teams = []model.ConfigFile{{Name: "db", Text: []byte("route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'http://h', " + proxy + "}]}]\n")}}
	v.Templates = []model.ConfigFile{{Name: "t", Text: []byte("https://me:Hunter2@grafana/")}}
	n := newNode(t)
	n.fake.versions, n.role = []*model.ConfigVersion{v}, access.Admin
	for _, target := range []string{"/config", "/config/diff"} {
		body := n.do("GET", target, "").Body.String()
		if strings.Contains(body, "Hunter2") || strings.Count(body, ":xxxxx@") != 3 {
			t.Errorf("%s does not show three masked passwords: %s", target, body)
		}
	}
}

func TestOnlyAdminsSeeTemplates(t *testing.T) {
	const text = `{{ define "key" }}Hunter2{{ end }}`
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
	n := newNode(t)
	for i, text := range []string{text, "", text} {
		v := plainVersion(uint64(i+1), treeOne)
		v.Templates = []model.ConfigFile{{Name: "keys.tmpl", Text: []byte(text)}}
		n.fake.versions = append(n.fake.versions, v)
	}
	for _, n.role = range []access.Role{access.None, access.Viewer, access.Operator, access.Admin} {
		for _, r := range []struct{ method, target, body string }{
			{"GET", "/config", ""},
			{"GET", "/config/1", ""},
			{"GET", "/config/diff", ""},
			{"GET", "/config/diff?to=1", ""},
			{"GET", "/config/diff?from=1&to=2", ""},
			{"POST", "/config/plan", `{"yaml":"route: {receiver: all}"}`},
		} {
			body, isAdmin := n.do(r.method, r.target, r.body).Body.String(), n.role == access.Admin
			if strings.Contains(body, "Hunter2") != isAdmin || strings.Contains(body, sum) == isAdmin || !strings.Contains(body, "keys.tmpl") {
				t.Errorf("%s as %v: want the name, and the text for an admin or else the checksum: %s", r.target, n.role, body)
			}
		}
	}
}

func TestApplyNamesWhatItOverwrites(t *testing.T) {
	const main = "route: {receiver: a}\nreceivers: [{name: a}]\n"
	team := func(key string) []model.ConfigFile {
		return []model.ConfigFile{{Name: "db", Text: []byte("route: {receiver: p}\nreceivers: [{name: p, pagerduty_configs: [{routing_key: " + key + "}]}, {name: q}]\n")}}
	}
	first, second := plainVersion(1, main), plainVersion(2, main)
	first.Teams, second.Teams, second.Author = team("old-secret-key"), team("new-secret-key"), "token:db"
	proposal, _ := json.Marshal(apitypes.ConfigProposal{
		YAML: strings.Replace(main, "a}", "a, group_wait: 1s}", 1), Teams: []apitypes.File{{Name: "db", Text: string(first.Teams[0].Text)}},
	})
	for want, versions := range map[string][]*model.ConfigVersion{
		"alertmanager.yml [route] 1 anna; teams/db.yml [receivers[p]] 2 token:db; ": {first, second},
		"alertmanager.yml [route]; teams/db.yml [receivers[p]]; ":                   {second},
	} {
		n := newNode(t)
		n.fake.versions = versions
		w := n.do("POST", "/config", string(proposal))
		var applied apitypes.ConfigVersion
		json.Unmarshal(w.Body.Bytes(), &applied)
		got := ""
		for _, f := range applied.Changed {
			got += fmt.Sprint(f.File, " ", f.Parts)
			if v := f.Overwrites; v != nil {
				got += fmt.Sprint(" ", v.Rev, " ", v.Author)
			}
			got += "; "
		}
		if got != want || strings.Contains(w.Body.String(), "secret-key") {
			t.Errorf("got %q in %s, want %q and no secret", got, w.Body, want)
		}
	}
}
