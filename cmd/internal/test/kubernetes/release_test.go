//go:build kubernetes

package kubernetes

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

const (
	chart = "../../../tocsin/deploy/chart"
	// nodeIP is the address at which pods reach the test. The cluster's DNS server is there too.
	nodeIP = "10.244.0.1"
	// patience limits every command and every wait. Recovering a quorum takes over a minute.
	patience = 4 * time.Minute
	// silenced is the name of an alert that is always firing and always silenced.
	silenced = "Silenced"
)

// needCluster fails the test outside make test-kubernetes.
func needCluster(t *testing.T) {
	t.Helper()
	if os.Getenv("TOCSIN_KUBERNETES_DIR") == "" {
		t.Fatal("needs the cluster that make test-kubernetes starts")
	}
}

// run runs a program and returns its standard output. The error includes its standard error.
func run(ctx context.Context, stdin string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, &stderr)
	}
	return string(out), err
}

// release is an installation of the chart in a namespace of its own, with a webhook receiver and a
// stand-in for Prometheus.
type release struct {
	namespace string
	sink      *testkit.Sink
	pods      []*testkit.Client
	replicas  int
	silenceID string
	repeats   map[string]int // by alert name, the extra notifications that allowRepeat permits

	mu     sync.Mutex
	firing []string // alert names
}

// newRelease creates the namespace, in which Kubernetes rejects pods that are not hardened.
func newRelease(t *testing.T, namespace string) *release {
	t.Helper()
	r := &release{namespace: namespace, sink: testkit.NewSinkAt(t, "hook", nodeIP+":0"), repeats: map[string]int{}}
	dialer := net.Dialer{Timeout: time.Second, Resolver: &net.Resolver{
		PreferGo: true,
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, nodeIP+":53")
		},
	}}
	for i := range 3 {
		url := fmt.Sprintf("http://tocsin-%d.tocsin-peers.%s.svc.cluster.local.:9093", i, namespace)
		r.pods = append(r.pods, testkit.NewClientWithDialer(url, dialer.DialContext))
	}
	r.kubectl(t, "", "create", "namespace", namespace)
	r.kubectl(t, "", "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")

	var senders sync.WaitGroup
	for _, pod := range r.pods {
		senders.Go(func() { r.sendAlerts(t.Context(), pod) })
	}
	t.Cleanup(senders.Wait)
	return r
}

// sendAlerts posts the firing alerts to a pod until ctx ends. Like Prometheus, it tolerates a pod
// that is down.
func (r *release) sendAlerts(ctx context.Context, pod *testkit.Client) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(2 * time.Second):
		}
		var alerts []testkit.APIAlert
		for _, name := range r.firingAlerts() {
			alerts = append(alerts, testkit.APIAlert{Labels: map[string]string{"alertname": name}})
		}
		if len(alerts) > 0 {
			pod.PostAlerts(alerts...)
		}
	}
}

func (r *release) fire(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.firing = append(r.firing, name)
}

func (r *release) firingAlerts() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.firing)
}

// step runs f as a subtest. Each step builds on the one before, so a failure ends the test.
// Duplicate notifications fail the test, but do not end it.
func (r *release) step(t *testing.T, name string, f func(t *testing.T)) {
	t.Helper()
	if t.Run(name, f) {
		r.checkNotifications(t, name)
		return
	}
	for _, args := range [][]string{
		{"get", "pods,events"},
		{"logs", "--selector=app.kubernetes.io/name=tocsin", "--prefix", "--tail=40"},
	} {
		out, err := run(t.Context(), "", append([]string{"kubectl", "--namespace", r.namespace}, args...)...)
		t.Log(out, err)
	}
	t.FailNow()
}

func (r *release) kubectl(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	out, err := run(t.Context(), stdin, append([]string{"kubectl", "--namespace", r.namespace}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// config returns an alertmanager.yml that sends the alert Rerouted to the given receiver, which is
// "first" or "second", and all other alerts to "first". A third receiver has a broken template, which
// must affect no other receiver.
func (r *release) config(rerouteTo string) string {
	return fmt.Sprintf(`
route:
  receiver: first
  group_by: [alertname]
  group_wait: 1s
  group_interval: 5s
  routes:
    - {matchers: [alertname=Rerouted], receiver: %s}
    - {matchers: [team=shop], receiver: broken}
receivers:
  - {name: first, webhook_configs: [{url: %[2]q}]}
  - {name: second, webhook_configs: [{url: %[2]q}]}
  - {name: broken, slack_configs: [{api_url: %[2]q, text: '{{ template "slack.shop.text" . }}'}]}
`, rerouteTo, r.sink.URL)
}

// deploy installs or upgrades the release, and waits until its pods form one cluster. Values of
// earlier calls stay in force.
func (r *release) deploy(t *testing.T, replicas int, config string, values ...string) {
	t.Helper()
	args := []string{
		"helm", "upgrade", "--install", "--reuse-values", "--namespace", r.namespace, "tocsin", chart,
		"--set-file=config=/dev/stdin",
		"--set-string=image.tag=" + os.Getenv("TOCSIN_IMAGE_TAG"),
		fmt.Sprintf("--set=replicas=%d", replicas),
	}
	for _, v := range values {
		args = append(args, "--set="+v)
	}
	if _, err := run(t.Context(), config, args...); err != nil {
		t.Fatal(err)
	}
	r.replicas = replicas
	r.awaitCluster(t)
}

// awaitCluster waits until the rollout is complete, and all pods are voters with the same leader.
func (r *release) awaitCluster(t *testing.T) {
	t.Helper()
	start := time.Now()
	r.kubectl(t, "", "rollout", "status", "statefulset/tocsin")
	await(t, func() error {
		leaders := map[string]bool{}
		for i, pod := range r.pods[:r.replicas] {
			var state testkit.State
			if err := pod.DoJSON(t.Context(), "GET", testkit.StatusPath, nil, &state); err != nil {
				return err
			}
			c := state.Cluster
			if c.Leader == nil || c.Quorum.Voters != r.replicas || c.Quorum.Reachable != r.replicas {
				return fmt.Errorf("pod %d reports %+v, want a leader and %d reachable voters", i, c, r.replicas)
			}
			leaders[c.Leader.ID] = true
		}
		if len(leaders) != 1 {
			return fmt.Errorf("the pods have %d different leaders", len(leaders))
		}
		return nil
	})
	t.Logf("%d of %[1]d voters after %v", r.replicas, time.Since(start).Round(time.Second))
}

// awaitConfig waits until all pods run a configuration that contains text. Pods without volumes
// apply a new file only after the last of them has it.
func (r *release) awaitConfig(t *testing.T, text string) {
	t.Helper()
	await(t, func() error {
		for i, pod := range r.pods[:r.replicas] {
			status, err := pod.Status()
			if err != nil {
				return err
			}
			if !strings.Contains(status.Config.Original, text) {
				return fmt.Errorf("the configuration of pod %d does not contain %q", i, text)
			}
		}
		return nil
	})
}

// silence creates the silence that every later check expects, and fires the alert that it matches.
func (r *release) silence(t *testing.T) {
	t.Helper()
	r.silenceID = r.pods[0].MustSilence(t, testkit.NewSilence("alertname", silenced, 24*time.Hour))
	r.awaitSilence(t)
	r.fire(silenced)
}

func (r *release) awaitSilence(t *testing.T) {
	t.Helper()
	await(t, func() error {
		for i, pod := range r.pods[:r.replicas] {
			if _, err := pod.Silence(r.silenceID); err != nil {
				return fmt.Errorf("pod %d: %w", i, err)
			}
		}
		return nil
	})
}

// check fires a new alert and waits for the given receiver to be notified. It also checks that the
// silence has survived.
func (r *release) check(t *testing.T, alert, receiver string) {
	t.Helper()
	r.fire(alert)
	await(t, func() error {
		if got := r.notified(alert); !slices.Contains(got, receiver) {
			return fmt.Errorf("%s was notified to %v, want %s", alert, got, receiver)
		}
		return nil
	})
	r.awaitSilence(t)
}

// notified returns the receiver of each notification of an alert.
func (r *release) notified(alert string) []string {
	var receivers []string
	for _, a := range r.sink.Arrivals() {
		if a.Message != nil && a.Message.GroupLabels["alertname"] == alert {
			receivers = append(receivers, a.Message.Receiver)
		}
	}
	return receivers
}

// allowRepeat permits one more notification of each alert that is firing now, except those named.
// Call it only before an event for which the help topics announce that.
func (r *release) allowRepeat(except ...string) {
	for _, alert := range r.firingAlerts() {
		if !slices.Contains(except, alert) {
			r.repeats[alert]++
		}
	}
}

// checkNotifications checks that no alert was notified too often.
func (r *release) checkNotifications(t *testing.T, step string) {
	t.Helper()
	counts := map[string]int{}
	for _, alert := range r.firingAlerts() {
		limit := r.repeats[alert]
		if alert != silenced {
			limit++
		}
		counts[alert] = len(r.notified(alert))
		if counts[alert] > limit {
			t.Errorf("%s was notified %d times, want at most %d", alert, counts[alert], limit)
		}
	}
	t.Logf("notifications after %q: %v", step, counts)
}

// watch waits for a late notification, for longer than the last of three nodes would wait for its
// turn without a quorum. That is twice --cluster.peer-timeout.
func (r *release) watch(*testing.T) {
	r.sink.Await(len(r.sink.Accepted())+1, 35*time.Second)
}

// await fails the test with f's last error unless f succeeds in time.
func await(t *testing.T, f func() error) {
	t.Helper()
	var err error
	if !testkit.Eventually(patience, 500*time.Millisecond, func() bool { err = f(); return err == nil }) {
		t.Fatalf("after %v: %v", patience, err)
	}
}
