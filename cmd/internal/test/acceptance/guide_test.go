//go:build system

package acceptance_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// guide says how to follow the commands of a text. A command that has no step runs on node1, and
// must succeed and print the output that the text shows.
type guide struct {
	// nodes is the size of the cluster that runs before the first command.
	nodes int
	// routes are the child routes in guideConfig, and extensions is the text of tocsin.yml.
	routes, extensions string
	// covered matches the parts of the text that another test runs.
	covered *regexp.Regexp
	// steps are in the order of the text.
	steps []step
}

// step applies to the next command line that contains command.
type step struct {
	command string
	// skip is the reason why the command is not run.
	skip string
	// with replaces command in the line, for example to fill in a placeholder.
	with string
	// on lists the machines that run the command.
	on string
	// before does what the text describes only in words.
	before []action
	exit   int
	// varies is a regular expression for parts of the shown output that may differ.
	varies string
	// want must be in the output of the command or, if it is set, in that of then.
	then, want string
}

// after returns s with further preparations, which come first.
func (s step) after(actions ...action) step {
	s.before = slices.Concat(actions, s.before)
	return s
}

type action func(*reader)

// reader follows a guide. All machines share one directory, which is also their /etc/tocsin.
type reader struct {
	*deployment
	blocks []string
	// flags holds what `tocsin install` has configured on each machine.
	flags map[string][]string
}

// guideConfig quotes its timers, so that localize keeps them.
const guideConfig = `route:
  receiver: oncall
  group_by: [alertname]
  group_wait: "0s"
  group_interval: "5m"
  routes: [%s]
inhibit_rules:
  - {source_matchers: [alertname="NodeDown"], target_matchers: [severity="warning"], equal: [instance]}
time_intervals: [{name: weekends, time_intervals: [{weekdays: ["sunday:saturday"]}]}]
receivers:
  - {name: blackhole}
  - {name: tickets, webhook_configs: [{url: "https://hooks.example.com/tickets", timeout: 1s}]}
`

func (g guide) follow(t *testing.T, text string) {
	if g.covered != nil {
		text = g.covered.ReplaceAllString(text, "")
	}
	r := &reader{deployment: newDeployment(t), flags: map[string][]string{}}
	r.blocks, _ = testkit.Code(text)
	config := fmt.Sprintf(guideConfig, g.routes)
	for name := range strings.FieldsSeq("oncall leads web shop dba ann db-chat db-pager") {
		config += fmt.Sprintf("  - {name: %s, webhook_configs: [{url: \"https://hooks.example.com/%s\"}]}\n", name, strings.TrimPrefix(name, "db-"))
	}
	file("alertmanager.yml", config)(r)
	if g.extensions != "" {
		file("tocsin.yml", g.extensions)(r)
	}
	if machines := strings.Fields("node1 node2 node3")[:g.nodes]; g.nodes > 0 {
		r.runOn(machines, "tocsin install --peers "+strings.Join(machines, ","))
		voters(g.nodes)(r)
	}

	steps := g.steps
	for _, block := range r.blocks {
		for _, e := range testkit.Examples(block) {
			var s step
			if len(steps) > 0 && strings.Contains(e.Line, steps[0].command) {
				s, steps = steps[0], steps[1:]
			}
			r.take(s, e)
		}
	}
	if len(steps) > 0 {
		t.Errorf("the text has no command for the step %q", steps[0].command)
	}
}

func (r *reader) take(s step, e testkit.Example) {
	if s.skip != "" {
		r.t.Logf("not run: %s: %s", e.Line, s.skip)
		return
	}
	for _, prepare := range s.before {
		prepare(r)
	}
	if s.with != "" {
		e.Line = strings.Replace(e.Line, s.command, s.with, 1)
	}
	if s.varies != "" {
		e.Output = regexp.MustCompile(s.varies).ReplaceAllString(e.Output, "…")
	}
	machines := strings.Fields(cmp.Or(s.on, "node1"))
	if s.then == "" {
		r.check(machines, e.Line, s.exit, e.Output, s.want)
		return
	}
	r.check(machines, e.Line, s.exit, e.Output, "")
	shows(s.then, s.want)(r)
}

var (
	// query matches commands that change nothing, and so can be repeated until the cluster is ready.
	query = regexp.MustCompile(`^(sudo )?tocsin (why|status|deliveries|report|doctor|config plan|raft list-peers|silence query|\w+ list)\b`)
	// variable matches the parts of an output that differ between runs: omissions, numbers with
	// their units, IDs, dates, Raft roles and the user. There may also be more lines.
	variable = regexp.MustCompile(`…|\n|\b(in )?[0-9a-f]*\d[\w.:-]*( (ms|s|min|h)\b)?|Etc/|\b(Mon|Sat|Sun|Dec|leader|follower|voter|root)\b`)
)

// check runs a command line. Apart from its variable parts, shown must appear in the output.
func (r *reader) check(machines []string, line string, wantExit int, shown, want string) {
	var timeout time.Duration
	if query.MatchString(line) {
		timeout = waitTimeout
	}
	var out, problem string
	if !testkit.Eventually(timeout, 300*time.Millisecond, func() bool {
		var exit int
		out, exit = r.runOn(machines, line)
		// The findings of doctor, and so its exit code, depend on the machine and its load.
		isDiagnosis := strings.Contains(out, " passed") || exit == 1 && strings.Contains(out, "FINDING") // --all prints no count
		if exit != wantExit && !(strings.Contains(line, "tocsin doctor") && isDiagnosis) {
			problem = fmt.Sprintf("exit code %d, want %d", exit, wantExit)
			return false
		}
		missing := cmp.Or(firstMissing(out, variable.Split(shown, -1)), firstMissing(out, strings.Split(want, "…")))
		problem = fmt.Sprintf("the output lacks %q", missing)
		return missing == ""
	}) {
		r.t.Fatalf("%s: %s: %s:\n%s", machines, line, problem, out)
	}
}

// firstMissing returns the first of parts that does not follow the previous one in text, or "". It
// ignores differences in spacing.
func firstMissing(text string, parts []string) string {
	text = strings.Join(strings.Fields(text), " ")
	for _, part := range parts {
		part = strings.Join(strings.Fields(part), " ")
		var ok bool
		if _, text, ok = strings.Cut(text, part); !ok {
			return part
		}
	}
	return ""
}

var (
	startsNode  = regexp.MustCompile(`tocsin (install|server)|systemctl (start|enable|restart)`)
	stopsNode   = regexp.MustCompile(`systemctl (stop|disable)`)
	machineName = regexp.MustCompile(`\bnode\d\b`)
	joinToken   = regexp.MustCompile(`--join-token-file (\S+)`)
)

// runOn runs a command line on each machine until it fails, and returns the last output and exit
// code. In place of systemd, it starts and stops processes. Package machines tests the real service.
func (r *reader) runOn(machines []string, line string) (out string, exit int) {
	switch {
	case startsNode.MatchString(line):
		r.start(machines, line)
	case stopsNode.MatchString(line):
		for _, machine := range machines {
			r.nodes[machine].Terminate(r.t, waitTimeout)
		}
	default:
		for _, machine := range machines {
			out, exit = r.shell(machine, line)
			if exit != 0 {
				break
			}
		}
	}
	return out, exit
}

func (r *reader) shell(machine, line string) (out string, exit int) {
	line = fmt.Sprintf("cd %q && export TOCSIN_ADDRESS=unix:///var/lib/tocsin/admin.sock TOCSIN_TOKEN_FILE= SUDO_USER=ann TZ=UTC && %s",
		r.path("node", ""), strings.TrimPrefix(line, "sudo "))
	out, err := r.run(machine, strings.NewReplacer("/var/lib/tocsin", r.path(machine, ""), "join node1", "join "+r.host("node1"),
		"systemctl reload tocsin", "tocsin config reload").Replace(line))
	out = strings.ReplaceAll(out, r.path(machine, ""), "/var/lib/tocsin")
	if failure, ok := errors.AsType[*exec.ExitError](err); ok {
		return out, failure.ExitCode()
	} else if err != nil {
		r.t.Fatal(err)
	}
	return out, 0
}

// start starts or restarts nodes. It takes their peers and join token from line, if it names any.
func (r *reader) start(machines []string, line string) {
	var flags []string
	if peers := machineName.FindAllString(line, -1); len(peers) > 1 {
		for _, peer := range peers {
			flags = append(flags, "--cluster.peer="+r.host(peer)+":9094")
		}
	}
	if m := joinToken.FindStringSubmatch(line); m != nil {
		flags = append(flags, "--cluster.join-token-file="+r.path("node", m[1]))
	}
	var started []*testkit.Node
	for _, machine := range machines {
		if flags != nil {
			r.flags[machine] = flags
		}
		o := r.options(machine)
		o.Dir, o.NoWait = r.path(machine, ""), true
		o.Flags = slices.Concat(o.Flags, r.flags[machine], []string{"--cluster.peer-name=" + machine, "--log.level=info"})
		if err := os.MkdirAll(o.Dir, 0o700); err != nil {
			r.t.Fatal(err)
		}
		if n := r.nodes[machine]; n != nil && n.Running() {
			n.Terminate(r.t, waitTimeout)
		}
		if !strings.Contains(line, "--no-start") {
			r.nodes[machine] = testkit.Launch(r.t, o)
			started = append(started, r.nodes[machine])
		}
	}
	for _, n := range started {
		n.AwaitListening(r.t)
	}
}

// do returns its arguments. It shortens the table of guides.
func do(actions ...action) []action { return actions }

// on runs a command line, which must succeed.
func on(machines, line string) action {
	return func(r *reader) { r.check(strings.Fields(machines), line, 0, "", "") }
}

func sh(line string) action { return on("node1", line) }

// shows runs a command line on node1. Its output must contain want, in which "…" matches any text.
func shows(line, want string) action {
	return func(r *reader) { r.check([]string{"node1"}, line, 0, "", want) }
}

func file(name, text string) action {
	return func(r *reader) {
		if err := os.MkdirAll(r.path("node", ""), 0o700); err != nil {
			r.t.Fatal(err)
		}
		putFile(r.t, r.path("node", ""), name, r.localize("node", text))
	}
}

// fileFromText writes the first code block that begins with prefix to a file.
func fileFromText(name, prefix string) action {
	return func(r *reader) {
		i := slices.IndexFunc(r.blocks, func(block string) bool { return strings.HasPrefix(block, prefix) })
		if i < 0 {
			r.t.Fatalf("no code block begins with %q", prefix)
		}
		file(name, r.blocks[i])(r)
	}
}

// edit applies a sed script to alertmanager.yml.
func edit(script string) action { return sh("sed -i '" + script + "' alertmanager.yml") }

// fire posts an alert, given as "NAME LABEL=VALUE…", to node1.
func fire(alert string) action { return post(firingAlert, alert) }

func post(build func(string, ...string) testkit.APIAlert, alert string) action {
	return func(r *reader) {
		words := strings.Fields(strings.ReplaceAll(alert, "=", " "))
		if response := r.nodes["node1"].PostAlerts(build(words[0], words[1:]...)); response.Code != http.StatusOK {
			r.t.Fatalf("post %s: %v", alert, response)
		}
	}
}

// keepFiring posts an alert to the machines every second until the test ends, as Prometheus would.
func keepFiring(r *reader) {
	var wg sync.WaitGroup
	r.t.Cleanup(wg.Wait)
	for machine := range r.nodes {
		socket := r.path(machine, "admin.sock") // the API may be closed
		client := &http.Client{Timeout: time.Second, Transport: &http.Transport{
			DisableKeepAlives: true,
			DialContext:       func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) },
		}}
		wg.Go(func() {
			for ctx := r.t.Context(); ctx.Err() == nil; time.Sleep(time.Second) {
				if resp, err := client.Post("http://localhost/api/v2/alerts", "application/json", strings.NewReader(`[{"labels": {"alertname": "Watchdog"}}]`)); err == nil {
					resp.Body.Close()
				}
			}
		})
	}
}

// notified waits until node1 has recorded a notification of the alert to the receiver.
func notified(receiver, alert string) action {
	return func(r *reader) {
		r.awaitNotification(receiver, alert, "firing")
		(&testkit.Cluster{Nodes: []*testkit.Node{r.nodes["node1"]}}).AwaitSettled(r.t, waitTimeout)
	}
}

func respond(receiver string, code int) action {
	return func(r *reader) { r.sinks[receiver].RespondWith(code) }
}

func kill(machines string) action {
	return func(r *reader) {
		for machine := range strings.FieldsSeq(machines) {
			r.nodes[machine].Kill()
		}
	}
}

// voters waits until every running node is ready and counts n voters.
func voters(n int) action {
	return func(r *reader) {
		c := &testkit.Cluster{}
		for _, node := range r.nodes {
			c.Nodes = append(c.Nodes, node)
		}
		c.AwaitVoters(r.t, n, waitTimeout)
		for _, node := range c.Running() {
			ready(node.Name)(r)
		}
	}
}

// ready waits until the nodes are ready and have the configuration of a cluster.
func ready(machines string) action {
	return func(r *reader) {
		for machine := range strings.FieldsSeq(machines) {
			r.await(machine+" is ready", func() bool {
				rev, _ := r.nodes[machine].Metric("tocsin_config_rev")
				return rev > 0 && r.nodes[machine].Get("/-/ready").Code == http.StatusOK
			})
		}
	}
}

// startAlertmanager starts an Alertmanager with one silence on the machine am1.
func startAlertmanager(r *reader) {
	file("old.yml", "{route: {receiver: old}, receivers: [{name: old, webhook_configs: [{url: 'http://old.test'}]}]}")(r)
	testkit.StartNode(r.t, testkit.NodeOptions{Name: "alertmanager", Program: testkit.NeedTool(r.t, "prometheus-alertmanager"), Flags: []string{
		"--config.file=" + r.path("node", "old.yml"), "--web.listen-address=" + r.host("am1") + ":9093", "--cluster.listen-address=",
	}}).MustSilence(r.t, testkit.NewSilence("alertname", "Migrated", time.Hour))
}
