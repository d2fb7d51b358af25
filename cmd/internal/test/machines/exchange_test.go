//go:build system

package machines_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// managedUnit has the user, the paths and the restrictions that the Ansible role for Alertmanager sets.
const managedUnit = `[Service]
User=alertmanager
Group=alertmanager
ExecStart=/usr/local/bin/alertmanager --cluster.listen-address= --config.file=/etc/alertmanager/alertmanager.yml --storage.path=/var/lib/alertmanager
ExecReload=/bin/sh -c 'kill -HUP $MAINPID'
Restart=always
LockPersonality=true
MemoryDenyWriteExecute=true
NoNewPrivileges=true
PrivateTmp=true
PrivateUsers=true
ProtectHome=true
ProtectSystem=strict
ReadWritePaths=/var/lib/alertmanager
[Install]
WantedBy=multi-user.target
`

// managed is a machine whose Alertmanager belongs to a tool such as Ansible.
type managed struct {
	*fixture
	m *machine
	// receiver is the current route's receiver, and also the current secret.
	receiver string
}

// TestExchangeOnlyTheProgram lets a tool switch to Tocsin and back, and change the route and a private secret under both
// programs. Each alert must be notified at the current route with the current secret, and a silenced one never.
func TestExchangeOnlyTheProgram(t *testing.T) {
	t.Parallel()
	needMachines(t)
	s := &managed{fixture: newFixtureIn(t, t.TempDir())}
	s.m = s.machines[0]
	s.powerOn()
	s.m.installAlertmanager("")
	s.m.must(os.Remove(s.m.path("/usr/lib/systemd/system/prometheus-alertmanager.service")))
	s.m.write("/etc/systemd/system/alertmanager.service", managedUnit)
	follow(`useradd --system --user-group alertmanager; systemctl daemon-reload
		install -d -o alertmanager -g alertmanager /etc/alertmanager /var/lib/alertmanager`, s.m)
	const alertmanager, amtool = "/usr/bin/prometheus-alertmanager", "amtool --alertmanager.url=http://localhost:9093 "
	tocsin := s.m.copyIn("tocsin-" + newVersion)

	s.deploy("first")
	s.exchange(alertmanager)
	s.page("Before")
	follow(amtool+"silence add Kept -d 2h -c planned; "+amtool+"silence add Expired -d 2h -c planned", s.m)
	s.fire("Kept")
	s.fire("Expired")
	exchange := readRecipe(t, "migrating", "Exchange only the program", 4)
	follow("ln -s "+filepath.Base(tocsin)+" tocsin\n"+exchange.blocks[0], s.m)

	s.exchange(tocsin)
	follow("ln -s alertmanager /usr/local/bin/tocsin", s.m)
	s.awaitQuorum(s.m)
	s.page("Exchanged")
	s.deploy("second")
	s.reload()
	s.page("Reloaded")
	s.checkNeverNotified("Kept", "Expired")
	follow(amtool+"silence expire $("+amtool+"silence query -q Expired); "+amtool+"silence add Later -d 2h -c planned", s.m)
	s.awaitPage("Expired")
	s.fire("Later")

	if out, code := s.m.try("tocsin migrate back"); code == 0 {
		t.Errorf("migrate back succeeds, although the service runs Tocsin:\n%s", out)
	}
	follow(readRecipe(t, "migrating", "Bring the program back", 2).blocks[0], s.m)
	s.exchange(alertmanager)
	s.page("Back")
	s.deploy("third")
	s.reload()
	s.page("ReloadedAgain")
	s.awaitPage("Expired")
	s.checkNeverNotified("Kept", "Later")
}

// deploy writes a route to the named receiver, and a secret that only the service's user can read.
func (s *managed) deploy(receiver string) {
	s.receiver = receiver
	s.m.write("/root/pager.token", receiver)
	s.m.write("/root/alertmanager.yml", fmt.Sprintf(`route: {receiver: %[1]s, group_by: [alertname], group_wait: 0s, group_interval: 1s}
receivers:
- name: %[1]s
  webhook_configs: [{url: %[2]q, http_config: {authorization: {credentials_file: /etc/alertmanager/pager.token}}}]
`, receiver, s.sink.URL))
	follow(`install -o alertmanager -g alertmanager -m 600 pager.token /etc/alertmanager
		install -o alertmanager -g alertmanager -m 644 alertmanager.yml /etc/alertmanager`, s.m)
}

// exchange restarts the service with another program.
func (s *managed) exchange(program string) {
	follow("install "+program+" /usr/local/bin/alertmanager; systemctl restart alertmanager", s.m)
	s.awaitConfig()
}

func (s *managed) reload() {
	follow("systemctl reload alertmanager", s.m)
	s.awaitConfig()
}

func (s *managed) awaitConfig() {
	s.awaitOutput(s.m, "curl -s localhost:9093/api/v2/receivers", s.receiver)
}

func (s *managed) page(name string) {
	s.t.Helper()
	s.fire(name)
	s.awaitPage(name)
}

// awaitPage waits until the current receiver has got an alert with the current secret.
func (s *managed) awaitPage(name string) {
	s.t.Helper()
	isPage := func(a testkit.Arrival) bool {
		return a.Message.GroupLabels["alertname"] == name && a.Message.Status == "firing" &&
			a.Message.Receiver == s.receiver && a.Header.Get("Authorization") == "Bearer "+s.receiver
	}
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { return slices.ContainsFunc(s.sink.Accepted(), isPage) }) {
		s.t.Fatalf("%s was not notified at the receiver %s with its secret:\n%s", name, s.receiver, s.m.mustRun("journalctl -q -n 40 -u alertmanager"))
	}
}

func (s *managed) checkNeverNotified(names ...string) {
	s.t.Helper()
	for _, name := range names {
		if n := s.notificationCount(name, "firing"); n > 0 {
			s.t.Errorf("the silenced alert %s was notified %d times", name, n)
		}
	}
}
