//go:build system

package e2e_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/httpapi/doctor"
)

// doctorFixture is a set of nodes on separate hosts, on which the tests run `tocsin doctor`.
type doctorFixture struct {
	lan          *testkit.LAN
	t            testing.TB
	hook         *testkit.Sink
	nodes        []*testkit.Node
	hostPrefixes map[string][]string // command prefix of each host, by name
	// noWait is set if start must not wait for the node to become a member.
	noWait bool
}

func newDoctorFixture(t testing.TB, name, prefix string) *doctorFixture {
	t.Helper()
	c := &doctorFixture{lan: testkit.NewLAN(t, name, prefix), t: t, hostPrefixes: map[string][]string{}}
	c.hook = testkit.NewSinkAt(t, "hook", c.lan.Addr(1)+":0")
	for i, wrap := range [][]string{nil, {"sh", "-c", `ulimit -n 1000; exec "$0" "$@"`}, nil} {
		c.start(fmt.Sprintf("n%d", i+1), 11+i, wrap)
	}
	cluster := &testkit.Cluster{Nodes: c.nodes}
	cluster.AwaitVoters(t, 3, 20*time.Second)
	cluster.AwaitReachable(t, 3, 10*time.Second)
	return c
}

func (c *doctorFixture) start(name string, lastOctet int, wrap []string, flags ...string) *testkit.Node {
	c.t.Helper()
	c.hostPrefixes[name] = c.lan.AddHost(name, lastOctet)
	o := testkit.NodeOptions{
		NoWait: c.noWait, Name: name, Wrap: append(slices.Clone(c.hostPrefixes[name]), wrap...), Dir: c.dataDir(name), Host: c.lan.Addr(lastOctet),
		Config: "route: { receiver: hook, group_wait: 0s }\nreceivers: [{ name: hook, webhook_configs: [{ url: '" + c.hook.URL + "' }] }]\n",
		Flags: append([]string{
			"--web.listen-address=" + "0.0.0.0:9093", "--cluster.listen-address=" + c.lan.Addr(lastOctet) + ":9094", "--cluster.peer-name=" + name,
		}, flags...),
	}
	if len(c.nodes) > 0 {
		o.Flags = append(o.Flags, "--cluster.peer="+c.lan.Addr(11)+":9094")
	}
	n := testkit.StartNode(c.t, o)
	c.nodes = append(c.nodes, n)
	return n
}

// dataDir returns a data directory on its own 300 MB file system.
func (c *doctorFixture) dataDir(name string) string {
	c.t.Helper()
	dir := filepath.Join(c.t.(*testing.T).TempDir(), name)
	for _, args := range [][]string{{"mkdir", "-m", "700", dir}, {"mount", "-t", "tmpfs", "-o", "size=300m,mode=700", "tmpfs", dir}} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			c.t.Fatalf("%v: %v: %s", args, err, out)
		}
	}
	c.t.Cleanup(func() { _ = exec.Command("umount", "-l", dir).Run() })
	return dir
}

// runDoctor runs doctor on a host. It returns the checks that warned or failed, and the exit code.
func (c *doctorFixture) runDoctor(host string, args ...string) (findings []doctor.Check, code int) {
	c.t.Helper()
	n := c.nodes[slices.IndexFunc(c.nodes, func(n *testkit.Node) bool { return strings.TrimRight(n.Name, "+") == host })]
	argv := append(slices.Clone(c.hostPrefixes[host]), testkit.UnderTest(c.t).Argv[0], "doctor", "-o", "json", "--address", n.AdminAddress())
	cmd := exec.Command(argv[0], append(argv[1:], args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		code, err = exit.ExitCode(), nil
	}
	if err == nil {
		err = json.Unmarshal(out, &findings)
	}
	if err != nil {
		c.t.Fatalf("doctor on %s: %v\n%s%s", host, err, out, stderr.Bytes())
	}
	return slices.DeleteFunc(findings, func(d doctor.Check) bool { return d.Result == doctor.OK || d.Result == doctor.Unknown }), code
}

// checkFinding checks that found contains the given finding, with a fix.
func (c *doctorFixture) checkFinding(findings []doctor.Check, name, node string, result doctor.Result, wantText string) {
	c.t.Helper()
	if !slices.ContainsFunc(findings, func(d doctor.Check) bool {
		return d.Name == name && d.Node == node && d.Result == result && strings.Contains(d.Finding, wantText) && d.Fix != ""
	}) {
		c.t.Errorf("doctor has no result %s for check %s on node %q that mentions %q and has a fix; got %+v", result, name, node, wantText, findings)
	}
}

// drop makes the bridge drop a host's packets to an address and port.
func (c *doctorFixture) drop(from, to, proto, port string) {
	c.t.Helper()
	c.lan.RunNFT(fmt.Sprintf("add table bridge %[1]s\n"+
		"add chain bridge %[1]s forward { type filter hook forward priority 0; }\n"+
		"add chain bridge %[1]s input { type filter hook input priority 0; }\n"+
		"add rule bridge %[1]s forward iifname %[2]s ip daddr %[3]s %[4]s dport %[5]s drop\n"+
		"add rule bridge %[1]s input iifname %[2]s ip daddr %[3]s %[4]s dport %[5]s drop\n", c.lan.Name(), c.lan.Port(from), to, proto, port))
}

// TestDoctor causes several kinds of problems and checks that doctor reports each.
func TestDoctor(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "doctor")
	c := newDoctorFixture(t, "dr", "198.51.104")

	healthy, code := c.runDoctor("n1")
	if len(healthy) != 1 || code != 1 {
		t.Errorf("on healthy nodes doctor reports %+v (exit code %d), want only a warning about n2's limit of 1000 open files", healthy, code)
	}
	c.checkFinding(healthy, doctor.CheckOpenFiles, "n2", doctor.Warn, "1000 files")

	t.Run("on the machine", func(t *testing.T) {
		state := filepath.Join(c.nodes[0].Dir, "state.db")
		if err := os.Chmod(state, 0o644); err != nil {
			t.Fatal(err)
		}
		c.nodes[2].WriteConfig(t, "route: { receiver: other }\nreceivers: [{ name: other }]\n")
		if err := os.WriteFile(filepath.Join(c.nodes[1].Dir, "ballast"), make([]byte, 200<<20), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4 * time.Second) // nodes cache their doctor results for 3 s
		findings, code := c.runDoctor("n3")
		c.checkFinding(findings, doctor.CheckModes, "n1", doctor.Warn, state+" (0644)")
		c.checkFinding(findings, doctor.CheckConfigFile, "n3", doctor.Warn, "has an edit that has not been applied")
		c.checkFinding(findings, doctor.CheckDisk, "n2", doctor.Fail, "are free")
		if code != 2 {
			t.Errorf("exit code %d, want 2", code)
		}
	})

	t.Run("on the network", func(t *testing.T) {
		for _, replica := range []string{"p1", "p2"} {
			r := c.nodes[1].PostAlerts(testkit.APIAlert{Labels: map[string]string{"alertname": "Twice", "prometheus_replica": replica}})
			if r.Code != 200 {
				t.Fatal(r)
			}
		}
		_, port, _ := strings.Cut(strings.TrimPrefix(c.hook.URL, "http://"), ":")
		port, _, _ = strings.Cut(port, "/")
		c.drop("n2", c.lan.Addr(1), "tcp", port)
		c.drop("n1", c.lan.Addr(13), "tcp", "9094")
		c.drop("n1", c.lan.Addr(13), "udp", "9094")
		time.Sleep(4 * time.Second)
		findings, _ := c.runDoctor("n1")
		c.checkFinding(findings, doctor.CheckPorts, "n1", doctor.Fail, "n3 at "+c.lan.Addr(13)+":9094/tcp (timed out), "+c.lan.Addr(13)+":9094/udp")
		c.checkFinding(findings, doctor.CheckReceivers, "n2", doctor.Fail, "cannot reach "+c.lan.Addr(1)+":"+port+" (Webhook of hook")
		c.checkFinding(findings, doctor.CheckReplicas, "", doctor.Warn, "the label prometheus_replica (p1, p2), such as Twice")
		if slices.ContainsFunc(findings, func(d doctor.Check) bool { return d.Name == doctor.CheckReceivers && d.Node != "n2" }) {
			t.Errorf("want only n2 unable to reach the receiver: %+v", findings)
		}
		c.lan.Heal()
	})

	t.Run("a node that is down", func(t *testing.T) {
		c.nodes[2].Kill()
		time.Sleep(4 * time.Second)
		findings, code := c.runDoctor("n1")
		c.checkFinding(findings, doctor.CheckNode, "n3", doctor.Fail, "the node is down")
		if slices.ContainsFunc(findings, func(d doctor.Check) bool { return d.Name == doctor.CheckPorts }) {
			t.Errorf("want no finding about the ports of a node that is down: %+v", findings)
		}
		if code != 2 {
			t.Errorf("exit code %d, want 2", code)
		}
		dir := c.nodes[2].Dir
		if err := os.Chmod(filepath.Join(dir, "local.db"), 0o666); err != nil {
			t.Fatal(err)
		}
		c.nodes[2].WriteConfig(t, "route: { receiver: nobody }\n")
		findings, _ = c.runDoctor("n3", "--storage.path="+dir, "--config.file="+filepath.Join(dir, "config.yml"))
		c.checkFinding(findings, doctor.CheckNode, c.nodes[2].AdminAddress(), doctor.Fail, "connection refused")
		c.checkFinding(findings, doctor.CheckModes, "this machine", doctor.Warn, "local.db (0666)")
		c.checkFinding(findings, doctor.CheckConfigFile, "this machine", doctor.Fail, "nobody")
	})
}

// TestDoctorAddress checks that doctor reports a node that advertises a loopback address.
func TestDoctorAddress(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "doctor")
	c := &doctorFixture{lan: testkit.NewLAN(t, "da", "198.51.105"), t: t, hostPrefixes: map[string][]string{}}
	c.hook = testkit.NewSinkAt(t, "hook", c.lan.Addr(1)+":0")
	c.start("n1", 11, nil, "--cluster.advertise-address=127.0.0.1:9094")
	c.noWait = true
	c.start("n2", 12, nil)
	var findings []doctor.Check
	testkit.Eventually(20*time.Second, time.Second, func() bool {
		findings, _ = c.runDoctor("n1")
		return slices.ContainsFunc(findings, func(d doctor.Check) bool { return d.Name == doctor.CheckAddress })
	})
	c.checkFinding(findings, doctor.CheckAddress, "n1", doctor.Fail, "127.0.0.1:9094, which is a loopback address")
}
