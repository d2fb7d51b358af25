//go:build system

package acceptance_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/cmd/tocsin/docs"
)

// deployment runs the examples of a help topic. Each example begins with a comment line, either "#
// FILE in CLUSTER" or "# on MACHINE". Examples are used verbatim, except that machines become
// loopback addresses, receivers become sinks, group timers become one second, and `tocsin install`
// starts processes without systemd.
type deployment struct {
	t        *testing.T
	dir      string
	hosts    map[string]string
	sinks    map[string]*testkit.Sink
	nodes    map[string]*testkit.Node
	clusters map[string]*testkit.Cluster
}

// waitTimeout limits the wait for an event. It allows for a busy machine.
const waitTimeout = time.Minute

var (
	example        = regexp.MustCompile(`(?m)^    # (?:/etc/tocsin/(\S+) (?:in|on each)|on) (.+)\n((?:    .*\n)+)`)
	exampleAddress = regexp.MustCompile(`[a-z]+\d:9093`)
	exampleHook    = regexp.MustCompile(`https://hooks\.example\.com/\w+`)
	exampleWait    = regexp.MustCompile(`(group_wait|group_interval): \w+`)
	examplePeers   = regexp.MustCompile(`--peers (\S+)`)
	topicHeading   = regexp.MustCompile(`(?m)^(#+) (.+)$`)
	notInAnchor    = regexp.MustCompile(`[^\pL\pN _-]`)
)

func newDeployment(t *testing.T) *deployment {
	t.Helper()
	testkit.SkipOracle(t, 0, "Tocsin's help")
	return &deployment{t, t.TempDir(), map[string]string{}, map[string]*testkit.Sink{}, map[string]*testkit.Node{}, map[string]*testkit.Cluster{}}
}

// topicText returns the text of "topic", or for "topic#anchor" that of one section with its
// subsections.
func topicText(t *testing.T, target string) string {
	t.Helper()
	name, anchor, _ := strings.Cut(target, "#")
	topic, err := docs.Find(name)
	if err != nil {
		t.Fatal(err)
	}
	if anchor == "" {
		return topic.Text
	}
	start, level := 0, 0
	for _, m := range topicHeading.FindAllStringSubmatchIndex(topic.Text, -1) {
		depth, title := m[3]-m[2], strings.ToLower(topic.Text[m[4]:m[5]])
		if depth <= level {
			return topic.Text[start:m[0]]
		}
		if level == 0 && strings.ReplaceAll(notInAnchor.ReplaceAllString(title, ""), " ", "-") == anchor {
			start, level = m[0], depth
		}
	}
	if level == 0 {
		t.Fatalf("the topic %s has no heading with the anchor %q", name, anchor)
	}
	return topic.Text[start:]
}

// followTopic runs the examples of "topic" or "topic#anchor" in order. changes holds pairs of old
// and new text to replace first.
func followTopic(t *testing.T, topic string, changes ...string) *deployment {
	t.Helper()
	d := newDeployment(t)
	d.follow(topic, changes...)
	return d
}

// follow is followTopic for a deployment that the test has prepared.
func (d *deployment) follow(topic string, changes ...string) {
	d.t.Helper()
	examples := example.FindAllStringSubmatch(strings.NewReplacer(changes...).Replace(topicText(d.t, topic)), -1)
	if len(examples) == 0 {
		d.t.Fatalf("%s has no examples", topic)
	}
	for _, m := range examples {
		file, where, text := m[1], m[2], strings.ReplaceAll("\n"+m[3], "\n    ", "\n")[1:]
		for place := range strings.SplitSeq(where, " and ") {
			if file != "" {
				d.write(strings.TrimPrefix(place, "every "), file, text)
				continue
			}
			for line := range strings.Lines(text) {
				d.mustRun(place, line)
			}
		}
	}
}

func clusterOf(machine string) string { return strings.TrimRight(machine, "0123456789") }

func (d *deployment) host(machine string) string {
	if d.hosts[machine] == "" {
		d.hosts[machine] = testkit.Loopback()
	}
	return d.hosts[machine]
}

// localize adapts an example to this machine. All clusters share the token files.
func (d *deployment) localize(cluster, text string) string {
	text = exampleWait.ReplaceAllString(text, "$1: 1s")
	text = exampleAddress.ReplaceAllStringFunc(text, func(a string) string { return d.host(strings.TrimSuffix(a, ":9093")) + ":9093" })
	text = exampleHook.ReplaceAllStringFunc(text, func(url string) string {
		name := filepath.Base(url)
		if d.sinks[name] == nil {
			d.sinks[name] = testkit.NewSink(d.t, name)
		}
		return d.sinks[name].URL
	})
	return strings.NewReplacer("/etc/tocsin/alertmanager.yml", d.path(cluster, "alertmanager.yml"),
		"/etc/tocsin/tocsin.yml", d.path(cluster, "tocsin.yml"), "/etc/tocsin", d.dir).Replace(text)
}

func (d *deployment) path(cluster, file string) string { return filepath.Join(d.dir, cluster, file) }

// write writes a file of a cluster. Alertmanager must accept every alertmanager.yml.
func (d *deployment) write(cluster, file, text string) {
	d.t.Helper()
	path := d.path(cluster, file)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		d.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(d.localize(cluster, text)), 0o600); err != nil {
		d.t.Fatal(err)
	}
	if file != "alertmanager.yml" {
		return
	}
	check := exec.Command(testkit.NeedTool(d.t, "amtool"), "check-config")
	check.Stdin = strings.NewReader(text)
	if out, err := check.CombinedOutput(); err != nil {
		d.t.Fatalf("amtool check-config: %v\n%s\n%s", err, out, text)
	}
}

// run runs a command line as root on a machine.
func (d *deployment) run(machine, line string) (string, error) {
	d.t.Helper()
	if strings.HasPrefix(line, "tocsin install") {
		if peers := examplePeers.FindStringSubmatch(line); peers != nil {
			machine = peers[1]
		}
		d.install(strings.Split(machine, ","))
		return "", nil
	}
	line = d.localize(clusterOf(machine), strings.TrimPrefix(line, "sudo "))
	cmd := exec.Command("sh", "-c", `tocsin() { "$0" "$@"; }; `+line, testkit.UnderTest(d.t).Tool()[0])
	cmd.Env = append(os.Environ(), "TOCSIN_ADDRESS=")
	if n := d.nodes[machine]; n != nil {
		cmd.Env = append(cmd.Env, "TOCSIN_ADDRESS="+n.AdminAddress())
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (d *deployment) mustRun(machine, line string) {
	d.t.Helper()
	if out, err := d.run(machine, line); err != nil {
		d.t.Fatalf("%s: %s: %v\n%s", machine, line, err, out)
	}
}

// awaitOutput repeats a command until its output contains text. It ignores the exit code.
func (d *deployment) awaitOutput(machine, line, text string) {
	d.t.Helper()
	var out string
	if !testkit.Eventually(waitTimeout, 500*time.Millisecond, func() bool {
		out, _ = d.run(machine, line)
		return strings.Contains(strings.Join(strings.Fields(out), " "), text)
	}) {
		d.t.Fatalf("%s: %s does not contain %q:\n%s", machine, line, text, out)
	}
}

func (d *deployment) options(machine string) testkit.NodeOptions {
	return testkit.NodeOptions{Name: machine, Flags: []string{
		"--config.file=" + d.path(clusterOf(machine), "alertmanager.yml"), "--web.external-url=http://" + machine + ".test",
		"--web.listen-address=" + d.host(machine) + ":9093", "--cluster.listen-address=" + d.host(machine) + ":9094",
	}}
}

func (d *deployment) install(machines []string) {
	d.t.Helper()
	c := &testkit.Cluster{}
	for _, machine := range machines {
		o := d.options(machine)
		o.Flags = append(o.Flags, "--cluster.peer-name="+machine)
		for _, peer := range machines {
			if len(machines) > 1 {
				o.Flags = append(o.Flags, "--cluster.peer="+d.host(peer)+":9094")
			}
		}
		d.nodes[machine] = testkit.Launch(d.t, o)
		c.Nodes = append(c.Nodes, d.nodes[machine])
	}
	for _, n := range c.Nodes {
		n.AwaitServing(d.t)
	}
	c.AwaitVoters(d.t, len(machines), waitTimeout)
	for _, machine := range machines {
		d.awaitOutput(machine, "tocsin status", "Config version 1")
	}
	d.clusters[clusterOf(machines[0])] = c
}

func (d *deployment) await(what string, condition func() bool) {
	d.t.Helper()
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, condition) {
		d.t.Fatalf("timed out after %v waiting until %s", waitTimeout, what)
	}
}

// messages returns the notifications with the given alertname and status that receiver accepted.
func (d *deployment) messages(receiver, name, status string) (all []*testkit.Message) {
	for _, a := range d.sinks[receiver].Accepted() {
		if a.Message.Status == status && a.Message.GroupLabels["alertname"] == name {
			all = append(all, a.Message)
		}
	}
	return all
}

// awaitNotification waits until receiver has accepted a notification with the given alertname and
// status, and returns the first one.
func (d *deployment) awaitNotification(receiver, name, status string) *testkit.Message {
	d.t.Helper()
	d.await(receiver+" is notified that "+name+" is "+status, func() bool { return len(d.messages(receiver, name, status)) > 0 })
	return d.messages(receiver, name, status)[0]
}

// firingAlert returns an alert to post. labels holds alternating names and values.
func firingAlert(name string, labels ...string) testkit.APIAlert {
	return testkit.APIAlert{Labels: group(append(labels, "alertname", name)...)}
}

func resolvedAlert(name string, labels ...string) testkit.APIAlert {
	a := firingAlert(name, labels...)
	a.EndsAt = new(time.Now())
	return a
}

func (d *deployment) awaitView(machine, path, text string) {
	d.t.Helper()
	d.await("the page "+path+" contains "+text, func() bool { return strings.Contains(d.nodes[machine].Get(path).Body, text) })
}
