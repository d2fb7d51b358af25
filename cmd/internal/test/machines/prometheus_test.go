//go:build system

package machines_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// Page and Traffic fire while their gauges are 1, and Silenced whatever the value of page. All survive a missed scrape.
const prometheusRules = `groups:
- name: steps
  rules:
  - {alert: Page, expr: "last_over_time(page[1h]) == 1"}
  - {alert: Silenced, expr: "last_over_time(page[1h])"}
  - {alert: Traffic, expr: "last_over_time(traffic[1h]) == 1"}
`

// prometheus is a real Prometheus that sends its alerts to the machines.
type prometheus struct {
	t       *testing.T
	dir     string
	process *testkit.Process
	api     *testkit.Client
	config  string   // ends within the entry under alertmanagers
	gauges  sync.Map // the value of page, by step
	traffic sync.Map // the value of traffic, by step
}

func startPrometheus(t *testing.T, listen string, machines []*machine) *prometheus {
	t.Helper()
	p := &prometheus{t: t, dir: t.TempDir(), api: testkit.NewClient("http://" + listen)}
	exporter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for step, value := range p.gauges.Range {
			fmt.Fprintf(w, "page{step=%q} %d\n", step, value)
		}
		for step, value := range p.traffic.Range {
			fmt.Fprintf(w, "traffic{step=%q} %d\n", step, value)
		}
	}))
	t.Cleanup(exporter.Close)
	var targets []string
	for _, m := range machines {
		targets = append(targets, m.ip+":9093")
	}
	p.config = fmt.Sprintf(`global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [rules.yml]
scrape_configs: [{job_name: test, static_configs: [{targets: [%q]}]}]
alerting:
  alertmanagers:
  - static_configs: [{targets: ["%s"]}]
`, exporter.Listener.Addr(), strings.Join(targets, `", "`))
	p.write("prometheus.yml", p.config)
	p.write("rules.yml", prometheusRules)
	// An alert is valid for four times the repost delay.
	p.process = testkit.Start(t, testkit.Spec{Name: "prometheus", Dir: p.dir, Argv: []string{
		testkit.NeedTool(t, "prometheus"), "--config.file=prometheus.yml", "--storage.tsdb.path=data",
		"--rules.alert.resend-delay=5s", "--web.enable-lifecycle", "--web.listen-address=" + listen,
	}})
	if !testkit.Eventually(waitTimeout, 100*time.Millisecond, func() bool { return p.api.Get("/-/ready").Code == http.StatusOK }) {
		t.Fatal("Prometheus is not ready")
	}
	return p
}

func (p *prometheus) write(name, text string) {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// configure adds settings to the entry under alertmanagers, and reloads.
func (p *prometheus) configure(settings ...string) {
	p.t.Helper()
	for _, s := range settings {
		p.config += "    " + strings.TrimSpace(s) + "\n"
	}
	p.write("prometheus.yml", p.config)
	if r := p.api.Do(http.MethodPost, "/-/reload", "", nil); r.Code != http.StatusOK {
		p.t.Fatalf("reload Prometheus: %v", r)
	}
}
