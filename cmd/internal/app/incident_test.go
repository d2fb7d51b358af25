package app_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/alert/alerttest"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/report"
)

const incidentConfig = `
route: {receiver: team, group_by: %s}
receivers:
  - name: team
    webhook_configs: [{url: 'http://10.0.0.100:80/hook', send_resolved: %t}]
`

// The report and `tocsin why` tell each alert's own story, whatever else is in its group.
func TestIncidentIsExplained(t *testing.T) {
	for i, groupBy := range alerttest.Groupings {
		t.Run(groupBy, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkIncident(t, groupBy, i%2 == 0) })
		})
	}
}

func checkIncident(t *testing.T, groupBy string, sendResolved bool) {
	t.Helper()
	in := newIncident(t, groupBy, sendResolved)
	in.playUntil(3 * time.Minute)
	newScenario(in.testCluster).ack(in.nodes[0], "KubePersistentVolumeFillingUp")
	in.silence("KubePodCrashLooping")

	in.playUntil(7 * time.Minute)
	in.wantMatch(in.report(), "Postgres does not accept.* postgres-0 .*\n  `PostgresDown`")

	in.playUntil(25 * time.Minute)
	in.wantMatch(in.report(), "(?s)KubePersistentVolumeFillingUp.*## Cluster")
	in.wantNoMatch(in.why("ProbeFailed"), "still fires")
	in.wantNoMatch(in.why("KubePodCrashLooping"), "Webhook notified")

	// The database is back, but warnings keep its namespace firing.
	in.playUntil(alerttest.Duration)
	in.wantMatch(in.report(), "(?s) 1 acknowledged.*PostgresDown.*## Cluster")
	in.wantNoMatch(in.report(), "`KubeJobFailed`: . notifications")
	in.wantNoMatch(in.why("HostHighLoad"), "was notified of its group")
	in.wantMatch(in.why("KubePodCrashLooping"), "Over. No one was notified.")
	if !sendResolved {
		in.wantNoMatch(in.why("PostgresDown"), `\d resolved`)
	}

	// All alerts time out, and a restart discards what the node has seen of them.
	time.Sleep(10 * time.Minute)
	in.restart()
	in.wantMatch(in.report(), "(?s)PostgresDown.*## Cluster")
	in.wantNoMatch(in.report(), "A volume.*\n  `PostgresDown`")
	in.wantMatch(in.why("PostgresDown"), `Over. Receiver team was notified\.`)
	in.wantNoMatch(in.why("PostgresDown"), "by ann|1 firing in its group")
	if groupBy != "[]" { // there, a critical alert is new in the same notification
		in.wantMatch(in.why("KubeJobFailed"), `Over. Receiver team was notified\.`)
	}
}

// incident plays the alerts of package alerttest to one node.
type incident struct {
	*testCluster
	start time.Time
}

func newIncident(t *testing.T, groupBy string, sendResolved bool) *incident {
	t.Helper()
	tc := newTestClusterWith(t, 1, func(n *testNode) {
		if err := os.WriteFile(n.opts.Settings.ConfigFile, fmt.Appendf(nil, incidentConfig, groupBy, sendResolved), 0o600); err != nil {
			t.Fatal(err)
		}
	})
	start := time.Now().Truncate(time.Minute).Add(time.Minute)
	time.Sleep(time.Until(start))
	return &incident{testCluster: tc, start: start}
}

// playUntil posts the alerts once a minute, so that no post coincides with a tick.
func (in *incident) playUntil(elapsed time.Duration) {
	in.t.Helper()
	for time.Since(in.start) < elapsed {
		body, err := json.Marshal(alerttest.At(in.start, time.Since(in.start)))
		if err != nil {
			in.t.Fatal(err)
		}
		in.call(http.MethodPost, "/api/v2/alerts", string(body))
		time.Sleep(time.Minute)
	}
}

func (in *incident) call(method, path, body string) []byte {
	in.t.Helper()
	w := in.nodes[0].do(method, path, body)
	if w.Code >= http.StatusMultipleChoices {
		in.t.Fatalf("%s %s = %d %s", method, path, w.Code, w.Body)
	}
	return w.Body.Bytes()
}

func (in *incident) get(path string, result any) {
	in.t.Helper()
	if err := json.Unmarshal(in.call(http.MethodGet, "/api/tocsin/v1/"+path, ""), result); err != nil {
		in.t.Fatal(err)
	}
}

func (in *incident) silence(rule string) {
	in.t.Helper()
	const body = `{"matchers":[{"name":"alertname","value":%q,"isRegex":false}],
		"startsAt":"2000-01-01T00:00:00Z","endsAt":"2000-01-01T04:00:00Z","createdBy":"bob","comment":"known"}`
	in.call(http.MethodPost, "/api/v2/silences", fmt.Sprintf(body, rule))
}

func (in *incident) restart() {
	in.t.Helper()
	if err := in.nodes[0].Close(in.t.Context()); err != nil {
		in.t.Fatal(err)
	}
	in.testCluster.start(in.nodes[0])
	<-in.nodes[0].Ready()
	synctest.Wait()
}

// why returns the output of `tocsin why`.
func (in *incident) why(rule string, matchers ...string) string {
	in.t.Helper()
	var answer timeline.Answer
	in.get("why?"+url.Values{"filter": append(matchers, "alertname="+rule)}.Encode(), &answer)
	var text strings.Builder
	if err := answer.Write(&text, time.UTC); err != nil {
		in.t.Fatal(err)
	}
	return text.String()
}

// report returns the output of `tocsin report`.
func (in *incident) report() string {
	in.t.Helper()
	var r apitypes.Report
	in.get("report", &r)
	return report.Markdown(&r, time.Now().UTC())
}

func (in *incident) wantMatch(text, pattern string) {
	in.t.Helper()
	if !regexp.MustCompile(pattern).MatchString(text) {
		in.t.Errorf("%q is missing from\n%s", pattern, text)
	}
}

func (in *incident) wantNoMatch(text, pattern string) {
	in.t.Helper()
	if found := regexp.MustCompile(pattern).FindString(text); found != "" {
		in.t.Errorf("unwanted %q in\n%s", found, text)
	}
}
