//go:build system

package machines_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/httpapi/doctor"
)

// installLine is the install command from the README.
const installLine = "tocsin install --peers node1,node2,node3"

func debOf(version string) string { return "tocsin_" + version + "_" + runtime.GOARCH + ".deb" }

// TestThreeMachines runs a cluster through its life cycle. At every step, each alert must be
// notified once as firing and once as resolved.
func TestThreeMachines(t *testing.T) {
	t.Parallel()
	needMachines(t)
	s := newFixture(t)
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"boot", s.boot},
		{"a failed install rolls back", s.failToInstall},
		{"install", s.install},
		{"install again", s.installAgain},
		{"doctor", s.doctor},
		{"sandbox and permissions", s.checkSandbox},
		{"stop and start the leader", s.stopLeader},
		{"restart", s.restart},
		{"reload", s.reload},
		{"rolling upgrade", s.upgrade},
		{"restore after a mistake", s.restoreMistake},
		{"kill", s.kill},
		{"hang", s.hang},
		{"power cut on all machines", s.powerCut},
		{"resolve all alerts", s.resolveAndCheck},
		{"restore after losing all data", s.disaster},
		{"uninstall", s.uninstall},
		{"the package for RHEL", s.rpmLifecycle},
		{"a cluster with a join token", s.closedCluster},
	} {
		began := time.Now()
		step.do()
		t.Logf("%-28s %5.1f s", step.name, time.Since(began).Seconds())
		if t.Failed() {
			return
		}
	}
}

func (s *fixture) boot() {
	s.powerOn()
	s.machines[0].mustRun("ufw --force enable")
	s.machines[1].mustRun("systemctl enable -q --now firewalld && firewall-cmd --state")
	for _, m := range s.machines {
		m.copyIn(debOf(oldVersion))
		m.copyIn(debOf(newVersion))
	}
}

// failToInstall installs with an invalid configuration, and then with the port in use. Neither
// attempt may leave anything behind.
func (s *fixture) failToInstall() {
	m := s.machines[2]
	program := m.copyIn("tocsin-" + oldVersion)
	m.mustRun("mkdir /etc/tocsin && echo 'route: {receiver: nobody}' >/etc/tocsin/alertmanager.yml && chmod 755 /etc/tocsin")
	checkNoLeftovers := func(after string) {
		s.t.Helper()
		found, _ := m.run("find /etc /usr/local /var -type f -not -path /etc/tocsin/alertmanager.yml -not -path /etc/tocsin-image | grep -i tocsin;" +
			" ls -d /var/lib/tocsin 2>/dev/null; getent passwd tocsin; systemctl --all --no-legend list-units tocsin.service")
		if strings.TrimSpace(found) != "" {
			s.t.Errorf("%s left behind:\n%s", after, found)
		}
		if mode := m.mustRun("stat -c '%a %G' /etc/tocsin"); mode != "755 root" {
			s.t.Errorf("after %s the existing /etc/tocsin has mode and group %s, want 755 root", after, mode)
		}
	}
	if out, err := m.run(program + " install"); err == nil || !strings.Contains(out, "alertmanager.yml:1:") {
		s.t.Errorf("install with an invalid configuration: %v, want an error with the line number\n%s", err, out)
	}
	checkNoLeftovers("a bad configuration")

	m.mustRun("rm /etc/tocsin/alertmanager.yml")
	m.mustRun("systemd-run -q --unit=squatter python3 -m http.server 9093")
	m.mustRun("until curl -s -o /dev/null localhost:9093; do sleep 0.1; done")
	if out, err := m.run(program + " install"); err == nil || !strings.Contains(out, "rolled back") || !strings.Contains(out, "--web.listen-address") {
		s.t.Errorf("install with the port in use: %v, want a rollback that names the flag\n%s", err, out)
	}
	checkNoLeftovers("a taken port")
	m.mustRun("systemctl stop squatter; rmdir /etc/tocsin")
}

// firewallCommand matches the command with which the installer suggests opening the API port.
var firewallCommand = regexp.MustCompile("`([^`]*ADDRESS[^`]*9093[^`]*)`")

// install follows the README: install the package, write the configuration, and run one command.
func (s *fixture) install() {
	for i, m := range s.machines {
		m.mustRun("apt-get install -q -y /root/" + debOf(oldVersion))
		if state := m.property("ActiveState"); state != "inactive" {
			s.t.Fatalf("the service is %s after installing only the package, want inactive", state)
		}
		m.write("/etc/tocsin/alertmanager.yml", s.config())
		out := m.mustRun(installLine)
		if i < 2 && !strings.Contains(out, "waiting for") {
			s.t.Errorf("%s does not name the missing peers:\n%s", m.name, out)
		}
		if i < 2 { // these machines have a firewall
			command := firewallCommand.FindStringSubmatch(out)
			if command == nil {
				s.t.Fatalf("%s does not print the firewall command for port 9093:\n%s", m.name, out)
			}
			m.mustRun(strings.ReplaceAll(command[1], "ADDRESS", "0.0.0.0/0"))
		}
	}
	s.awaitQuorum(s.machines...)
	s.fire("Installed")
	s.awaitNotified("firing", "Installed")
	if rules := s.machines[0].mustRun("ufw status"); len(linesContaining(rules, s.machines[1].ip)) != 2 || strings.Contains(rules, s.machines[0].ip) {
		s.t.Errorf("ufw should have two rules for node2 and none for node1 itself:\n%s", rules)
	}
	for _, where := range []string{"--permanent", ""} {
		if rules := s.machines[1].mustRun("firewall-cmd --list-rich-rules " + where); len(linesContaining(rules, "accept")) != 5 {
			s.t.Errorf("firewalld should have five accept rules %s:\n%s", where, rules)
		}
	}
}

// config returns the cluster's first configuration.
func (s *fixture) config() string {
	return fmt.Sprintf("route: {receiver: team, group_by: [alertname], group_wait: 1s, group_interval: 5s, repeat_interval: 4h}\n"+
		"receivers: [{name: team, webhook_configs: [{url: %q}]}]\n", s.sink.URL)
}

func (s *fixture) installAgain() {
	for _, m := range s.machines {
		pid := m.property("MainPID")
		out := m.mustRun(installLine)
		if strings.Contains(out, "done ") || len(linesContaining(out, "unchanged")) < 6 {
			s.t.Errorf("the second install made changes:\n%s", out)
		}
		if newPID := m.property("MainPID"); newPID != pid {
			s.t.Errorf("the second install restarted %s", m.name)
		}
		m.mustRun("rm -f /tmp/before; ls -lR /etc/tocsin >/tmp/before; tocsin uninstall --dry-run; ls -lR /etc/tocsin | cmp - /tmp/before")
	}
}

// doctor checks that a new cluster has no findings. It ignores slow syncs, because the three
// machines share one disk.
func (s *fixture) doctor() {
	for _, m := range s.machines {
		out, _ := m.run("tocsin doctor -o json") // the exit code only summarizes the findings
		var found []doctor.Check
		if err := json.Unmarshal([]byte(out), &found); err != nil || len(found) == 0 {
			s.t.Errorf("doctor on %s: %v\n%s", m.name, err, out)
		}
		found = slices.DeleteFunc(found, func(c doctor.Check) bool { return c.Name == doctor.CheckSync && c.Result == doctor.Warn })
		if doctor.ExitCode(found) != 0 {
			s.t.Errorf("doctor on %s:\n%s", m.name, out)
		}
	}
}

// checkSandbox checks the unit with systemd-analyze, and the file permissions.
func (s *fixture) checkSandbox() {
	m := s.machines[0]
	if out := m.mustRun("systemd-analyze verify --man=no tocsin.service 2>&1"); out != "" {
		s.t.Errorf("systemd-analyze verify:\n%s", out)
	}
	m.mustRun("systemd-analyze security --no-pager --threshold=20 tocsin.service")
	for path, want := range map[string]string{
		"/etc/tocsin": "2750 root:tocsin", "/etc/tocsin/tocsin.env": "640 root:tocsin",
		"/var/lib/tocsin": "700 tocsin:tocsin", "/var/lib/tocsin/state.db": "600 tocsin:tocsin",
	} {
		if got := m.mustRun("stat -c '%a %U:%G' " + path); got != want {
			s.t.Errorf("%s is %s, want %s", path, got, want)
		}
	}
	m.mustRun("test -e /usr/share/man/man1/tocsin-install.1 -a -e /usr/share/bash-completion/completions/tocsin")
}

// stopLeader checks that the leader transfers leadership on stop, and that the other nodes keep
// notifying.
func (s *fixture) stopLeader() {
	m := s.leader()
	s.fire("WhileStopping")
	began := time.Now()
	m.mustRun("systemctl stop tocsin")
	if took := time.Since(began); took > 30*time.Second {
		s.t.Errorf("systemctl stop took %v, want at most 30 s", took)
	}
	if result := m.property("Result"); result != "success" {
		s.t.Errorf("the service's result is %s, want success", result)
	}
	if out := m.mustRun("journalctl --no-pager -q -u tocsin"); len(linesContaining(out, "Transferred leadership")) == 0 {
		s.t.Error("the leader did not transfer leadership")
	}
	s.fire("WithoutOne")
	s.awaitNotified("firing", "WhileStopping", "WithoutOne")
	m.mustRun("systemctl start tocsin")
	s.awaitQuorum(s.machines...)
}

func (s *fixture) restart() {
	for _, m := range s.machines {
		s.fire("RestartOf" + m.name)
		m.mustRun("systemctl restart tocsin")
		s.awaitQuorum(s.machines...)
		s.awaitNotified("firing", "RestartOf"+m.name)
	}
}

// reload changes the configuration on one machine and checks that all nodes run it.
func (s *fixture) reload() {
	s.machines[1].mustRun("sed -i 's/repeat_interval: 4h/repeat_interval: 5h/' /etc/tocsin/alertmanager.yml && systemctl reload tocsin")
	for _, m := range s.machines {
		s.awaitOutput(m, "tocsin config show", "repeat_interval: 5h")
	}
	s.machines[0].mustRun("systemctl reload tocsin") // an older file is no error
	s.checkReloadFails(s.machines[0], "sed -i 's/repeat_interval: 4h/repeat_interval: 6h/' /etc/tocsin/alertmanager.yml", "files differ, and it would undo")
	s.checkReloadFails(s.machines[1], "sed -i 's/receiver: team/receiver: nobody/' /etc/tocsin/alertmanager.yml", "alertmanager.yml:1:")
	s.machines[1].mustRun("sed -i 's/receiver: nobody/receiver: team/' /etc/tocsin/alertmanager.yml && systemctl reload tocsin")
}

// checkReloadFails runs the shell command edit, and checks that systemctl reload then fails and
// logs wantReason in the journal.
func (s *fixture) checkReloadFails(m *machine, edit, wantReason string) {
	s.t.Helper()
	if out, err := m.run(edit + " && systemctl reload tocsin"); err == nil {
		s.t.Errorf("%s reported a rejected reload as successful: %s", m.name, out)
	}
	s.awaitOutput(m, "journalctl -u tocsin -n 20 -o cat", wantReason)
	s.awaitOutput(m, "tocsin config show", "repeat_interval: 5h")
}

// upgrade upgrades the machines one at a time.
func (s *fixture) upgrade() {
	for _, m := range s.machines {
		s.fire("UpgradeOf" + m.name)
		m.mustRun("apt-get install -q -y /root/" + debOf(newVersion))
		s.awaitQuorum(s.machines...)
		st, err := m.status()
		if err != nil || st.Build.Version != newVersion {
			s.t.Fatalf("%s runs %q after the upgrade to %s: %v", m.name, st.Build.Version, newVersion, err)
		}
		if out := m.mustRun("grep -c repeat_interval /etc/tocsin/alertmanager.yml; grep cluster.peer= /etc/tocsin/tocsin.env"); out == "" {
			s.t.Errorf("%s has lost its configuration", m.name)
		}
	}
	for _, m := range s.machines {
		s.awaitNotified("firing", "UpgradeOf"+m.name)
	}
}

// restoreMistake takes a backup, makes changes, and restores the backup.
func (s *fixture) restoreMistake() {
	m := s.machines[0]
	m.mustRun("tocsin snapshot save /root/backup && tocsin snapshot inspect /root/backup")
	s.machines[1].mustRun("tocsin silence add Mistake -d 1h -c 'a mistake'")
	s.machines[2].mustRun("tocsin config export /etc/tocsin && sed -i 's/repeat_interval: 5h/repeat_interval: 6h/' /etc/tocsin/alertmanager.yml && systemctl reload tocsin")
	s.awaitOutput(s.machines[0], "tocsin config show", "repeat_interval: 6h")
	m.mustRun("tocsin snapshot restore /root/backup --yes")
	for _, m := range s.machines {
		s.awaitOutput(m, "tocsin config show", "repeat_interval: 5h")
		if out := m.mustRun("tocsin silence query"); strings.Contains(out, "Mistake") {
			s.t.Errorf("the silence is still there on %s:\n%s", m.name, out)
		}
	}
}

// awaitOutput repeats a command until its output contains wantText.
func (s *fixture) awaitOutput(m *machine, line, wantText string) {
	s.t.Helper()
	var out string
	if !testkit.Eventually(waitTimeout, 100*time.Millisecond, func() bool {
		out, _ = m.run(line)
		return strings.Contains(out, wantText)
	}) {
		s.t.Fatalf("%s# %s does not contain %q:\n%s", m.name, line, wantText, out)
	}
}

// disaster deletes all data directories and restores the cluster from a backup.
func (s *fixture) disaster() {
	s.awaitSettled() // the backup must have the results of all notifications
	first := s.machines[0]
	first.mustRun("tocsin silence add Planned -d 1h -c 'kept by the backup' && tocsin snapshot save /root/last")
	for _, m := range s.machines {
		m.mustRun("systemctl stop tocsin; rm -rf /var/lib/tocsin/*")
	}
	first.mustRun("tocsin snapshot restore /root/last --storage.path=/var/lib/tocsin")
	for _, m := range s.machines {
		m.mustRun("systemctl start tocsin")
	}
	s.awaitQuorum(s.machines...)
	for _, m := range s.machines {
		s.awaitOutput(m, "tocsin silence query", "Planned")
	}
	s.fire("AfterTheDisaster")
	s.awaitNotified("firing", "AfterTheDisaster")
	s.resolveAll()
	s.awaitNotified("resolved", "AfterTheDisaster")
	s.checkNotifiedOnce()
}

// kill checks that systemd restarts a killed node.
func (s *fixture) kill() {
	m := s.leader()
	pid := m.property("MainPID")
	m.mustRun("kill -KILL " + pid)
	s.fire("WhileKilled")
	s.awaitRestart(m, pid)
	s.awaitQuorum(s.machines...)
	s.awaitNotified("firing", "WhileKilled")
}

// hang checks that the systemd watchdog restarts a suspended node.
func (s *fixture) hang() {
	s.awaitSettled()
	m := s.leader()
	pid := m.property("MainPID")
	m.mustRun("kill -STOP " + pid)
	s.fire("WhileHung")
	s.awaitRestart(m, pid)
	if out := m.mustRun("journalctl --no-pager -q -u tocsin"); len(linesContaining(out, "Watchdog timeout")) == 0 {
		s.t.Error("the journal shows no watchdog timeout")
	}
	s.awaitQuorum(s.machines...)
	s.awaitNotified("firing", "WhileHung")
}

func (s *fixture) awaitRestart(m *machine, pid string) {
	s.t.Helper()
	if !testkit.Eventually(waitTimeout, 200*time.Millisecond, func() bool {
		newPID := m.property("MainPID")
		return newPID != pid && newPID != "0" && m.property("ActiveState") == "active"
	}) {
		s.t.Fatalf("systemd has not started %s again", m.name)
	}
}

// powerCut cuts the power of all machines at once and boots them again.
func (s *fixture) powerCut() {
	s.awaitSettled()
	for _, m := range s.machines {
		m.cutPower()
	}
	s.powerOn()
	s.awaitQuorum(s.machines...)
	s.fire("AfterThePowerCut")
	s.awaitNotified("firing", "AfterThePowerCut")
}

// resolveAndCheck resolves all alerts and checks the notification counts.
func (s *fixture) resolveAndCheck() {
	s.resolveAll()
	s.awaitNotified("resolved", s.names...)
	s.checkNotifiedOnce()
}

// checkNotifiedOnce checks that every alert was notified once as firing and once as resolved.
func (s *fixture) checkNotifiedOnce() {
	s.t.Helper()
	for _, name := range s.names {
		for _, status := range []string{"firing", "resolved"} {
			if n := s.notificationCount(name, status); n != 1 {
				s.t.Errorf("notified %d times that %s is %s, want once", n, name, status)
			}
		}
	}
}

// uninstall removes one machine from the cluster. Its data must remain until it is purged.
func (s *fixture) uninstall() {
	m := s.machines[2]
	m.mustRun("tocsin uninstall && tocsin uninstall | grep -c '^unchanged'")
	m.mustRun("apt-get remove -q -y tocsin; test ! -e /usr/bin/tocsin && test -s /var/lib/tocsin/state.db && test -e /etc/tocsin/tocsin.env")
	if st, err := s.machines[0].status(); err != nil || st.Cluster.Quorum.Voters != 2 || !st.Cluster.Quorum.Held {
		s.t.Errorf("after the uninstall: %+v, %v; want a quorum of two voters", st.Cluster, err)
	}

	// Install and upgrade without a package.
	m.mustRun("rm -rf /var/lib/tocsin")
	for _, version := range []string{oldVersion, newVersion} {
		m.mustRun(strings.Replace(installLine, "tocsin", m.copyIn("tocsin-"+version), 1))
		s.awaitQuorum(s.machines...)
		if st, err := m.status(); err != nil || st.Build.Version != version {
			s.t.Errorf("installed version %s, but the node runs %q (%v)", version, st.Build.Version, err)
		}
	}
	m.mustRun("tocsin uninstall --purge --confirm node3")
	if out := m.mustRun("find / -xdev -iname '*tocsin*' -not -path '/root/*' -not -path '/proc/*' -not -path '/etc/tocsin-image' -not -path '*/dpkg/*'; getent passwd tocsin || true"); out != "" {
		s.t.Errorf("the purge left behind:\n%s", out)
	}
}
