//go:build system

package machines_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

// TestChosenPaths runs a node under the shipped unit, with every path moved. The user tocsin can do all
// of this outside the unit, so the sandbox must deny nothing.
func TestChosenPaths(t *testing.T) {
	t.Parallel()
	needMachines(t)
	s := newFixtureIn(t, t.TempDir())
	m := s.machines[0]
	volume, err := fault.MountVolume(m.path("/data"))
	m.must(err)
	t.Cleanup(func() { m.must(volume.Close()) })
	s.powerOn()
	m.installPackage(strings.Replace(s.config(), fmt.Sprintf("url: %q", s.sink.URL), "url_file: /home/ops/url", 1) +
		"event_recorder: {file_outputs: [{name: events, path: /usr/local/tocsin/events.jsonl}]}\n")
	m.mustRun("install -d -o tocsin -g tocsin -m 700 /data /home/ops /usr/local/tocsin /var/tmp/backups && echo " + s.sink.URL + " >/home/ops/url")
	m.mustRun(`sed -i 's|^TOCSIN_OPTIONS=.*|TOCSIN_OPTIONS="--storage.path=/data --enable-feature=event-recorder --auto-gomemlimit"|' /etc/tocsin/tocsin.env && tocsin install`)

	// With a name from DHCP, systemd reads the unit before the machine has its name.
	m.mustRun("hostname unnamed && systemctl daemon-reload && hostname " + m.name)
	trace := filepath.Join(t.TempDir(), "trace")
	tracer := testkit.Start(t, testkit.Spec{Name: "strace", Argv: []string{
		testkit.NeedTool(t, "strace"), "-f", "-Z", "-Y", "-e", "signal=none", "-o", trace, "-p", strconv.Itoa(m.initPID()),
	}})
	if _, ok := tracer.Log.Wait(waitTimeout, testkit.Containing("attached")); !ok {
		t.Fatalf("strace has not attached: %s", tracer.Log.Text())
	}
	m.mustRun("systemctl restart tocsin")
	s.awaitQuorum(m)
	s.fire("Works")
	s.awaitNotified("firing", "Works")
	m.mustRun("tocsin silence add Planned -d 1h -c 'outlives a restart' && tocsin snapshot schedule --every 1h --dir /var/tmp/backups")
	s.awaitOutput(m, "ls /var/tmp/backups", ".snapshot")
	m.mustRun("tocsin why Works && tocsin snapshot save /root/backup && tocsin snapshot restore /root/backup --yes && curl -fs localhost:9093/metrics")
	if out, _ := m.run("tocsin doctor --all"); !strings.Contains(out, "disk speed") || strings.Contains(out, "mincore") {
		t.Errorf("doctor has not examined the machine, or misses mincore:\n%s", out)
	}
	m.mustRun("rm -rf /tmp/* && systemctl reload tocsin && systemctl stop tocsin && test -s /usr/local/tocsin/events.jsonl")
	tracer.Signal(t, syscall.SIGTERM)
	tracer.Wait(waitTimeout)
	checkNoDeniedCall(t, trace)

	m.mustRun("systemctl start tocsin")
	s.awaitQuorum(m)
	s.awaitOutput(m, "tocsin silence query", "Planned")
	if st, err := m.status(); err != nil || st.Node.Name != m.name {
		t.Errorf("the node is named %q (%v), want %s", st.Node.Name, err, m.name)
	}
	checkTimerSlack(m, time.Millisecond)
	s.hangVolume(m, volume)
	s.denySystemCalls(m)
	checkUnlistableSecretsDir(m)
	m.mustRun("mount -t tmpfs volume /var/lib/tocsin && touch /var/lib/tocsin/state.db && tocsin uninstall --purge --confirm node1")
	m.mustRun("test ! -e /var/lib/tocsin/state.db && test -s /data/state.db && getent passwd tocsin")
}

// failedCall matches a line of strace about a call that the server was not allowed to make.
var failedCall = regexp.MustCompile(`(?m)^\d+<tocsin> +(?:<\.\.\. )?(\w+).* = -1 (?:EPERM|EACCES|EROFS|EAFNOSUPPORT) .*`)

func checkNoDeniedCall(t *testing.T, trace string) {
	t.Helper()
	text, err := os.ReadFile(trace)
	if err != nil || !strings.Contains(string(text), "<tocsin>") {
		t.Fatalf("the trace has no call of the node (%v)", err)
	}
	denied := map[string]string{}
	for _, call := range failedCall.FindAllStringSubmatch(string(text), -1) {
		denied[call[1]] = call[0]
	}
	delete(denied, "epoll_ctl")    // refuses every regular file
	delete(denied, "rt_sigreturn") // has no result of its own
	for _, line := range denied {
		t.Errorf("denied call: %s", line)
	}
}

// hangVolume checks that a node keeps notifying if its volume hangs, and its files are not cached.
func (s *fixture) hangVolume(m *machine, volume *fault.Volume) {
	pid := m.hostPID("tocsin")
	m.must(volume.Hang())
	defer func() { m.must(volume.Resume()) }()
	m.must((&fault.Volume{Dir: "/data"}).DropPages(pid)) // the process knows it by this path
	if r := testkit.NewClient("http://" + m.ip + ":9093").Get("/api/tocsin/v1/deliveries"); r.Code != http.StatusServiceUnavailable {
		s.t.Fatalf("reading the history from a hung volume: %v, want 503", r)
	}
	s.fire("Hung")
	s.awaitNotified("firing", "Hung")
}

// hostPID returns the host's PID of the service that runs the given program.
func (m *machine) hostPID(program string) int {
	m.t.Helper()
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", m.initPID()))
	m.must(err)
	for child := range strings.FieldsSeq(string(children)) {
		if name, _ := os.ReadFile("/proc/" + child + "/comm"); string(name) == program+"\n" {
			pid, err := strconv.Atoi(child)
			m.must(err)
			return pid
		}
	}
	m.t.Fatalf("%s does not run %s", m.name, program)
	return 0
}

// checkTimerSlack checks the timer slack of each of the node's threads.
func checkTimerSlack(m *machine, want time.Duration) {
	m.t.Helper()
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", m.hostPID("tocsin")))
	m.must(err)
	for _, thread := range threads {
		slack, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
		m.must(err)
		if got := strings.TrimSpace(string(slack)); got != strconv.FormatInt(want.Nanoseconds(), 10) {
			m.t.Errorf("thread %s has a timer slack of %s ns, want %v", thread.Name(), got, want)
		}
	}
}

// denySystemCalls checks that a node runs under a stricter unit. It must say that its guard against hung volumes is
// off. Without prctl, it keeps Linux's default timer slack.
func (s *fixture) denySystemCalls(m *machine) {
	m.mustRun("mkdir -p /etc/systemd/system/tocsin.service.d")
	m.write("/etc/systemd/system/tocsin.service.d/strict.conf", "[Service]\nSystemCallFilter=~mincore prctl\n")
	m.mustRun("systemctl daemon-reload && systemctl restart tocsin")
	for _, line := range []string{"journalctl -q -o cat -u tocsin", "tocsin doctor"} {
		s.awaitOutput(m, line+" | tr -s ' \\n' ' '", "mincore: operation not permitted")
	}
	checkTimerSlack(m, 50*time.Microsecond)
}

// checkUnlistableSecretsDir uses the mode with which sops-nix creates a directory of secrets.
func checkUnlistableSecretsDir(m *machine) {
	m.mustRun("install -d -m 751 /srv/db && install -d /srv/config/teams && install -o tocsin /home/ops/url /srv/db/url")
	m.write("/srv/config/alertmanager.yml", "route: {receiver: ops}\nreceivers: [{name: ops}]\n")
	m.write("/srv/config/tocsin.yml", "teams: {db: {matchers: [team=db], secrets_dir: /srv/db}}\n")
	m.write("/srv/config/teams/db.yml", "route: {receiver: dba}\nreceivers: [{name: dba, webhook_configs: [{url_file: url}]}]\n")
	if out, err := m.run("runuser -u tocsin tocsin config check /srv/config"); err == nil || !strings.Contains(out, "secrets_dir /srv/db: permission denied") {
		m.t.Errorf("config check: %v, want an error that names the directory:\n%s", err, out)
	}
}

// TestTrialOnOneMachine starts three nodes with the flags that people use for a first trial of Alertmanager.
func TestTrialOnOneMachine(t *testing.T) {
	t.Parallel()
	needMachines(t)
	s := newFixtureIn(t, t.TempDir())
	m := s.machines[0]
	s.powerOn()
	m.write("/root/alertmanager.yml", s.config())
	program := m.copyIn("tocsin-" + oldVersion)
	for i := range 3 {
		m.mustRun(fmt.Sprintf("systemd-run -q %s server --config.file=/root/alertmanager.yml --storage.path=/root/data%d --web.listen-address=:9%[2]d93 "+
			"--cluster.listen-address=0.0.0.0:9%[2]d94 --cluster.advertise-address=0.0.0.0:9%[2]d93 "+
			"--cluster.peer=localhost:9094 --cluster.peer=127.0.0.1:9194 --cluster.peer=0.0.0.0:9294", program, i))
	}
	s.awaitOutput(m, program+" status --address http://localhost:9293", "3 of 3 nodes up")
}
