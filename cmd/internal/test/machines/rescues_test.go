//go:build system

package machines_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

const (
	pagerKeyFile = "/etc/prometheus/pager.key"
	pagerKey     = "renewed-key"
	inlineSecret = "made-up-smtp-password"
)

// rescue is an installation that goes through the recipes of the manual.
type rescue struct {
	*fixture
	prometheus *prometheus
	scheme     string
	// offsite holds the files that were copied off the machines, by name.
	offsite map[string]string
}

// TestRescues runs the commands of the manual's recipes, each on the result of the previous ones. After
// each, an alert from Prometheus must be notified once, and a silenced one never.
func TestRescues(t *testing.T) {
	t.Parallel()
	needMachines(t)
	lan := testkit.NewLAN(t, "r", "10.79.0")
	s := &rescue{fixture: &fixture{t: t, sink: testkit.NewSinkAt(t, "pager", lan.Addr(1)+":0")}, scheme: "http", offsite: map[string]string{}}
	for i := 1; i <= 3; i++ {
		s.machines = append(s.machines, newMachine(t, lan, i, t.TempDir()))
	}
	s.prometheus = startPrometheus(t, lan.Addr(1)+":9090", s.machines)
	s.runAlertmanagers()

	steps := []struct {
		name string
		do   func()
	}{
		{"migrate", s.migrate},
		{"close the API", s.closeAPI},
		{"turn on TLS", s.turnOnTLS},
		{"back up", s.backUp},
		{"replace a node", s.replaceNode},
		{"lose all nodes and restore", s.restore},
		{"switch back", s.switchBack},
	}
	for i, step := range steps {
		began := time.Now()
		step.do()
		s.page(step.name)
		// The later steps repeat the notifications of firing alerts, as the manual says. The last alert
		// stays, because Alertmanagers notify again of an alert that resolves while they wait for their turn.
		if i < len(steps)-1 {
			s.prometheus.gauges.Store(step.name, 0)
			s.awaitPage(step.name, "resolved")
		}
		for _, done := range steps[:i+1] {
			if n := s.pages(done.name, "firing"); n != 1 {
				t.Errorf("after %q, the alert of %q was notified %d times, want once", step.name, done.name, n)
			}
		}
		if n := s.notificationCount("Silenced", "firing"); n > 0 {
			t.Errorf("after %q, silenced alerts were notified %d times", step.name, n)
		}
		t.Logf("%-28s %5.1f s", step.name, time.Since(began).Seconds())
		if t.Failed() {
			return
		}
	}
}

// page fires the alerts of a step. It waits until one is notified, and all machines mute the other.
func (s *rescue) page(step string) {
	s.t.Helper()
	s.prometheus.gauges.Store(step, 1)
	s.awaitPage(step, "firing")
	for _, m := range s.machines {
		s.awaitOutput(m, s.curl("alerts?active=false"), fmt.Sprintf("%q", step))
	}
}

func (s *rescue) curl(path string) string {
	return "curl -sk '" + s.scheme + "://localhost:9093/api/v2/" + path + "'"
}

// pages counts the notifications of a step's alert that have the key from the secret file.
func (s *rescue) pages(step, status string) (n int) {
	for _, a := range s.sink.Accepted() {
		labels := a.Message.CommonLabels
		if labels["alertname"] == "Page" && labels["step"] == step && a.Message.Status == status && a.Header.Get("Authorization") == "Bearer "+pagerKey {
			n++
		}
	}
	return n
}

func (s *rescue) awaitPage(step, status string) {
	s.t.Helper()
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { return s.pages(step, status) > 0 }) {
		s.t.Fatalf("no notification that the alert of %q is %s", step, status)
	}
}

func (m *machine) read(p string) string {
	m.t.Helper()
	text, err := os.ReadFile(m.path(p))
	m.must(err)
	return string(text)
}

// bootWithPackage boots machines, and gives them Tocsin's package.
func bootWithPackage(machines ...*machine) {
	for _, m := range machines {
		m.powerOn()
	}
	for _, m := range machines {
		m.awaitBoot()
		m.copyIn(debOf(newVersion))
	}
}

// installAlertmanager copies Debian's package from the host, without starting it. flags are added to
// those of a cluster.
func (m *machine) installAlertmanager(flags string) {
	m.t.Helper()
	const files = "usr/bin/prometheus-alertmanager usr/bin/amtool usr/lib/systemd/system/prometheus-alertmanager.service usr/share/prometheus/alertmanager"
	out, err := exec.Command("sh", "-ec", `cd /; cp -rL --parents `+files+` "$0"`, m.path("/")).CombinedOutput()
	if err != nil {
		m.t.Fatalf("copy Alertmanager; run make test-deps: %v\n%s", err, out)
	}
	follow(`groupadd -f prometheus; useradd --system -g prometheus prometheus; systemctl daemon-reload
		install -d -o prometheus -g prometheus /var/lib/prometheus/alertmanager; mkdir -p /etc/prometheus`, m)
	m.write("/etc/prometheus/alertmanager.yml", "route: {receiver: none}\nreceivers: [{name: none}]\n")
	m.setAlertmanagerFlags(flags)
}

func (m *machine) setAlertmanagerFlags(flags string) {
	m.write("/etc/default/prometheus-alertmanager", fmt.Sprintf("ARGS=\"--cluster.peer=node1:9094 --cluster.peer=node2:9094 --cluster.peer=node3:9094 %s %s\"\n", m.advertiseFlag(), flags))
}

// advertiseFlag is a flag that differs between the machines.
func (m *machine) advertiseFlag() string { return "--cluster.advertise-address=" + m.ip + ":9094" }

// runAlertmanagers starts a cluster of Alertmanagers with a secret file, a template and a silence.
func (s *rescue) runAlertmanagers() {
	bootWithPackage(s.machines...)
	for _, m := range s.machines {
		m.installAlertmanager("")
		m.write("/etc/prometheus/alertmanager.yml", fmt.Sprintf(`global: {smtp_auth_password: %s}
templates: ["*.tmpl"]
route: {receiver: pager, group_by: [alertname, step], group_wait: 0s, group_interval: 1s}
receivers:
- name: pager
  webhook_configs: [{url: %q, http_config: {authorization: {credentials_file: %s}}}]
`, inlineSecret, s.sink.URL, pagerKeyFile))
		m.write("/etc/prometheus/title.tmpl", `{{ define "title" }}{{ .Status }}{{ end }}`)
		follow("chgrp prometheus /etc/prometheus/alertmanager.yml; chmod 640 /etc/prometheus/alertmanager.yml", m)
		follow("echo first-key > key; install -m 640 -g prometheus key "+pagerKeyFile+"; systemctl enable -q --now prometheus-alertmanager", m)
	}
	s.awaitAlertmanagers()
	follow("amtool --alertmanager.url=http://localhost:9093 silence add Silenced -d 2h -c planned", s.machines[0])
	for _, m := range s.machines {
		s.awaitOutput(m, s.curl("silences"), "planned")
	}
	s.prometheus.gauges.Store("start", 0) // from now on, Prometheus posts a silenced alert
}

// awaitAlertmanagers waits until each Alertmanager has found the others.
func (s *rescue) awaitAlertmanagers() {
	for _, m := range s.machines {
		s.awaitOutput(m, s.curl("status")+` | grep -o '"address":' | wc -l`, "3")
	}
}

func (m *machine) addOption(flag string) {
	follow(`sed -i 's|^TOCSIN_OPTIONS="|&`+flag+` |' /etc/tocsin/tocsin.env; grep -qe `+flag+` /etc/tocsin/tocsin.env`, m)
}

func (s *rescue) closeAPI() {
	r, first := readRecipe(s.t, "access", "Close the API", 9), s.machines[0]
	create, install, authorize, accessBlock := r.blocks[0], r.blocks[1]+r.blocks[2], r.blocks[3], r.blocks[4]
	reload, export, requireAndCheck := r.blocks[5], r.blocks[6], r.blocks[7]+r.blocks[8]
	follow(create, first)
	for _, m := range s.machines[1:] {
		first.copySecret("/root/prometheus.token", m)
	}
	follow(install, s.machines...)
	s.prometheus.write("prometheus.token", first.read("/etc/prometheus/prometheus.token"))
	s.prometheus.configure(strings.ReplaceAll(authorize, "/etc/prometheus/", ""))
	first.write("/etc/tocsin/tocsin.yml", accessBlock)
	follow(reload, first)
	follow(export, s.machines[1:]...)
	follow(requireAndCheck, first)
	s.checkClosed()
}

func (s *rescue) checkClosed() {
	for _, m := range s.machines {
		s.awaitOutput(m, s.curl("alerts")+" -H 'Content-Type: application/json' -d '[]' -X POST -o /dev/null -w '%{http_code}'", "401")
	}
}

// turnOnTLS gives each node a certificate that Prometheus accepts only at that node's address.
func (s *rescue) turnOnTLS() {
	flag := readRecipe(s.t, "access", "Turn on TLS", 1).span("--web.config")
	var trusted string
	for _, m := range s.machines {
		follow(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -keyout node.key -out node.pem -subj /CN=`+m.name+` -addext subjectAltName=IP:`+m.ip+`
			echo 'tls_server_config: {cert_file: node.pem, key_file: node.key}' > web.yml
			install -m 640 -g tocsin -t /etc/tocsin node.pem node.key web.yml`, m)
		m.addOption(flag + "=/etc/tocsin/web.yml")
		trusted += m.read("/root/node.pem")
		follow("systemctl restart tocsin", m)
		s.awaitQuorum(s.machines...)
	}
	s.scheme = "https"
	s.prometheus.write("ca.pem", trusted)
	s.prometheus.configure("scheme: https", "tls_config: {ca_file: ca.pem}")
}
