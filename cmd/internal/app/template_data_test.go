package app_test

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The payload passes Tocsin's route labels to the receiver as common labels.
const templateDataConfig = `route: {receiver: team, group_by: [alertname], group_wait: 2s, group_interval: 30s}
receivers:
  - name: team
    webhook_configs: &hook
      - url: http://10.0.0.100:80/hook
        payload:
          groupKey: '{{ .RouteLabels.tocsin_state | toJson }}'
          commonLabels: '{{ .RouteLabels | toJson }}'
  - name: leads
    webhook_configs: *hook
`

// Templates get the group's links, its note and its acknowledgement, also after an escalation.
// Turning on Tocsin's templates notifies nobody.
func TestTemplatesGetTheClustersData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const extensions = "receivers: {team: {escalate: [{after: 2m, to: leads}]}}\n"
		write := func(file, text string) {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var extensionsFile string
		tc := newTestClusterWith(t, 1, func(n *testNode) {
			extensionsFile = filepath.Join(filepath.Dir(n.opts.Settings.ConfigFile), "tocsin.yml")
			write(n.opts.Settings.ConfigFile, templateDataConfig)
			write(extensionsFile, extensions)
		})
		n := tc.nodes[0]
		last := func(wantCount int, wantState string) map[string]string {
			t.Helper()
			all := tc.receiver.notifications()
			if len(all) != wantCount || all[len(all)-1].GroupKey != wantState {
				t.Fatalf("got %d notifications, want %d that end with %q: %+v", len(all), wantCount, wantState, all)
			}
			return all[len(all)-1].CommonLabels
		}
		create := func(path, body string) {
			t.Helper()
			if w := n.do("POST", path, body); w.Code != http.StatusCreated {
				t.Fatalf("POST %s = %d %s, want 201", path, w.Code, w.Body)
			}
		}

		const labels = `{"alertname":"Disk","instance":"db1:9100","severity":"critical"}`
		tc.post(labels, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		first := last(1, "Critical")
		create("/api/tocsin/v1/notes", `{"by":"bob","matchers":["alertname=Disk"],"text":"old WAL files"}`)
		time.Sleep(2 * time.Minute)
		escalated := last(2, "Critical, escalated")
		if escalated["tocsin_group"] != first["tocsin_group"] || !strings.HasPrefix(escalated["tocsin_note"], "old WAL files (bob, ") {
			t.Errorf("the escalation has %v, want the note and the group %s", escalated, first["tocsin_group"])
		}
		// The plain list shows the group too, but only the open group fills the pane.
		opened := `data-from="group?id=` + first["tocsin_group"]
		if strings.Contains(n.mustDo(t, "GET", "/", ""), opened) {
			t.Errorf("the plain list contains %q", opened)
		}
		for label, want := range map[string]string{"tocsin_url": opened, "tocsin_ack_url": "Acknowledge 1 ", "tocsin_silence_url": "Silence 1 "} {
			link, err := url.Parse(escalated[label])
			if err != nil {
				t.Fatal(err)
			}
			w := n.do("GET", link.RequestURI(), "")
			if to, err := link.Parse(w.Header().Get("Location")); err == nil && w.Code/100 == 3 {
				w = n.do("GET", to.RequestURI(), "")
			}
			if !strings.Contains(w.Body.String(), want) {
				t.Errorf("%s %s responded %d without %q", label, link, w.Code, want)
			}
		}

		write(extensionsFile, extensions+"messages: tocsin\n")
		n.mustDo(t, "POST", "/-/reload", "")
		time.Sleep(2 * time.Minute)
		last(2, "Critical, escalated")

		create("/api/tocsin/v1/acks", `{"by":"ann","matchers":["alertname=Disk"]}`)
		tc.post(labels, time.Now())
		time.Sleep(time.Minute)
		if got := last(4, "Resolved")["tocsin_ack_by"]; got != "ann" {
			t.Errorf("the resolved notification names %q, want ann", got)
		}
	})
}
