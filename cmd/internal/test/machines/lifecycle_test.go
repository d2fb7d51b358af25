package machines_test

import (
	"encoding/json"
	"fmt"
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
	needMachines(t)
	w := newWorld(t)
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"boot", w.boot},
		{"a failed install rolls back", w.failToInstall},
		{"install", w.install},
		{"install again", w.installAgain},
		{"doctor", w.doctor},
		{"sandbox and permissions", w.checkSandbox},
		{"stop and start the leader", w.stopLeader},
		{"restart", w.restart},
		{"reload", w.reload},
		{"rolling upgrade", w.upgrade},
		{"restore after a mistake", w.restoreMistake},
		{"kill", w.kill},
		{"hang", w.hang},
		{"all without power at once", w.powerCut},
		{"resolve all alerts", w.resolveAndCheck},
		{"all data is lost", w.disaster},
		{"uninstall", w.uninstall},
		{"the package for RHEL", w.rpmLifecycle},
		{"a cluster with a join token", w.closedCluster},
	} {
		began := time.Now()
		step.do()
		t.Logf("%-28s %5.1f s", step.name, time.Since(began).Seconds())
		if t.Failed() {
			return
		}
	}
}

func (w *world) boot() {
	for _, m := range w.machines {
		m.switchOn()
	}
	for _, m := range w.machines {
		m.awaitBoot()
	}
	w.machines[0].mustRun("ufw --force enable")
	w.machines[1].mustRun("systemctl enable -q --now firewalld && firewall-cmd --state")
	for _, m := range w.machines {
		m.copyIn(debOf(oldVersion))
		m.copyIn(debOf(newVersion))
	}
}

// failToInstall installs with an invalid configuration, and then with the port in use. Neither
// attempt may leave anything behind.
func (w *world) failToInstall() {
	m := w.machines[2]
	program := m.copyIn("tocsin-" + oldVersion)
	m.mustRun("mkdir /etc/tocsin && echo 'route: {receiver: nobody}' >/etc/tocsin/alertmanager.yml && chmod 755 /etc/tocsin")
	traces := func(after string) {
		w.t.Helper()
		found, _ := m.run("find /etc /usr/local /var -type f -not -path /etc/tocsin/alertmanager.yml -not -path /etc/tocsin-image | grep -i tocsin;" +
			" ls -d /var/lib/tocsin 2>/dev/null; getent passwd tocsin; systemctl --all --no-legend list-units tocsin.service")
		if strings.TrimSpace(found) != "" {
			w.t.Errorf("%s left behind:\n%s", after, found)
		}
		if mode := m.mustRun("stat -c '%a %G' /etc/tocsin"); mode != "755 root" {
			w.t.Errorf("after %s the directory that was there is %s", after, mode)
		}
	}
	if out, err := m.run(program + " install"); err == nil || !strings.Contains(out, "alertmanager.yml:1:") {
		w.t.Errorf("an install with a configuration that is not valid: %v\n%s", err, out)
	}
	traces("a bad configuration")

	m.mustRun("rm /etc/tocsin/alertmanager.yml")
	m.mustRun("systemd-run -q --unit=squatter python3 -m http.server 9093")
	m.mustRun("until curl -s -o /dev/null localhost:9093; do sleep 0.1; done")
	if out, err := m.run(program + " install"); err == nil || !strings.Contains(out, "rolled back") || !strings.Contains(out, "--web.listen-address") {
		w.t.Errorf("an install with the port taken: %v\n%s", err, out)
	}
	traces("a taken port")
	m.mustRun("systemctl stop squatter; rmdir /etc/tocsin")
}

// install follows the README: install the package, write the configuration, and run one command.
func (w *world) install() {
	for i, m := range w.machines {
		m.mustRun("apt-get install -q -y /root/" + debOf(oldVersion))
		if state := m.property("ActiveState"); state != "inactive" {
			w.t.Fatalf("the package alone started a node: it is %s", state)
		}
		m.write("/etc/tocsin/alertmanager.yml", w.config())
		out := m.mustRun(installLine)
		if i < 2 && !strings.Contains(out, "waiting for") {
			w.t.Errorf("%s does not name the missing peers:\n%s", m.name, out)
		}
	}
	w.awaitQuorum(w.machines...)
	w.fire("Installed")
	w.awaitNotified("firing", "Installed")
	if rules := w.machines[0].mustRun("ufw status"); len(linesContaining(rules, w.machines[1].ip)) != 2 || strings.Contains(rules, w.machines[0].ip) {
		w.t.Errorf("ufw's rules:\n%s", rules)
	}
	for _, where := range []string{"--permanent", ""} {
		if rules := w.machines[1].mustRun("firewall-cmd --list-rich-rules " + where); len(linesContaining(rules, "accept")) != 5 {
			w.t.Errorf("firewalld's rules %s:\n%s", where, rules)
		}
	}
}

// config returns the cluster's first configuration.
func (w *world) config() string {
	return fmt.Sprintf("route: {receiver: team, group_by: [alertname], group_wait: 1s, group_interval: 5s, repeat_interval: 4h}\n"+
		"receivers: [{name: team, webhook_configs: [{url: %q}]}]\n", w.sink.URL)
}

func (w *world) installAgain() {
	for _, m := range w.machines {
		pid := m.property("MainPID")
		out := m.mustRun(installLine)
		if strings.Contains(out, "done ") || len(linesContaining(out, "unchanged")) < 6 {
			w.t.Errorf("the second install did something:\n%s", out)
		}
		if now := m.property("MainPID"); now != pid {
			w.t.Errorf("the second install restarted %s", m.name)
		}
		m.mustRun("rm -f /tmp/before; ls -lR /etc/tocsin >/tmp/before; tocsin uninstall --dry-run; ls -lR /etc/tocsin | cmp - /tmp/before")
	}
}

// doctor checks that a new cluster has no findings. It ignores slow syncs, because the three
// machines share one disk.
func (w *world) doctor() {
	for _, m := range w.machines {
		out, _ := m.run("tocsin doctor -o json") // the exit code only summarizes the findings
		var found []doctor.Check
		if err := json.Unmarshal([]byte(out), &found); err != nil || len(found) == 0 {
			w.t.Errorf("doctor on %s: %v\n%s", m.name, err, out)
		}
		found = slices.DeleteFunc(found, func(c doctor.Check) bool { return c.Name == doctor.CheckSync && c.Result == doctor.Warn })
		if doctor.ExitCode(found) != 0 {
			w.t.Errorf("doctor on %s:\n%s", m.name, out)
		}
	}
}

// checkSandbox checks the unit with systemd-analyze, and the file permissions.
func (w *world) checkSandbox() {
	m := w.machines[0]
	if out := m.mustRun("systemd-analyze verify --man=no tocsin.service 2>&1"); out != "" {
		w.t.Errorf("systemd-analyze verify:\n%s", out)
	}
	m.mustRun("systemd-analyze security --no-pager --threshold=20 tocsin.service")
	for path, want := range map[string]string{
		"/etc/tocsin": "750 root:tocsin", "/etc/tocsin/tocsin.env": "640 root:tocsin",
		"/var/lib/tocsin": "700 tocsin:tocsin", "/var/lib/tocsin/state.db": "600 tocsin:tocsin",
	} {
		if got := m.mustRun("stat -c '%a %U:%G' " + path); got != want {
			w.t.Errorf("%s is %s, want %s", path, got, want)
		}
	}
	m.mustRun("test -e /usr/share/man/man1/tocsin-install.1 -a -e /usr/share/bash-completion/completions/tocsin")
}

// stopLeader checks that the leader transfers leadership on stop, and that the other nodes keep
// notifying.
func (w *world) stopLeader() {
	m := w.leader()
	w.fire("WhileStopping")
	began := time.Now()
	m.mustRun("systemctl stop tocsin")
	if took := time.Since(began); took > 30*time.Second {
		w.t.Errorf("the stop took %v", took)
	}
	if result := m.property("Result"); result != "success" {
		w.t.Errorf("the service ended with %s", result)
	}
	if out := m.mustRun("journalctl --no-pager -q -u tocsin"); len(linesContaining(out, "Transferred leadership")) == 0 {
		w.t.Error("the leader did not hand over")
	}
	w.fire("WithoutOne")
	w.awaitNotified("firing", "WhileStopping", "WithoutOne")
	m.mustRun("systemctl start tocsin")
	w.awaitQuorum(w.machines...)
}

func (w *world) restart() {
	for _, m := range w.machines {
		w.fire("RestartOf" + m.name)
		m.mustRun("systemctl restart tocsin")
		w.awaitQuorum(w.machines...)
		w.awaitNotified("firing", "RestartOf"+m.name)
	}
}

// reload changes the configuration on one machine and checks that all nodes run it.
func (w *world) reload() {
	w.machines[1].mustRun("sed -i 's/repeat_interval: 4h/repeat_interval: 5h/' /etc/tocsin/alertmanager.yml && systemctl reload tocsin")
	for _, m := range w.machines {
		w.awaitOutput(m, "tocsin config show", "repeat_interval: 5h")
	}
	w.checkReloadFails(w.machines[0], "true", "after the file was last changed")
	w.checkReloadFails(w.machines[1], "sed -i 's/receiver: team/receiver: nobody/' /etc/tocsin/alertmanager.yml", "alertmanager.yml:1:")
	w.machines[1].mustRun("sed -i 's/receiver: nobody/receiver: team/' /etc/tocsin/alertmanager.yml && systemctl reload tocsin")
}

// checkReloadFails runs edit, and checks that systemctl reload then fails with why in the journal.
func (w *world) checkReloadFails(m *machine, edit, why string) {
	w.t.Helper()
	if out, err := m.run(edit + " && systemctl reload tocsin"); err == nil {
		w.t.Errorf("%s reported a rejected reload as successful: %s", m.name, out)
	}
	w.awaitOutput(m, "journalctl -u tocsin -n 20 -o cat", why)
	w.awaitOutput(m, "tocsin config show", "repeat_interval: 5h")
}

// upgrade upgrades the machines one at a time.
func (w *world) upgrade() {
	for _, m := range w.machines {
		w.fire("UpgradeOf" + m.name)
		m.mustRun("apt-get install -q -y /root/" + debOf(newVersion))
		w.awaitQuorum(w.machines...)
		st, err := m.status()
		if err != nil || st.Build.Version != newVersion {
			w.t.Fatalf("%s runs %q after the upgrade to %s: %v", m.name, st.Build.Version, newVersion, err)
		}
		if out := m.mustRun("grep -c repeat_interval /etc/tocsin/alertmanager.yml; grep cluster.peer= /etc/tocsin/tocsin.env"); out == "" {
			w.t.Errorf("%s has lost its configuration", m.name)
		}
	}
	for _, m := range w.machines {
		w.awaitNotified("firing", "UpgradeOf"+m.name)
	}
}

// restoreMistake takes a backup, makes changes, and restores the backup.
func (w *world) restoreMistake() {
	m := w.machines[0]
	m.mustRun("tocsin snapshot save /root/backup && tocsin snapshot inspect /root/backup")
	w.machines[1].mustRun("tocsin silence add Mistake -d 1h -c 'a mistake'")
	w.machines[2].mustRun("sed -i 's/repeat_interval: 4h/repeat_interval: 6h/' /etc/tocsin/alertmanager.yml && systemctl reload tocsin")
	w.awaitOutput(w.machines[0], "tocsin config show", "repeat_interval: 6h")
	m.mustRun("tocsin snapshot restore /root/backup --yes")
	for _, m := range w.machines {
		w.awaitOutput(m, "tocsin config show", "repeat_interval: 5h")
		if out := m.mustRun("tocsin silence query"); strings.Contains(out, "Mistake") {
			w.t.Errorf("the silence is still there on %s:\n%s", m.name, out)
		}
	}
}

// awaitOutput repeats a command until its output contains word.
func (w *world) awaitOutput(m *machine, line, word string) {
	w.t.Helper()
	var out string
	if !testkit.Eventually(waitTimeout, 100*time.Millisecond, func() bool {
		out, _ = m.run(line)
		return strings.Contains(out, word)
	}) {
		w.t.Fatalf("%s# %s does not contain %q:\n%s", m.name, line, word, out)
	}
}

// disaster deletes all data directories and restores the cluster from a backup.
func (w *world) disaster() {
	first := w.machines[0]
	first.mustRun("tocsin silence add Planned -d 1h -c 'kept by the backup' && tocsin snapshot save /root/last")
	for _, m := range w.machines {
		m.mustRun("systemctl stop tocsin; rm -rf /var/lib/tocsin/*")
	}
	first.mustRun("tocsin snapshot restore /root/last --storage.path=/var/lib/tocsin")
	for _, m := range w.machines {
		m.mustRun("systemctl start tocsin")
	}
	w.awaitQuorum(w.machines...)
	for _, m := range w.machines {
		w.awaitOutput(m, "tocsin silence query", "Planned")
	}
	w.fire("AfterTheDisaster")
	w.awaitNotified("firing", "AfterTheDisaster")
	w.resolveAll()
	w.awaitNotified("resolved", "AfterTheDisaster")
	w.checkNotifiedOnce()
}

// kill checks that systemd restarts a killed node.
func (w *world) kill() {
	m := w.leader()
	pid := m.property("MainPID")
	m.mustRun("kill -KILL " + pid)
	w.fire("WhileKilled")
	w.awaitRestart(m, pid)
	w.awaitQuorum(w.machines...)
	w.awaitNotified("firing", "WhileKilled")
}

// hang checks that the systemd watchdog restarts a suspended node.
func (w *world) hang() {
	w.awaitSettled()
	m := w.leader()
	pid := m.property("MainPID")
	m.mustRun("kill -STOP " + pid)
	w.fire("WhileHung")
	w.awaitRestart(m, pid)
	if out := m.mustRun("journalctl --no-pager -q -u tocsin"); len(linesContaining(out, "Watchdog timeout")) == 0 {
		w.t.Error("it was not the watchdog that found out")
	}
	w.awaitQuorum(w.machines...)
	w.awaitNotified("firing", "WhileHung")
}

func (w *world) awaitRestart(m *machine, pid string) {
	w.t.Helper()
	if !testkit.Eventually(waitTimeout, 200*time.Millisecond, func() bool {
		now := m.property("MainPID")
		return now != pid && now != "0" && m.property("ActiveState") == "active"
	}) {
		w.t.Fatalf("systemd has not started %s again", m.name)
	}
}

// powerCut cuts the power of all machines at once and boots them again.
func (w *world) powerCut() {
	w.awaitSettled()
	for _, m := range w.machines {
		m.cutPower()
	}
	for _, m := range w.machines {
		m.switchOn()
	}
	for _, m := range w.machines {
		m.awaitBoot()
	}
	w.awaitQuorum(w.machines...)
	w.fire("AfterThePowerCut")
	w.awaitNotified("firing", "AfterThePowerCut")
}

// resolveAndCheck resolves all alerts and checks the notification counts.
func (w *world) resolveAndCheck() {
	w.resolveAll()
	w.awaitNotified("resolved", w.names...)
	w.checkNotifiedOnce()
}

// checkNotifiedOnce checks that every alert was notified once as firing and once as resolved.
func (w *world) checkNotifiedOnce() {
	w.t.Helper()
	for _, name := range w.names {
		for _, status := range []string{"firing", "resolved"} {
			if n := w.notificationCount(name, status); n != 1 {
				w.t.Errorf("notified %d times that %s is %s, want once", n, name, status)
			}
		}
	}
}

// uninstall removes one machine from the cluster. Its data must remain until it is purged.
func (w *world) uninstall() {
	m := w.machines[2]
	m.mustRun("tocsin uninstall && tocsin uninstall | grep -c '^unchanged'")
	m.mustRun("apt-get remove -q -y tocsin; test ! -e /usr/bin/tocsin && test -s /var/lib/tocsin/state.db && test -e /etc/tocsin/tocsin.env")
	if st, err := w.machines[0].status(); err != nil || st.Cluster.Quorum.Voters != 2 || !st.Cluster.Quorum.Held {
		w.t.Errorf("after the uninstall: %+v, %v", st.Cluster, err)
	}

	// Install and upgrade without a package.
	m.mustRun("rm -rf /var/lib/tocsin")
	for _, version := range []string{oldVersion, newVersion} {
		m.mustRun(strings.Replace(installLine, "tocsin", m.copyIn("tocsin-"+version), 1))
		w.awaitQuorum(w.machines...)
		if st, err := m.status(); err != nil || st.Build.Version != version {
			w.t.Errorf("version %s was installed, %q runs: %v", version, st.Build.Version, err)
		}
	}
	m.mustRun("tocsin uninstall --purge --confirm node3")
	if out := m.mustRun("find / -xdev -iname '*tocsin*' -not -path '/root/*' -not -path '/proc/*' -not -path '/etc/tocsin-image' -not -path '*/dpkg/*'; getent passwd tocsin || true"); out != "" {
		w.t.Errorf("the purge left behind:\n%s", out)
	}
}
