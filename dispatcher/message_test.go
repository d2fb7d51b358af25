package dispatcher_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/alerttest"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

const pushConfig = `
route: {receiver: r, group_by: %s, group_wait: 10s, group_interval: %s}
receivers:
- name: r
  webhook_configs:
  - url: http://peer.example
    send_resolved: %t
    payload: '{{ if .RouteLabels.tocsin_title }}{{ toJson .RouteLabels }}{{ end }}'
`

// push holds the parts of a message that a phone shows.
type push struct {
	at          time.Duration
	State       string `json:"tocsin_state"`
	Title       string `json:"tocsin_title"`
	Where       string `json:"tocsin_where"`
	When        string `json:"tocsin_when"`
	Why         string `json:"tocsin_why"`
	Description string `json:"tocsin_description"`
	Runbook     string `json:"tocsin_runbook_url"`
	List        string `json:"tocsin_list"`
	SMS         string `json:"tocsin_sms"`
}

// playIncident returns the pushes of the incident. It also logs them, for a reader with -v.
func playIncident(t *testing.T, groupBy string, groupInterval time.Duration, sendResolved bool) (pushes []push) {
	t.Helper()
	secretFile := filepath.Join(t.TempDir(), "secret")
	withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
		receive := func(service *fakeService, _ http.ResponseWriter, r *http.Request) bool {
			p := push{at: time.Since(tc.t0)}
			if err := json.NewDecoder(r.Body).Decode(&p); err != nil {
				tc.t.Error(err)
			}
			tc.t.Logf("%v %s: %s\n%s · %s\n%s\n%s\nSMS: %s", p.at, p.State, p.Title, p.Where, p.When, p.Why, p.Description, p.SMS)
			service.locked(func() { pushes = append(pushes, p) })
			return true
		}
		service := newFakeService(tc.t, testedIntegration{name: "webhook"}, &misbehavior{http: receive}, secretFile)
		defer service.close()
		version := &model.ConfigVersion{Rev: 1, YAML: fmt.Appendf(nil, pushConfig, groupBy, groupInterval, sendResolved)}
		c, err := config.Load(version, config.Options{Dial: service.dial, ExternalURL: &url.URL{Scheme: "https", Host: "tocsin.example.com"}})
		if err != nil {
			tc.t.Fatal(err)
		}
		if err := tc.nodes[0].ApplySetup(dispatcher.NewSetup(c, nil)); err != nil {
			tc.t.Fatal(err)
		}
		for elapsed := time.Duration(0); elapsed <= alerttest.Duration; elapsed += alerttest.Interval {
			tc.nodes[0].postIncident(elapsed)
			tc.sleepUntil(elapsed + alerttest.Interval)
		}
	})
	return pushes
}

func (n *node) postIncident(elapsed time.Duration) {
	var batch []alert.Alert
	for _, posted := range alerttest.At(n.cluster.t0, elapsed) {
		a := alert.FromLabels(alert.NewLabels(posted.Labels))
		a.Annotations = alert.NewAnnotations(posted.Annotations)
		a.StartsAt = alert.Nanos(posted.StartsAt)
		a.EndsAt = alert.Nanos(posted.EndsAt)
		a.UpdatedAt = alert.Nanos(n.now())
		batch = append(batch, a)
	}
	n.Post(batch)
}

// namesStep reports whether text says what has broken in a step, and where.
func namesStep(text string, step alerttest.Step) bool {
	first := step.Alerts[0]
	hasRule := slices.ContainsFunc(step.Alerts, func(a alerttest.Alert) bool {
		summary, _, _ := strings.Cut(strings.TrimSuffix(a.Annotations["summary"], "."), "$value")
		return strings.Contains(text, summary)
	})
	hasOwnPod := first.Labels["uid"] != "" && strings.Contains(text, first.Labels["pod"])
	return hasRule && (hasOwnPod || strings.Contains(text, step.Where))
}

func TestMessagesLeadWithTheirNews(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	t.Parallel()
	for i, groupBy := range alerttest.Groupings {
		t.Run(groupBy, func(t *testing.T) {
			// With this interval, each step has a message of its own.
			pushes := playIncident(t, groupBy, minute, i%2 == 0)
			for _, step := range alerttest.Steps() {
				first := step.Alerts[0]
				isAbout := func(p push) bool {
					return p.at > step.At && p.at < step.At+minute && namesStep(p.Title+p.Where, step)
				}
				found := slices.IndexFunc(pushes, isAbout)
				if found < 0 {
					t.Errorf("no title says that %s", step.Name)
					continue
				}
				p := pushes[found]
				if p.Runbook != first.Annotations["runbook_url"] || !strings.EqualFold(p.State, first.Labels["severity"]) {
					t.Errorf("%s: the state %q or the runbook %s belongs to another alert", step.Name, p.State, p.Runbook)
				}
				if !strings.Contains(p.SMS, p.Title) {
					t.Errorf("%s: the SMS is %q", step.Name, p.SMS)
				}
			}
			for _, p := range pushes {
				if text := p.Where + p.Why + p.List; strings.Contains(text, "exporter") || strings.Contains(text, "state-metrics") {
					t.Errorf("a message names an exporter: %s", text)
				}
				rows := slices.Sorted(strings.Lines(p.List))
				if len(slices.Compact(rows)) != len(rows) {
					t.Errorf("a list has equal rows:\n%s", p.List)
				}
			}
		})
	}
}

// At the default interval, one message has several new rules. A brief alert is named only as resolved.
func TestPushNamesEachNewRule(t *testing.T) {
	t.Parallel()
	const interval = 5 * minute
	for _, groupBy := range []string{"[namespace]", "[]"} {
		t.Run(groupBy, func(t *testing.T) {
			pushes := playIncident(t, groupBy, interval, true)
			for _, step := range alerttest.Steps() {
				isAbout := func(p push) bool {
					news, _, _ := strings.Cut(p.Title+p.Where+p.Why, "Still firing")
					return p.at > step.At && p.at < step.At+interval && namesStep(news, step)
				}
				if !slices.ContainsFunc(pushes, isAbout) {
					t.Errorf("no push says that %s", step.Name)
				}
			}
		})
	}
}

// Alertmanager has dropped the end of b during its silence, so that end must not take the place of c within max_alerts.
// The end of a is news, and keeps its place.
func TestOldMutedEndStaysSpareAfterAFailure(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
		tc.fire("a", "b")
		tc.silences.put("s", "b", tc.t0.Add(10*sec), tc.t0.Add(5*minute))
		tc.sleepUntil(30 * sec)
		tc.fire("d")
		tc.sleepUntil(90 * sec)
		tc.resolve("b")
		tc.sleepUntil(290 * sec)
		tc.resolve("a")
		tc.fire("c")
		var spare []string
		tc.nodes[0].respond = func(_ context.Context, _ int, m *notify.Message) notify.Result {
			if time.Since(tc.t0) < 8*minute {
				return notify.Result{Err: errRefused, Retryable: true, Status: http.StatusServiceUnavailable}
			}
			for _, a := range m.Alerts {
				if a.Spare {
					spare = append(spare, a.Alert.Name())
				}
			}
			return notify.Result{}
		}
		tc.clearNotifications()
		tc.sleepUntil(12 * minute)
		tc.expectMessages("hook firing c,d resolved a,b")
		if want := []string{"b"}; !slices.Equal(spare, want) {
			tc.t.Errorf("the spare alerts are %v, want %v", spare, want)
		}
	})
}
