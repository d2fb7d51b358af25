//go:build system

package acceptance_test

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	strict "github.com/go-json-experiment/json"
	"github.com/go-openapi/strfmt"
	"github.com/prometheus/alertmanager/api/v2/models"
	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"gopkg.in/yaml.v3"

	"tocsin/cmd/internal/test/testkit"
)

// startPopulatedNode starts a node with one group of two alerts, one of which is silenced.
func startPopulatedNode(t *testing.T) *testkit.Node {
	t.Helper()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
	n.MustSilence(t, testkit.NewSilence("host", "b", time.Hour))
	for _, host := range []string{"a", "b"} {
		if r := n.PostAlerts(testkit.APIAlert{Labels: map[string]string{"alertname": "x", "host": host}}); r.Code != http.StatusOK {
			t.Fatal(r)
		}
	}
	if !testkit.Eventually(5*time.Second, 20*time.Millisecond, func() bool {
		groups, err := n.Groups()
		return err == nil && len(groups) == 1 && len(groups[0].Alerts) == 2
	}) {
		t.Fatal("the two alerts did not form one group")
	}
	return n
}

// TestKarma makes Karma's requests and parses the responses as Karma does. Karma requires the
// version first, and decodes JSON strictly, with no null for a list or map.
func TestKarma(t *testing.T) {
	t.Parallel()
	n := startPopulatedNode(t)
	if v := karmaVersion(t, n); v < "0.22" {
		t.Errorf("version in alertmanager_build_info = %q, but Karma requires 0.22.0 or newer", v)
	}
	var silences []struct {
		ID, Comment, CreatedBy string
		StartsAt, EndsAt       time.Time
		Matchers               []struct {
			Name, Value string
			IsRegex     bool
			IsEqual     *bool
		}
	}
	karmaGet(t, n, "/api/v2/silences", &silences)
	if len(silences) != 1 || len(silences[0].Matchers) != 1 || silences[0].ID == "" {
		t.Fatalf("silences = %+v, want one with an ID and one matcher", silences)
	}
	var groups []struct {
		Labels   map[string]string
		Receiver struct{ Name string }
		Alerts   []struct {
			StartsAt                  time.Time
			Annotations, Labels       map[string]string
			Fingerprint, GeneratorURL string
			Status                    struct {
				State                   string
				SilencedBy, InhibitedBy []string
			}
		}
	}
	karmaGet(t, n, "/api/v2/alerts/groups", &groups)
	b := groups[0].Alerts[1]
	if groups[0].Receiver.Name != "hook" || b.Annotations == nil || b.Status.State != "suppressed" || len(b.Status.SilencedBy) != 1 || b.Status.SilencedBy[0] != silences[0].ID {
		t.Errorf("groups = %+v, want receiver hook and the second alert silenced", groups)
	}

	// Mimic a browser behind Karma's proxy: the origin differs from the node's, and the start time
	// is rounded down to the minute.
	browser := http.Header{
		"Origin": {"http://karma.example:8080"}, "Referer": {"http://karma.example:8080/"}, "Sec-Fetch-Site": {"same-origin"},
		"Sec-Fetch-Mode": {"cors"}, "Accept": {"*/*"}, "Cookie": {"theme=dark"}, "X-Forwarded-For": {"192.0.2.7"},
	}
	start := time.Now().UTC().Truncate(time.Minute)
	const layout = "2006-01-02T15:04:05.000Z"
	body := fmt.Sprintf(`{"matchers":[{"name":"host","value":"(a|c)","isRegex":true,"isEqual":true}],"startsAt":%q,"endsAt":%q,"createdBy":"me","comment":"ACK! "}`,
		start.Format(layout), start.Add(time.Hour).Format(layout))
	r := n.Do(http.MethodPost, "/api/v2/silences", body, browser)
	var created struct{ SilenceID string }
	if err := json.Unmarshal([]byte(r.Body), &created); err != nil || r.Code != http.StatusOK || !strings.Contains(r.Header.Get("Content-Type"), "application/json") {
		t.Fatalf("POST of a silence: %v %v", r, r.Header)
	}
	if r := n.Do(http.MethodDelete, "/api/v2/silence/"+created.SilenceID, "", browser); r.Code != http.StatusOK {
		t.Errorf("DELETE of a silence: %v", r)
	}
}

// karmaVersion returns the version in alertmanager_build_info. Like Karma, it requests gzip.
func karmaVersion(t *testing.T, n *testkit.Node) string {
	t.Helper()
	r := n.Do(http.MethodGet, "/metrics", "", http.Header{"Accept-Encoding": {"gzip"}})
	var text io.Reader = strings.NewReader(r.Body)
	if r.Header.Get("Content-Encoding") == "gzip" {
		unzipped, err := gzip.NewReader(text)
		if err != nil {
			t.Fatal(err)
		}
		text = unzipped
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(text)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range families["alertmanager_build_info"].GetMetric() {
		for _, l := range m.GetLabel() {
			if l.GetName() == "version" {
				return l.GetValue()
			}
		}
	}
	return ""
}

func karmaGet(t *testing.T, n *testkit.Node, path string, into any) {
	t.Helper()
	r := n.Get(path)
	if r.Code != http.StatusOK || strings.Contains(r.Body, "null") {
		t.Fatalf("GET %s: %v", path, r)
	}
	if err := strict.Unmarshal([]byte(r.Body), into, strict.MatchCaseInsensitiveNames(true)); err != nil {
		t.Fatalf("GET %s: %v in %v", path, err, r)
	}
}

// TestGrafana makes the requests of Grafana's Alertmanager data source (with the implementation set
// to Prometheus) and decodes the responses into the types that Grafana uses.
func TestGrafana(t *testing.T) {
	t.Parallel()
	n := startPopulatedNode(t)
	// "Save & test" probes for Mimir first, and fails if these paths exist.
	for _, path := range []string{"/api/v1/status/buildinfo", "/alertmanager/api/v2/status"} {
		if r := n.Get(path); r.Code != http.StatusNotFound {
			t.Errorf("GET %s: %v, want 404", path, r)
		}
	}
	var status models.AlertmanagerStatus
	grafanaRequest(t, n, http.MethodGet, "/api/v2/status", "", &status)
	var c amconfig.Config // Grafana parses the configuration in the status
	if err := yaml.Unmarshal([]byte(*status.Config.Original), &c); err != nil || len(c.Receivers) != 1 {
		t.Errorf("cannot parse the configuration in the status: %v\n%s", err, *status.Config.Original)
	}

	var groups models.AlertGroups
	for query, want := range map[string]int{
		"": 2, "?filter=host%3D%22a%22&receiver=hook&active&silenced&inhibited": 1, "?silenced=false": 1, "?active=false": 1,
	} {
		grafanaRequest(t, n, http.MethodGet, "/api/v2/alerts/groups"+query, "", &groups)
		if len(groups) != 1 || len(groups[0].Alerts) != want {
			t.Errorf("groups%s: %+v, want one group with %d alerts", query, groups, want)
		}
	}
	var alerts models.GettableAlerts
	grafanaRequest(t, n, http.MethodGet, "/api/v2/alerts?filter=alertname%3D~%22x%7Cy%22&silenced=false&unprocessed=true", "", &alerts)
	if len(alerts) != 1 {
		t.Errorf("alerts = %+v, want one", alerts)
	}

	now := time.Now().UTC()
	yes, no, name, value, author := true, false, "host", "a", "me"
	starts, ends := strfmt.DateTime(now), strfmt.DateTime(now.Add(time.Hour))
	posted, err := json.Marshal(models.PostableSilence{Silence: models.Silence{
		Matchers: models.Matchers{{Name: &name, Value: &value, IsEqual: &yes, IsRegex: &no}}, StartsAt: &starts, EndsAt: &ends, CreatedBy: &author, Comment: &author,
	}})
	if err != nil {
		t.Fatal(err)
	}
	var created struct{ SilenceID string }
	grafanaRequest(t, n, http.MethodPost, "/api/v2/silences", string(posted), &created)
	var createdSilence models.GettableSilence
	grafanaRequest(t, n, http.MethodGet, "/api/v2/silence/"+created.SilenceID, "", &createdSilence)
	if r := n.Do(http.MethodDelete, "/api/v2/silence/"+created.SilenceID, "", nil); r.Code != http.StatusOK {
		t.Errorf("DELETE of a silence: %v", r)
	}
	var silences models.GettableSilences
	grafanaRequest(t, n, http.MethodGet, "/api/v2/silences", "", &silences)
	if len(silences) != 2 || *createdSilence.ID != created.SilenceID {
		t.Errorf("silences = %+v and the new silence = %+v, want two silences and the returned ID", silences, createdSilence)
	}
}

// grafanaRequest mimics the data source's proxy, which requires a JSON content type.
func grafanaRequest(t *testing.T, n *testkit.Node, method, path, body string, into any) {
	t.Helper()
	r := n.Do(method, path, body, http.Header{"User-Agent": {"Grafana/12.1.0"}, "X-Grafana-Referer": {""}, "X-Forwarded-For": {"192.0.2.7"}})
	if r.Code != http.StatusOK || !strings.Contains(r.Header.Get("Content-Type"), "json") {
		t.Fatalf("%s %s: %v %v", method, path, r, r.Header)
	}
	if err := json.Unmarshal([]byte(r.Body), into); err != nil {
		t.Fatalf("%s %s: %v in %v", method, path, err, r)
	}
}
