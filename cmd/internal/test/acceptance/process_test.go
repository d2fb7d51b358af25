//go:build system

package acceptance_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestWorksFromFirstRequest uses a node as soon as its status lists a peer, as tools written for
// Alertmanager do. The configuration must be loaded by then.
func TestWorksFromFirstRequest(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(hook, routing{wait: "1ms"}), NoWait: true})
	id, r := n.PutSilence(testkit.NewSilence("alertname", "muted", time.Hour))
	if id == "" {
		t.Errorf("POST silence right after startup: %v", r)
	}
	if r := n.PostAlerts(testkit.A("alertname", "a").API(time.Now()), testkit.A("alertname", "muted").API(time.Now())); r.Code != http.StatusOK {
		t.Errorf("POST alerts right after startup: %v", r)
	}
	list, err := n.Alerts("active=true", "silenced=false")
	if err != nil || len(list) != 1 || len(list[0].Receivers) != 1 {
		t.Errorf("alerts right after startup: %+v (%v), want one with its receiver", list, err)
	}
	checkNow(t, "groups right after startup", func() (bool, string) {
		groups, err := n.Groups("silenced=false")
		return err == nil && len(groups) == 1, "want exactly one group"
	})
	if st, err := n.Status(); err != nil || !strings.Contains(st.Config.Original, "receiver: hook") {
		t.Errorf("configuration in the status right after startup = %q (%v), want the loaded file", st.Config.Original, err)
	}
	if !hook.Await(1, 2*time.Second) {
		t.Error("no notification within 2 s")
	}
}

func TestReload(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{groupBy: "[]", interval: "4s"}))
	a, b := testkit.A("alertname", "a").From(1), testkit.A("alertname", "b").From(1)
	s.Post(1, a)
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{a}})
	s.At(3, "reload", func() {
		if !s.Cluster.Nodes[0].Reload(t) {
			t.Error("the reload failed")
		}
	})
	// The reload moves the group's next flush from 6 s to 7 s, and does not repeat the first
	// notification.
	s.Post(4.5, b)
	s.Want(hook, 7, 7+slack, testkit.Notification{Firing: []testkit.Alert{a, b}, Reason: reason(t, "new alerts added")})
	s.Run(10)
}

func TestReloadOverHTTP(t *testing.T) {
	t.Parallel()
	hook, second := testkit.NewSink(t, "hook"), testkit.NewSink(t, "second")
	s := singleNode(t, config(hook, routing{}))
	n := s.Cluster.Nodes[0]
	a := testkit.A("alertname", "a").From(1)
	g := group("alertname", "a")
	s.Post(1, a)
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{a}, Group: g})
	s.At(3.5, "reload with another receiver", func() {
		n.WriteConfig(t, config(second, routing{}))
		if r := n.HTTPReload(); r.Code != http.StatusOK || r.Body != "" {
			t.Errorf("POST /-/reload: %v, want 200 and no body", r)
		}
		if v, _ := n.Metric("alertmanager_config_last_reload_successful"); v != 1 {
			t.Errorf("config_last_reload_successful is %v after a good reload, want 1", v)
		}
		if r := n.Get("/-/reload"); r.Code != http.StatusMethodNotAllowed {
			t.Errorf("GET /-/reload: %v, want 405", r)
		}
	})
	if testkit.UnderTest(t).Oracle {
		// Alertmanager identifies an integration by its index, so it assumes that the new webhook
		// was already notified.
		s.Watch(second)
	} else {
		s.Want(second, 3.5, 3.5+slack, testkit.Notification{Firing: []testkit.Alert{a}, Group: g, Reason: "first notification"})
	}
	s.Run(6.5)
}

// TestStatusConfig checks that the configuration in the status hides secrets, includes defaults,
// and can be loaded again.
func TestStatusConfig(t *testing.T) {
	t.Parallel()
	secrets := []string{"topsecretpassword", "topsecretpath", "topsecrettoken"}
	n := testkit.StartNode(t, testkit.NodeOptions{Config: `global:
  smtp_smarthost: localhost:25
  smtp_from: a@b.test
  smtp_auth_password: topsecretpassword
  slack_api_url: https://slack.test/topsecretpath
route: {receiver: all, repeat_interval: 3h}
receivers:
- name: all
  slack_configs: [{channel: '#c'}]
  email_configs: [{to: c@d.test}]
  pagerduty_configs: [{routing_key: topsecrettoken}]
  webhook_configs:
  - url: http://127.0.0.1:1/
    http_config: {basic_auth: {username: user, password: topsecretpassword}}
`})
	st, err := n.Status()
	if err != nil {
		t.Fatal(err)
	}
	for _, secret := range secrets {
		if strings.Contains(st.Config.Original, secret) {
			t.Errorf("the status shows the secret %s", secret)
		}
	}
	for _, want := range []string{"<secret>", "repeat_interval: 3h", "resolve_timeout: 5m"} {
		if !strings.Contains(st.Config.Original, want) {
			t.Errorf("the status does not show %q:\n%s", want, st.Config.Original)
		}
	}
	// With the secrets filled in, the text is a valid configuration.
	filled := strings.ReplaceAll(st.Config.Original, "<secret>", "http://127.0.0.1:1/")
	again := testkit.StartNode(t, testkit.NodeOptions{Name: "again", Config: filled})
	if reloadedStatus, err := again.Status(); err != nil || reloadedStatus.Config.Original != st.Config.Original {
		t.Errorf("after loading the shown configuration, the status shows (%v)\n%s\nwant\n%s", err, reloadedStatus.Config.Original, st.Config.Original)
	}
}

func TestColdStart(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 30, "--dispatch.start-delay")
	hook := testkit.NewSink(t, "hook")
	s := testkit.NewScenario(t, nil)
	a, b := testkit.A("alertname", "a").From(1.5), testkit.A("alertname", "b").From(1.5)
	s.At(0, "start", func() {
		s.Cluster = testkit.StartCluster(t, 1, testkit.NodeOptions{
			Config: config(hook, routing{groupBy: "[]", interval: "3s"}),
			Flags:  []string{"--dispatch.start-delay=5s"},
		})
		// The start delay began at some point between the start of the scenario and now.
		startupSeconds := time.Since(s.T0()).Seconds()
		s.Want(hook, 5, 5+startupSeconds+slack, testkit.Notification{Firing: []testkit.Alert{a}})
		s.Want(hook, 8, 8+startupSeconds+slack, testkit.Notification{Firing: []testkit.Alert{a, b}})
	})
	s.Post(2, a)
	s.At(2.5, "reload", func() { // must not wait for the start delay
		began := time.Now()
		if !s.Cluster.Nodes[0].Reload(t) {
			t.Error("the reload failed")
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the reload took %v, want at most 1 s", took)
		}
	})
	s.Post(7, b)
	s.Run(13)
}

func TestStopDuringStartDelay(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "exiting promptly during the start delay")
	hook := testkit.NewSink(t, "hook")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(hook, routing{}), Flags: []string{"--dispatch.start-delay=60s"}})
	if r := n.PostAlerts(testkit.A("alertname", "a").API(time.Now())); r.Code != http.StatusOK {
		t.Errorf("POST alerts: %v", r)
	}
	n.Terminate(t, 5*time.Second)
	if got := hook.Arrivals(); len(got) > 0 {
		t.Errorf("%d notifications during the start delay, want none", len(got))
	}
}

func TestWebWithPrefix(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := testkit.NewScenario(t, testkit.StartCluster(t, 1, testkit.NodeOptions{
		Config: config(hook, routing{}), Flags: []string{"--web.route-prefix=/foo"}, Prefix: "/foo",
	}))
	a := testkit.A("alertname", "a").From(1)
	s.Post(1, a)
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{a}, Group: group("alertname", "a")})
	s.Run(3.5)

	root := testkit.NewClient(strings.TrimSuffix(s.Cluster.Nodes[0].Base, "/foo"))
	for path, want := range map[string]int{
		"/foo/api/v2/status": 200, "/foo/-/healthy": 200, "/foo/-/ready": 200, "/foo/metrics": 200, "/foo/": 200,
		"/api/v2/status": 404, "/-/healthy": 404, "/": 302,
	} {
		r := root.Get(path)
		if r.Code != want {
			t.Errorf("GET %s: %v, want %d", path, r, want)
		}
		if want == 302 && !strings.HasPrefix(r.Header.Get("Location"), "/foo") {
			t.Errorf("GET %s leads to %q, want /foo", path, r.Header.Get("Location"))
		}
	}
}
