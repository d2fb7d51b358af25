package doctor_test

import (
	"slices"
	"strings"
	"testing"

	"tocsin/httpapi/doctor"
)

// A stopped, a hung and a partitioned node get different findings, and no firewall is blamed
// for the first two.
func TestFailureModes(t *testing.T) {
	type probeErrors struct{ tcp, udp string }
	for name, c := range map[string]struct {
		probes       probeErrors
		timedOut     bool
		finding, fix string
		firewall     bool
	}{
		"down":                   {probeErrors{"connection refused", "no answer to a ping"}, false, "the node is down", "systemctl start tocsin", false},
		"hung":                   {probeErrors{"", "no answer to a ping"}, true, "hung or suspended", "kill -CONT", false},
		"partitioned":            {probeErrors{"timed out", "no answer to a ping"}, true, "unreachable", "cluster port", true},
		"powered off":            {probeErrors{"connect: no route to host", "no answer to a ping"}, false, "unreachable", "machine is up", true},
		"responds with an error": {probeErrors{"", ""}, false, "sent no diagnostics: because", "journalctl", false},
		"UDP blocked":            {probeErrors{"", "no answer to a ping"}, false, "sent no diagnostics: because", "journalctl", true},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := healthyNodes()
			for _, n := range nodes[:2] {
				p := &n.Peers[len(n.Peers)-1]
				p.TCP, p.UDP = c.probes.tcp, c.probes.udp
			}
			all := append(responses(nodes[:2]), doctor.Response{ID: "c", Name: "c", Error: "because", TimedOut: c.timedOut})
			checks := doctor.Diagnose(all)
			i := slices.IndexFunc(checks, func(x doctor.Check) bool { return x.Name == doctor.CheckNode && x.Node == "c" })
			if got := checks[i]; got.Result != doctor.Fail || !strings.Contains(got.Finding, c.finding) || !strings.Contains(got.Fix, c.fix) {
				t.Errorf("got %+v, want a failure with finding %q and fix %q", got, c.finding, c.fix)
			}
			if c.probes.tcp != "" && slices.ContainsFunc(checks, func(x doctor.Check) bool { return x.Name == doctor.CheckPorts }) {
				t.Errorf("the port check repeats the finding, or passes: %+v", checks)
			}
			firewall := slices.ContainsFunc(checks, func(x doctor.Check) bool { return strings.Contains(x.Fix, "ufw") })
			if firewall != c.firewall {
				t.Errorf("firewall blamed = %v, want %v: %+v", firewall, c.firewall, checks)
			}
		})
	}
}

// If only some nodes cannot connect, the port check names them.
func TestPartlyUnreachableNode(t *testing.T) {
	nodes := healthyNodes()
	nodes[0].Peers[1].TCP = "timed out"
	checks := doctor.Diagnose(append(responses(nodes[:2]), doctor.Response{ID: "c", Name: "c", Error: "because"}))
	if !slices.ContainsFunc(checks, func(c doctor.Check) bool {
		return c.Name == doctor.CheckPorts && c.Node == "a" && c.Result == doctor.Fail
	}) {
		t.Errorf("got %+v, want a failed port check on a", checks)
	}
}

// Members that refuse to respond to a removed node are not reported as failed.
func TestDiagnoseOnNonMember(t *testing.T) {
	a := healthyNodes()[0]
	a.Node.State, a.Cluster.Quorum.Held, a.Peers = "removed", false, nil
	checks := doctor.Diagnose([]doctor.Response{{Facts: a}, {ID: "b", Error: "no"}, {ID: "c", Error: "no"}})
	failed := slices.DeleteFunc(checks, func(c doctor.Check) bool { return c.Result != doctor.Fail })
	if len(failed) != 1 || failed[0].Name != doctor.CheckMember || !strings.Contains(failed[0].Finding, "was removed") {
		t.Errorf("failed checks = %+v, want only the membership check", failed)
	}
}

// If only the link between two nodes is cut, the far node needs no restart.
func TestNodeThatAnotherMemberReaches(t *testing.T) {
	for tcpError, timedOut := range map[string]bool{"timed out": true, "connection refused": false} {
		nodes := healthyNodes()
		p := &nodes[0].Peers[len(nodes[0].Peers)-1]
		p.TCP, p.UDP = tcpError, "no response to ping"
		checks := doctor.Diagnose(append(responses(nodes[:2]), doctor.Response{ID: "c", Name: "c", Error: "because", TimedOut: timedOut}))
		i := slices.IndexFunc(checks, func(x doctor.Check) bool { return x.Name == doctor.CheckNode && x.Node == "c" })
		if got := checks[i]; got.Result != doctor.Fail || !strings.Contains(got.Finding, "is running") || strings.Contains(got.Fix, "start") {
			t.Errorf("%s: got %+v, want a running node that needs no start or restart", tcpError, got)
		}
	}
}
