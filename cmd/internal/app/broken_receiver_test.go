package app_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cmd/internal/app"
	"tocsin/dispatcher/config"
	"tocsin/httpapi/doctor"
)

// withShop returns testConfig with a second receiver, which gets the alerts named Shop.
func withShop(integrations string) string {
	return strings.Replace(testConfig, "receivers:\n", "  routes: [{receiver: shop, matchers: [alertname=Shop]}]\nreceivers:\n", 1) +
		"  - {name: shop, " + integrations + "}\n"
}

const hookURL = "http://10.0.0.100:80/hook"

func (n *testNode) statusText() string {
	return n.do(http.MethodGet, "/api/tocsin/v1/status", "").Body.String()
}

// wantNamedAsBroken checks whether the status, the web UI, doctor and the metrics name the receiver
// shop as broken.
func (n *testNode) wantNamedAsBroken(t *testing.T, want bool) {
	t.Helper()
	var findings strings.Builder
	for _, c := range doctor.Diagnose(n.Examine(t.Context())) {
		if c.Name == doctor.CheckDefects {
			findings.WriteString(c.Finding)
		}
	}
	for where, named := range map[string]bool{
		"the status":  strings.Contains(n.statusText(), `the receiver \"shop\"`),
		"the web UI":  strings.Contains(n.do(http.MethodGet, "/", "").Body.String(), "The receiver &#34;shop&#34;"),
		"doctor":      strings.Contains(findings.String(), `the receiver "shop"`),
		"the metrics": strings.Contains(n.do(http.MethodGet, "/metrics", "").Body.String(), `receiver="shop"} 1`),
	} {
		if named != want {
			t.Errorf("%s names the broken receiver = %v, want %v", where, named, want)
		}
	}
}

// wantFailedReload checks that the status, the web UI and doctor show a refusal at startup.
func (n *testNode) wantFailedReload(t *testing.T) {
	t.Helper()
	const want = "reload at startup failed"
	for where, shown := range map[string]bool{
		"the status": strings.Contains(n.statusText(), want),
		"the web UI": strings.Contains(n.do(http.MethodGet, "/", "").Body.String(), want),
		"doctor":     strings.Contains(fmt.Sprint(doctor.Diagnose(n.Examine(t.Context()))), want),
	} {
		if !shown {
			t.Errorf("%s of %s does not show the failed reload", where, n.ip)
		}
	}
	if page := n.do(http.MethodGet, "/", "").Body.String(); strings.Contains(page, "..<") {
		t.Errorf("a warning in the web UI of %s ends in two periods", n.ip)
	}
}

// startPods starts three pods without volumes.
func startPods(t *testing.T, text string) statefulSet {
	p := statefulSet{newPartitionedCluster(t, 3)}
	p.net.Heal()
	writeFile(t, p.nodes[0].opts.Settings.ConfigFile, text)
	for i, n := range p.nodes {
		registry := prometheus.NewRegistry()
		n.opts.Registerer, n.opts.Gatherer = registry, registry
		n.opts.Settings.Raft.AutoRecover = true
		p.start(i, n)
	}
	return p
}

func (tc *testCluster) wantNotification(name string) {
	tc.t.Helper()
	tc.post(fmt.Sprintf(`{"alertname":%q}`, name), time.Now().Add(time.Hour))
	waitFor(tc.t, 5*time.Minute, name+" is notified", func() bool { return len(tc.receiver.notificationsFor(name, "firing")) > 0 })
}

// Pods form a cluster with a broken receiver, are replaced, and accept other changes.
func TestPodsWithBrokenReceiver(t *testing.T) {
	const working = `{url: "` + hookURL + `?secret=a"}`
	for name, integrations := range map[string]string{
		"text":        `webhook_configs: [{url: "` + hookURL + `", payload: {a: '{{ template "gone" . }}'}}]`,
		"secret file": `webhook_configs: [{url_file: /no/such/file}, ` + working + `]`,
		"CA file":     `webhook_configs: [{url: "https://a.example", http_config: {tls_config: {ca_file: gone}}}, ` + working + `]`,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := startPods(t, withShop(integrations))
				p.awaitCluster()
				p.nodes[0].wantNamedAsBroken(t, true)
				writeFile(t, p.nodes[0].opts.Settings.ConfigFile, "# another team\n"+withShop(integrations)+"  - name: another\n")
				if err := p.nodes[0].Reload(socketContext(t.Context())); err != nil || p.nodes[0].Machine().View().Config().Rev != 2 {
					t.Errorf("reload of another team's change: %v, want version 2", err)
				}
				for i := range p.nodes {
					p.replace(i)
				}
				p.wantNotification("Intact")
				p.wantNotification("Shop") // as a plain message, or through its other integration
				if got := p.receiver.notificationsFor("Intact", "firing"); len(got) != 1 {
					t.Errorf("the intact receiver was notified %d times, want once", len(got))
				}
			})
		})
	}
}

// A reload refuses a file that silences a receiver. So do pods that start with it, and each says so.
func TestPodsStartWithANewlyBrokenReceiver(t *testing.T) {
	const working = `{url: "` + hookURL + `?secret=a"}`
	for name, broken := range map[string]string{
		"secret file": `{url_file: /no/such/file}`,
		"destination": `{url: 'http://a/{{ template "gone" . }}'}`,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := startPods(t, withShop("webhook_configs: ["+working+"]"))
				p.awaitCluster()
				writeFile(t, p.nodes[0].opts.Settings.ConfigFile, withShop("webhook_configs: ["+working+", "+broken+"]"))
				if err := p.nodes[0].Reload(socketContext(t.Context())); err == nil {
					t.Error("the reload succeeded")
				}
				for i := range p.nodes {
					p.replace(i)
				}
				time.Sleep(time.Minute)
				for _, n := range p.nodes {
					n.wantFailedReload(t)
				}
				p.nodes[0].wantNamedAsBroken(t, false)
				p.wantNotification("Shop")
			})
		})
	}
}

// If the only secret is unreadable on all pods, they have nothing to prove, and still form a cluster.
func TestPodsWithoutTheirOnlySecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "url")
		p := startPods(t, withShop("webhook_configs: [{url_file: "+secret+"}]"))
		waitFor(t, time.Minute, "the pods form a cluster", func() bool { return len(p.nodes[0].Cluster().Raft.Voters()) == 3 })
		p.wantNotification("Intact")
		p.nodes[0].wantNamedAsBroken(t, true)

		writeFile(t, secret, hookURL+"?secret=a")
		p.wantNotification("Shop")
		time.Sleep(time.Minute)
		p.nodes[0].wantNamedAsBroken(t, false)
	})
}

// A pod that lacks the only secret is not admitted by its address, whether or not the members have it.
func TestReplacedPodWithoutTheOnlySecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "url")
		writeFile(t, secret, hookURL+"?secret=a")
		p := startPods(t, withShop("webhook_configs: [{url_file: "+secret+"}]"))
		p.awaitCluster()
		if err := errors.Join(os.Remove(secret), p.nodes[2].Close(context.Background())); err != nil {
			t.Fatal(err)
		}
		successor := p.newNode(12, 3, p.nodes[2].opts.Settings.ConfigFile)
		successor.opts.Settings.Raft.AutoRecover = true
		p.start(2, successor)
		time.Sleep(5 * time.Minute)
		if successor.Machine().View().Config() != nil || !strings.Contains(successor.statusText(), "token") {
			t.Errorf("want the new pod to stay outside, and to name the join token: %s", successor.statusText())
		}
		p.nodes[0].wantNamedAsBroken(t, true)
		p.wantNotification("Intact")
	})
}

// A node restarts after a file has gone that an integration needs to be built. The integration works
// again when the file is back.
func TestRestartWithoutFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		token := filepath.Join(t.TempDir(), "token")
		writeFile(t, token, "hush")
		tc := newTestClusterWith(t, 1, func(n *testNode) {
			writeFile(t, n.opts.Settings.ConfigFile, withShop(`incidentio_configs: [{url: "`+hookURL+`", alert_source_token_file: `+token+`}]`))
		})
		n := tc.nodes[0]
		tc.wantNotification("Before")
		if err := errors.Join(n.Close(context.Background()), os.Remove(token)); err != nil {
			t.Fatal(err)
		}
		registry := prometheus.NewRegistry()
		n.opts.Registerer, n.opts.Gatherer = registry, registry
		tc.start(n)
		tc.wantNotification("Intact")
		n.wantNamedAsBroken(t, true)

		tc.post(`{"alertname":"Shop"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		before := len(tc.receiver.Arrivals())
		writeFile(t, token, "hush")
		time.Sleep(5 * time.Minute)
		if got := len(tc.receiver.Arrivals()) - before; got != 1 {
			t.Errorf("%d notifications were sent after the file was back, want 1", got)
		}
		n.wantNamedAsBroken(t, false)
	})
}

// Alertmanager exits because of these template files. A new node skips them.
func TestStartsWithBrokenTemplateFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 1, func(n *testNode) {
			dir := filepath.Dir(n.opts.Settings.ConfigFile)
			writeFile(t, filepath.Join(dir, "shop.tmpl"), `{{ define "shop" }}{{ hush }}{{ end }}`)
			if err := os.Mkdir(filepath.Join(dir, "unreadable.tmpl"), 0o700); err != nil {
				t.Fatal(err)
			}
			writeFile(t, n.opts.Settings.ConfigFile, withShop(`webhook_configs: [{url: "`+hookURL+`", payload: '{{ template "shop" . }}'}]`)+"templates: ['*.tmpl']\n")
		})
		tc.wantNotification("Shop")
		if status := tc.nodes[0].statusText(); !strings.Contains(status, "shop.tmpl:1: bad template") || strings.Contains(status, "hush") {
			t.Errorf("want the status to name the file, and not to quote it: %s", status)
		}
		if diff := tc.nodes[0].mustDo(t, http.MethodGet, adminPath+"/config/diff", ""); !strings.Contains(diff, `function \"hush\" not defined`) {
			t.Errorf("an admin's diff lacks the warning that config reload prints: %s", diff)
		}
	})
}

// A new node must not look healthy while it is open, or while it rejects Prometheus.
func TestNewNodeNeedsItsAccessBlock(t *testing.T) {
	for _, extensions := range []string{
		"access: {",
		"access: {anonymous: none, tokens: [{name: prometheus, role: ingest, secret_file: gone}]}",
	} {
		o := singleNodeOptions(t, withShop("webhook_configs: [{url_file: /no/such/file}]"))
		writeFile(t, filepath.Join(filepath.Dir(o.Settings.ConfigFile), config.ExtensionsFile), extensions)
		var problems config.Problems
		if _, err := app.Open(t.Context(), o); !errors.As(err, &problems) || len(problems) != 1 || filepath.Base(problems[0].File) != config.ExtensionsFile {
			t.Errorf("%s: Open() = %v, want one problem in tocsin.yml", extensions, err)
		}
	}
}

func TestStartsWithoutAdminSocket(t *testing.T) {
	o := singleNodeOptions(t, testConfig)
	o.Settings.Web.AdminSocket = filepath.Join(o.Settings.ConfigFile, "admin.sock") // not a directory
	postOne(t, openNode(t, o), "A")
}

func TestFileThatOnlyOtherNodesLack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const text = `webhook_configs: [{url: "` + hookURL + `", http_config: {authorization: {credentials_file: key}}}]`
		var secrets []string
		tc := newTestClusterWith(t, 3, func(n *testNode) {
			dir := t.TempDir()
			n.opts.Settings.ConfigFile = filepath.Join(dir, "alertmanager.yml")
			secrets = append(secrets, filepath.Join(dir, "key"))
			writeFile(t, n.opts.Settings.ConfigFile, withShop(text))
			writeFile(t, filepath.Join(dir, "key"), "hush")
		})
		tc.awaitOneCluster(tc.nodes...)
		if err := os.Remove(secrets[2]); err != nil {
			t.Fatal(err)
		}
		isWarned := func() bool { return strings.Contains(tc.nodes[0].statusText(), "file cannot be read on node3") }
		waitFor(t, time.Minute, "another node warns", isWarned)
		var rows []doctor.Check
		for _, c := range doctor.Diagnose(tc.nodes[0].Examine(t.Context())) {
			if strings.Contains(c.Finding, secrets[2]) {
				rows = append(rows, c)
			}
		}
		if len(rows) != 1 {
			t.Errorf("doctor names the file in %+v, want one row", rows)
		}
		writeFile(t, secrets[2], "hush")
		waitFor(t, time.Minute, "the warning ends", func() bool { return !isWarned() })
	})
}

func TestWarningOfFailedTemplateEndsWithItsRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withPayload := func(text string) string {
			return withShop(`webhook_configs: [{url: "` + hookURL + `", payload: {a: '` + text + `'}}]`)
		}
		tc := newTestClusterWith(t, 1, func(n *testNode) {
			writeFile(t, n.opts.Settings.ConfigFile, withPayload(`{{ if eq .CommonLabels.alertname "Shop" }}{{ .Labels.oops }}{{ end }}`))
		})
		n := tc.nodes[0]
		tc.wantNotification("Shop")
		isWarned := func() bool { return strings.Contains(n.statusText(), "a template failed") }
		waitFor(t, time.Minute, "the status blames the template", isWarned)
		writeFile(t, n.opts.Settings.ConfigFile, withPayload("text"))
		if err := n.Reload(socketContext(t.Context())); err != nil {
			t.Fatal(err)
		}
		waitFor(t, time.Minute, "the warning ends", func() bool { return !isWarned() })
	})
}
