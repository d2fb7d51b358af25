package app_test

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/report"
)

const accountConfig = `
route:
  receiver: team
  group_by: [alertname]
  group_wait: 10s
  group_interval: 1m
  repeat_interval: 5m
  routes: [{matchers: [team=db], receiver: db}]
receivers:
  - {name: team, webhook_configs: [{url: 'http://10.0.0.100:80/hook'}]}
  - {name: db, webhook_configs: [{url: 'http://10.0.0.100:80/hook'}]}
  - {name: leads, webhook_configs: [{url: 'http://10.0.0.100:80/hook'}]}
`

// account drives nodes, and reads what their History, report and `tocsin why` say.
type account struct {
	*incident
	starts map[string]time.Time
}

func withAccount(t *testing.T, nodes int, config string, story func(*account)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, nodes, func(n *testNode) {
			withAccessBlock(t)(n)
			if err := os.WriteFile(n.opts.Settings.ConfigFile, []byte(config), 0o600); err != nil {
				t.Fatal(err)
			}
		})
		a := &account{&incident{testCluster: tc}, make(map[string]time.Time)}
		time.Sleep(time.Minute)
		a.send("config", map[string]string{"tocsin": `teams: {db: {matchers: [team=db]}}
access: {anonymous: operator, tokens: [{name: ci, role: operator, team: db, secret_file: ci.token}]}
receivers: {team: {escalate: [{to: leads, after: 8m}]}}`})
		story(a)
	})
}

func (a *account) send(path string, body any) {
	a.t.Helper()
	text, _ := json.Marshal(body)
	a.call(http.MethodPost, "/api/tocsin/v1/"+path, string(text))
}

// postUntil posts a critical alert that is given as "Name label=value".
func (a *account) postUntil(spec string, end time.Time) {
	a.t.Helper()
	labels := map[string]string{"severity": "critical"}
	for _, pair := range strings.Fields("alertname=" + spec) {
		name, value, _ := strings.Cut(pair, "=")
		labels[name] = value
	}
	body, _ := json.Marshal([]any{map[string]any{"labels": labels, "startsAt": a.starts[spec], "endsAt": end}})
	a.call(http.MethodPost, "/api/v2/alerts", string(body))
}

// fire, resolve and acknowledge act, and then let time pass.
func (a *account) fire(spec string, wait time.Duration) {
	a.starts[spec] = time.Now()
	a.postUntil(spec, time.Now().Add(time.Hour))
	time.Sleep(wait)
}

func (a *account) resolve(spec string, wait time.Duration) {
	a.postUntil(spec, time.Now())
	time.Sleep(wait)
}

func (a *account) acknowledge(matcher string, wait time.Duration) {
	a.send("acks", map[string]any{"matchers": []string{matcher}, "by": "Ann"})
	time.Sleep(wait)
}

func (a *account) page(query string) string {
	a.t.Helper()
	return html.UnescapeString(string(a.call(http.MethodGet, "/history?hours=1&"+query, "")))
}

func (a *account) rows(query string) (r apitypes.Report) {
	a.t.Helper()
	a.get("report?list=true&"+query, &r)
	return r
}

// wantBars checks the bars of the History from left to right, each as its class and its length in minutes.
func (a *account) wantBars(query string, want ...string) {
	a.t.Helper()
	var got []string
	for _, m := range slices.Backward(regexp.MustCompile(`<rect class="(need|took|mute)" x="[\d.]+%" width="([\d.]+)%"`).FindAllStringSubmatch(a.page(query), -1)) {
		var percent float64
		fmt.Sscan(m[2], &percent)
		got = append(got, fmt.Sprintf("%s %.0f", m[1], percent*60/100))
	}
	if !slices.Equal(got, want) {
		a.t.Errorf("bars of %q = %q, want %q", query, got, want)
	}
}

func TestAlertThatJoinsAnAcknowledgedGroup(t *testing.T) {
	withAccount(t, 1, accountConfig, func(a *account) {
		a.fire("Job name=j1", time.Minute)
		a.acknowledge("name=j1", 3*time.Minute+20*time.Second)
		a.fire("Job name=j2", 2*time.Minute)
		a.resolve("Job name=j1", 10*time.Minute)
		a.resolve("Job name=j2", 2*time.Minute)
		check := func(bars ...string) {
			t.Helper()
			a.wantBars("", bars...)
			a.wantMatch(a.report(), "(?s)None was acknowledged.*Only partly acknowledged.*escalated to leads")
			a.wantNoMatch(a.page("")+a.report(), "Ann acknowledged after")
			a.wantNoMatch(a.why("Job"), "is on it")
		}
		check("need 1", "took 3", "need 12")
		a.restart() // of j2, only the notifications are known now
		check("need 1", "took 4", "need 11")
	})
}

func TestAcknowledgedGroupStaysAcknowledged(t *testing.T) {
	withAccount(t, 1, accountConfig, func(a *account) {
		a.fire("Job name=j1", 0)
		a.fire("Job name=j2", time.Minute)
		a.acknowledge("alertname=Job", 2*time.Minute)
		a.resolve("Job name=j1", 10*time.Minute)
		a.resolve("Job name=j2", 2*time.Minute)
		for range 2 {
			a.wantBars("", "need 1", "took 12")
			a.wantMatch(a.report(), "(?s)1 acknowledged.*Ann acknowledged after 50 s")
			a.restart()
		}
	})
}

func TestAlertThatJoinsBriefly(t *testing.T) {
	withAccount(t, 1, accountConfig, func(a *account) {
		a.fire("Job name=j1", time.Minute)
		a.acknowledge("name=j1", 2*time.Minute)
		a.fire("Job name=j2", 2*time.Minute)
		a.resolve("Job name=j2", 4*time.Minute)
		a.resolve("Job name=j1", 2*time.Minute)
		a.wantBars("", "need 1", "took 2", "need 2", "took 4")
		a.wantMatch(a.report(), "(?s)1 acknowledged.*Ann acknowledged after 50 s. Not all of its alerts")
	})
}

func TestGroupIsAcknowledgedAgainOnceTheJoinedAlertHasEnded(t *testing.T) {
	for _, length := range []time.Duration{2 * time.Minute, 12 * time.Minute} { // the second escalates
		withAccount(t, 1, accountConfig, func(a *account) {
			a.fire("Job name=j1", time.Minute)
			a.acknowledge("name=j1", 2*time.Minute)
			a.fire("Job name=j2", length)
			a.resolve("Job name=j2", 2*time.Minute)
			a.wantMatch(a.page(""), "(?s)Still firing.*Ann (acknowledged|is on it)")
			a.wantNoMatch(a.page("")+a.report(), "(?i)partly|not all of its alerts")
		})
	}
}

func TestAcknowledgedAlertReturnsWithItsOldStart(t *testing.T) {
	withAccount(t, 1, accountConfig, func(a *account) {
		a.fire("Job", time.Minute)
		a.acknowledge("alertname=Job", 2*time.Minute)
		a.resolve("Job", 5*time.Minute)
		a.postUntil("Job", time.Now().Add(time.Hour))
		time.Sleep(10 * time.Minute)
		a.wantBars("", "need 1", "took 2", "need 10")
		a.wantMatch(a.report(), "No longer acknowledged.*escalated to leads")
		a.wantMatch(a.why("Job"), "ended when the alert resolved")
		a.resolve("Job", 2*time.Minute)
		a.wantBars("", "need 1", "took 2", "need 10")
		a.restart()
		a.wantMatch(a.report(), "(?s)None was acknowledged.*Only partly acknowledged")
	})
}

func TestCorrectedURLIsARecovery(t *testing.T) {
	withAccount(t, 1, strings.Replace(accountConfig, "10.0.0.100", "10.0.0.101", 1), func(a *account) {
		a.fire("Job", 2*time.Minute)
		a.wantMatch(a.report(), "no recovery on record")
		a.send("config", map[string]string{"yaml": accountConfig})
		time.Sleep(2 * time.Minute)
		for _, text := range []string{a.report(), a.page("")} {
			a.wantMatch(text, "Webhook failed.* and later succeeded")
			a.wantNoMatch(text, "no recovery on record")
		}
	})
}

func TestFiringsBetweenNotifications(t *testing.T) {
	withAccount(t, 1, strings.Replace(accountConfig, "group_interval: 1m", "group_interval: 5m", 1), func(a *account) {
		a.fire("Flap", time.Minute)
		a.resolve("Flap", 2*time.Minute)
		a.fire("Flap", 4*time.Minute)
		a.resolve("Flap", 0)
		a.fire("Brief", 5*time.Second)
		a.resolve("Brief", 10*time.Minute)
		a.wantBars("q=Flap", "need 1", "need 4")
		a.wantMatch(a.report(), "(?i)fired 2 times")
		a.wantMatch(a.why("Flap"), "2nd time")
		a.wantMatch(a.page("group="+a.rows("").IncidentList[0].Group), "(?s)Resolved.*Fired again.*Resolved")
		a.wantBars("q=Brief", "need 0")
		a.wantMatch(a.why("Brief"), "it lasted 5 s, and group_wait")
	})
}

func TestNotesAreInTheHistory(t *testing.T) {
	withAccount(t, 1, accountConfig, func(a *account) {
		note := func(text string) {
			a.send("notes", map[string]any{"matchers": []string{"alertname=Job"}, "by": "Ann", "text": text})
			time.Sleep(time.Second)
		}
		a.fire("Job", time.Minute)
		note("Restarted the pooler")
		a.resolve("Job", 2*time.Minute)
		note("It was the certificate")
		time.Sleep(time.Minute)
		a.fire("Job", time.Minute)
		a.resolve("Job", 2*time.Minute)
		a.restart()
		const both = "(?s)Restarted the pooler.*It was the certificate"
		id := a.rows("").IncidentList[0].Group
		a.wantMatch(a.page("group="+id), `(?s)href="group\?id=`+id+`&.*Began to fire.*Began to fire.*Note by Ann.*pooler.*Resolved.*certificate`)
		a.wantMatch(string(a.call(http.MethodGet, "/group?id="+id, "")), both)
		a.wantMatch(a.page("format=text"), both)
		a.wantMatch(a.why("Job"), both)
		a.wantBars("q=POOLER", "need 1")
		a.wantBars("q=nothing")
	})
}

func TestReportOfATeam(t *testing.T) {
	withAccount(t, 3, accountConfig, func(a *account) {
		// These labels leave no room for the team in a record, so only the route tells it.
		crowd := " instance=" + strings.Repeat("i", 60) + " a=" + strings.Repeat("a", 3)
		for i := range 30 {
			crowd += fmt.Sprintf(" b%d=x", i)
		}
		for i := range 45 {
			a.fire(fmt.Sprintf("Db%d team=db%s", i, crowd), 0)
		}
		a.fire("Web team=web", 0)
		a.fire("Crowded team=web"+crowd, 9*time.Minute)
		a.acknowledge("alertname=Db7", time.Second)
		for spec := range a.starts {
			a.resolve(spec, 0)
		}
		for _, team := range []string{"db", "web"} {
			a.call(http.MethodPost, "/api/v2/silences", fmt.Sprintf(`{"matchers":[{"name":"team","value":%q,"isRegex":false}],
				"startsAt":"2000-01-01T03:00:00Z","endsAt":"2000-01-01T04:00:00Z","createdBy":"bob","comment":%[1]q}`, team))
		}
		time.Sleep(2 * time.Minute)
		a.partition(a.nodes[0], a.nodes)
		time.Sleep(time.Minute)
		a.fire("Late team=db", 2*time.Minute)

		for query, undecided := range map[string]int{"filter=team%3Ddb": 1, "receiver=db": 0} {
			var r apitypes.Report
			w := a.nodes[0].doRemote(http.MethodGet, "/api/tocsin/v1/report?list=true&"+query, "", "Authorization", "Bearer "+blockSecret)
			if err := json.Unmarshal(w.Body.Bytes(), &r); err != nil || len(r.IncidentList) != 46 || r.Incidents.Total != 46 || r.Undecided != undecided {
				t.Fatalf("%s: %d rows, %d incidents and %d undecided (%d, %v); want 46, 46 and %d", query, len(r.IncidentList), r.Incidents.Total, r.Undecided, w.Code, err, undecided)
			}
			for _, row := range r.IncidentList {
				name := row.Labels["alertname"]
				isWhole := row.Labels["team"] == "db" && slices.Equal(row.Receivers, []string{"db"}) && row.NotifiedAt.After(row.StartedAt.Time)
				if !isWhole || row.EndedAt.IsZero() != (name == "Late") || (row.AckedBy == "Ann" && !row.AckedAt.IsZero()) != (name == "Db7") {
					t.Errorf("%s: wrong row %+v", query, row)
				}
			}
			text := report.Markdown(&r, time.Now())
			a.wantMatch(text, "(?s)Only for.*no quorum.*“db”")
			a.wantNoMatch(text, "“web”|Web|Crowded")
		}
		if rows := a.rows("receiver=leads").IncidentList; len(rows) != 2 || !rows[0].Escalated {
			t.Errorf("the incidents of leads are %+v, want the two that escalated", rows)
		}
		a.wantMatch(a.page("receiver=leads"), "2 groups of receiver leads")
		if w := a.nodes[0].do(http.MethodGet, "/api/tocsin/v1/report?filter=a%3D~%28", ""); w.Code != http.StatusBadRequest {
			t.Errorf("an invalid filter = %d, want 400", w.Code)
		}
	})
}
