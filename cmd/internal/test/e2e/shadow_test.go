//go:build system

package e2e_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
)

// shadowedConfig has the integrations that Debian's Alertmanager can deliver to a stand-in at URL.
const shadowedConfig = `route:
  receiver: ops
  group_by: [alertname, node]
  group_wait: 1s
  group_interval: 2s
  #routes
receivers:
  - name: ops
    discord_configs: [{webhook_url: URL}]
    opsgenie_configs: [{api_url: URL/, api_key: k}]
    pagerduty_configs: [{url: URL, routing_key: k}]
    slack_configs: [{api_url: URL/slack, channel: ops}]
    telegram_configs: [{api_url: URL, bot_token: "1:a", chat_id: 1}]
    victorops_configs: [{api_url: URL/, api_key: k, routing_key: k}]
    webex_configs: [{api_url: URL, room_id: r, http_config: {authorization: {credentials: k}}}]
    webhook_configs: [{url: URL}]
`

// shadowOnlyConfig continues shadowedConfig with all other ways to open a connection.
const shadowOnlyConfig = `    email_configs: [{to: a@example.com, from: b@example.com, smarthost: "mail.example.com:25"}]
    incidentio_configs: [{url: URL, alert_source_token: k}]
    jira_configs: [{api_url: URL, project: OPS, issue_type: Bug}]
    mattermost_configs: [{webhook_url: URL, http_config: {proxy_url: "http://proxy.example.com:3128"}}]
    msteams_configs: [{webhook_url: URL, http_config: {oauth2: {client_id: c, client_secret: s, token_url: URL}}}]
    msteamsv2_configs: [{webhook_url: URL}]
    pushover_configs: [{user_key: u, token: k}]
    rocketchat_configs: [{api_url: URL, token: k, token_id: i}]
    sns_configs: [{topic_arn: "arn:aws:sns:eu-central-1:123456789012:alerts", sigv4: {region: eu-central-1}}]
    wechat_configs: [{api_url: URL/, corp_id: c, api_secret: s}]
  - name: global
  - {name: snitch, webhook_configs: [{url: URL}]}
tracing: {client_type: http, endpoint: "traces.example.com:4318", sampling_fraction: 1}
event_recorder: {webhook_outputs: [{url: URL}]}
`

const shadowExtensions = `slack: {app_token_file: app.token}
receivers:
  ops: {buttons: [ack]}
  global: {forward: {to: [URL]}}
pings: [{receiver: snitch}]
partner: {name: us, to: [URL], home: [node="other"]}
`

// shadowTrial is a shadow beside a real Alertmanager and a real Prometheus.
type shadowTrial struct {
	t            *testing.T
	am, shadow   *testkit.Node
	exporter     *exporter
	gateway      *httptest.Server // the shadow's way to Alertmanager
	gatewayDown  atomic.Bool
	connectTrace string
	// raftAddresses has the loopback address at which each process of the shadow connects to itself.
	raftAddresses []string
}

// TestShadow follows `tocsin help migrating`.
func TestShadow(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "shadow mode")
	s := &shadowTrial{t: t, exporter: newExporter(t, "127.0.0.1"), connectTrace: filepath.Join(t.TempDir(), "connect")}
	receivers := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slack" {
			fmt.Fprint(w, "ok")
			return
		}
		fmt.Fprint(w, `{"ok":true,"result":{"message_id":1,"chat":{"id":1}}}`)
	}))
	t.Cleanup(receivers.Close)
	s.startAlertmanager(receivers.URL)
	silence := s.am.MustSilence(t, testkit.NewSilence("node", "b", time.Hour))
	s.startShadow(receivers.URL)
	startPrometheus(t, testkit.Loopback()+":9090", s.exporter, []string{strings.TrimPrefix(s.am.Base, "http://"), strings.TrimPrefix(s.shadow.Base, "http://")})

	s.exporter.set(map[string]float64{`e2e_up{node="a"}`: 0, `e2e_up{node="b"}`: 0})
	s.awaitCounts(1, 0)
	s.run(true, []string{"why", "NodeDown", "node=b"}, "is a shadow", "Silenced")
	s.run(true, []string{"why", "NodeDown", "node=a"}, "Would have notified", "would have been notified", "would be notified again")
	s.run(false, []string{"silence", "add", "NodeDown", "-c", "no"}, s.gateway.URL+"/#/silences")
	s.run(false, []string{"silence", "expire", silence}, s.gateway.URL+"/#/silences")
	s.checkViews(silence)
	s.checkOutage(silence)

	if r := s.am.DeleteSilence(silence); r.Code != http.StatusOK {
		t.Fatalf("expire the silence in Alertmanager: %v", r)
	}
	s.awaitCounts(2, 0)
	s.exporter.set(map[string]float64{`e2e_up{node="a"}`: 1, `e2e_up{node="b"}`: 1})
	s.awaitCounts(2, 2)

	s.run(true, []string{"receiver", "test", "ops"}, "nothing was sent")
	s.run(false, []string{"raft", "join", "127.0.0.1"}, "is a shadow")
	if r := s.shadow.Admin.Get("/api/tocsin/v1/partner/report"); r.Code != http.StatusNotFound {
		t.Errorf("the report for a partner: got %v, want 404", r)
	}
	s.shadow.Kill()
	s.shadow.Restart(t)
	s.awaitCounts(2, 2)
	t.Log(s.run(true, []string{"status"}, "SHADOW", "Alertmanager's are for "+s.gateway.URL))
	s.checkDataStaysApart()
	s.checkConnections()
}

// startAlertmanager starts an Alertmanager that has already notified, behind a gateway that requires a
// password and allows only GET.
func (s *shadowTrial) startAlertmanager(receivers string) {
	s.am = testkit.StartNode(s.t, testkit.NodeOptions{
		Name: "alertmanager", Program: testkit.NeedTool(s.t, "prometheus-alertmanager"),
		Config: strings.ReplaceAll(shadowedConfig, "URL", receivers), Flags: []string{"--cluster.listen-address="},
	})
	s.am.PostAlerts(testkit.APIAlert{Labels: map[string]string{"alertname": "BeforeTheTrial"}})
	s.await("Alertmanager has notified", func() bool {
		requests, _ := s.am.Metric("alertmanager_notification_requests_total")
		return requests == float64(strings.Count(shadowedConfig, "_configs"))
	})
	target, err := url.Parse(s.am.Base)
	noError(s.t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	s.gateway = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); r.Method != http.MethodGet || password != "hush" {
			s.t.Errorf("the shadow sent %s %s with the password %q", r.Method, r.URL, password)
		}
		if s.gatewayDown.Load() {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	s.t.Cleanup(s.gateway.Close)
}

// startShadow starts the shadow under strace, which records all its connections, even those to DNS.
func (s *shadowTrial) startShadow(receivers string) {
	dir := s.t.TempDir()
	fill := strings.NewReplacer("URL", receivers, "#routes", "routes: [{receiver: global, continue: true}, {receiver: ops}]").Replace
	noError(s.t, os.WriteFile(filepath.Join(dir, "tocsin.yml"), []byte(fill(shadowExtensions)), 0o600))
	noError(s.t, os.WriteFile(filepath.Join(dir, "app.token"), []byte("xapp-1"), 0o600))
	s.shadow = testkit.StartNode(s.t, testkit.NodeOptions{
		Name: "shadow", Dir: dir, Config: fill(shadowedConfig + shadowOnlyConfig),
		Wrap: []string{testkit.NeedTool(s.t, "strace"), "-DfAqq", "--seccomp-bpf", "-e", "trace=connect", "-e", "signal=none", "-o", s.connectTrace},
		Flags: []string{
			"--shadow=" + strings.Replace(s.gateway.URL, "//", "//me:hush@", 1), "--web.listen-address=" + testkit.Loopback() + ":9093",
			"--cluster.peer=alertmanager.example.com:9094", "--enable-feature=event-recorder", "--log.level=info",
		},
	})
	if _, ok := s.shadow.Log.Wait(0, testkit.Containing("--cluster.peer has no effect")); !ok {
		s.t.Error("the shadow did not warn about --cluster.peer")
	}
}

func (s *shadowTrial) await(what string, check func() bool) {
	s.t.Helper()
	if !testkit.Eventually(time.Minute, 200*time.Millisecond, check) {
		s.t.Fatalf("timed out waiting until %s", what)
	}
}

func (s *shadowTrial) status() model.NodeStatus {
	var status model.Status
	noError(s.t, json.Unmarshal([]byte(s.shadow.Get(testkit.StatusPath).Body), &status))
	if own := status.Peers[0].Raft; !slices.Contains(s.raftAddresses, own) {
		s.raftAddresses = append(s.raftAddresses, own)
	}
	return status.Node
}

// awaitCounts waits until both systems have notified this many firing and resolved groups.
func (s *shadowTrial) awaitCounts(firing, resolved uint64) {
	s.t.Helper()
	want := map[string]model.ShadowCount{"forward": {Integration: "forward", Shadow: firing + resolved}}
	for field := range strings.FieldsSeq(shadowedConfig + shadowOnlyConfig) {
		name, isIntegration := strings.CutSuffix(field, "_configs:")
		if !isIntegration {
			continue
		}
		c := model.ShadowCount{Integration: name, Shadow: firing + resolved}
		if slices.Contains([]string{"email", "rocketchat", "slack", "wechat"}, name) { // send_resolved is false by default
			c.Shadow = firing
		}
		if strings.Contains(shadowedConfig, " "+field) {
			c.AlertmanagerSent, c.AlertmanagerTotal = c.Shadow, firing+resolved
		}
		want[name] = c
	}
	got := make(map[string]model.ShadowCount)
	if !testkit.Eventually(time.Minute, 200*time.Millisecond, func() bool {
		for _, c := range s.status().Shadow.Counts {
			got[c.Integration] = c
		}
		want["ping"] = model.ShadowCount{Integration: "ping", Shadow: max(1, got["ping"].Shadow)}
		return maps.Equal(got, want)
	}) || len(want) != 18+2 {
		s.t.Fatalf("counts:\n got %v\nwant %v", got, want)
	}
	if warnings := s.status().Warnings; len(warnings) > 0 {
		s.t.Errorf("the status has warnings: %q", warnings)
	}
}

// run runs a command against the shadow, and returns its output.
func (s *shadowTrial) run(wantSuccess bool, args []string, want ...string) string {
	s.t.Helper()
	out, err := runTocsin(s.t, append(args, "--address", s.shadow.AdminAddress())...)
	if (err == nil) != wantSuccess || !testkit.Containing(want...)(out) || strings.Contains(out, "hush") {
		s.t.Errorf("tocsin %s: got %v and this output, want success = %t, %q and no password:\n%s", args, err, wantSuccess, want, out)
	}
	return out
}

func (s *shadowTrial) checkViews(silence string) {
	s.run(true, []string{"deliveries"}, "shadow", "would have notified")
	form := url.Values{"id": {silence}}.Encode()
	if r := s.shadow.Admin.Do(http.MethodPost, "/silence-expire?"+form, form, http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}); !strings.Contains(r.Body, "Not saved: this node is a shadow") {
		s.t.Errorf("expiring a silence in the web UI: got %v, want a refusal", r)
	}
	s.run(true, []string{"report"}, "shadow", "Would have notified ops")
	for _, view := range []string{"", "history", "silences", "notifications", "routing", "config", "cluster", "docs", "wall"} {
		page := s.shadow.Admin.Get("/" + view).Body
		if !testkit.Containing("This is a shadow", `href="`+s.gateway.URL+`/#/silences"`)(page) || strings.Contains(page, "hush") {
			s.t.Errorf("the view %q lacks the shadow's banner, or has the password:\n%s", view, page)
		}
	}
}

// checkOutage checks that the shadow warns while Alertmanager is unreachable, and keeps the silence.
func (s *shadowTrial) checkOutage(silence string) {
	const warning = "failed to read from Alertmanager"
	if log := s.shadow.Log.Text(); strings.Contains(log, "level=ERROR") || strings.Contains(log, "Failed") {
		s.t.Errorf("the shadow has logged a failure before the outage:\n%s", log)
	}
	s.gatewayDown.Store(true)
	s.await("the shadow warns", func() bool { return len(s.status().Warnings) > 0 })
	s.run(true, []string{"status"}, warning)
	s.run(false, []string{"doctor"}, warning)
	if !testkit.Containing(warning)(s.shadow.Get("/").Body) {
		s.t.Error("the web UI does not warn")
	}
	if got, err := s.shadow.Silence(silence); err != nil || got.Status.State != "active" {
		s.t.Errorf("the silence during the outage: got %+v, %v, want it active", got, err)
	}
	if strings.Contains(s.shadow.Log.Text(), "hush") {
		s.t.Error("the log has the password")
	}
	s.gatewayDown.Store(false)
}

// checkDataStaysApart checks that no real node gets the shadow's data, and the reverse. It stops the
// shadow.
func (s *shadowTrial) checkDataStaysApart() {
	backup := filepath.Join(s.t.TempDir(), "shadow.tar.gz")
	s.run(true, []string{"snapshot", "save", backup})
	s.shadow.Terminate(s.t, 10*time.Second)
	node := testkit.StartNode(s.t, testkit.NodeOptions{Config: "{route: {receiver: r}, receivers: [{name: r}]}", Flags: []string{"--cluster.listen-address="}})
	s.await("the real node has stored its configuration", func() bool { return strings.Contains(node.Get(testkit.StatusPath).Body, `"config_rev":1`) })
	refuses := func(want string, args ...string) {
		s.t.Helper()
		if out, err := runTocsin(s.t, args...); err == nil || !strings.Contains(out, want) {
			s.t.Errorf("tocsin %s: got %v and %q, want a failure with %q", args, err, out, want)
		}
	}
	refuses("the backup is from a shadow", "snapshot", "restore", backup, "--yes", "--force", "--address", node.AdminAddress())
	refuses("the backup is from a shadow", "snapshot", "restore", backup, "--force", "--storage.path", s.t.TempDir())
	node.Terminate(s.t, 10*time.Second)
	refuses("has the data of a shadow", "server", "--web.listen-address=127.0.0.1:0", "--storage.path="+s.shadow.Dir)
	refuses("has the data of a node that sends", "server", "--web.listen-address=127.0.0.1:0", "--storage.path="+node.Dir, "--shadow="+s.gateway.URL)
}

// checkConnections checks that the shadow has connected only to Alertmanager.
func (s *shadowTrial) checkConnections() {
	trace, err := os.ReadFile(s.connectTrace)
	noError(s.t, err)
	isTo := func(line, address string) bool {
		host, port, _ := net.SplitHostPort(address)
		return strings.Contains(line, fmt.Sprintf("htons(%s), sin_addr=inet_addr(%q)", port, host))
	}
	toAlertmanager := 0
	for line := range strings.Lines(string(trace)) {
		switch {
		case isTo(line, s.gateway.Listener.Addr().String()):
			toAlertmanager++
		case strings.Contains(line, "AF_INET") && !slices.ContainsFunc(s.raftAddresses, func(own string) bool { return isTo(line, own) }):
			s.t.Errorf("the shadow opened another connection: %s", line)
		}
	}
	if toAlertmanager == 0 {
		s.t.Errorf("strace did not see the connections to Alertmanager:\n%s", trace)
	}
}
