//go:build system

package machines_test

import (
	"os"
	"strings"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// closedCluster bootstraps a new cluster with a join token, and checks that a machine without a
// token cannot join.
func (s *fixture) closedCluster() {
	first, last := s.machines[0], s.machines[2]
	program := last.copyIn("tocsin-" + newVersion)
	for _, m := range s.machines {
		m.mustRun("systemctl stop tocsin 2>/dev/null; rm -rf /var/lib/tocsin; mkdir -p /etc/tocsin")
		m.write("/etc/tocsin/alertmanager.yml", s.config()) // any machine may be the one that bootstraps
	}
	first.mustRun("tocsin raft token create --offline --out /root/token")
	for _, m := range s.machines {
		if m != first {
			first.copySecret("/root/token", m)
		}
		line := installLine + " --join-token-file /root/token"
		if m == last {
			line = strings.Replace(line, "tocsin", program, 1)
		}
		m.mustRun(line)
	}
	s.awaitQuorum(s.machines...)
	if mode := last.mustRun("stat -c '%a %U:%G' /etc/tocsin/join-token"); mode != "640 root:tocsin" {
		s.t.Errorf("mode and owner of the token file = %s, want 640 root:tocsin", mode)
	}
	s.fire("InTheClosedCluster")
	s.awaitNotified("firing", "InTheClosedCluster")

	last.mustRun("tocsin uninstall --purge --confirm node3")
	last.mustRun(strings.Replace(installLine, "tocsin", program, 1))
	if !testkit.Eventually(waitTimeout, time.Second, func() bool { return strings.Contains(last.property("StatusText"), "token") }) {
		s.t.Errorf("status of a machine without a token = %q, want it to mention the token", last.property("StatusText"))
	}
	if st, err := first.status(); err != nil || st.Cluster.Quorum.Voters != 2 {
		s.t.Errorf("a machine without a token was let in: %+v %v", st.Cluster, err)
	}
	first.mustRun("tocsin raft token create --out /root/once")
	first.copySecret("/root/once", last)
	last.mustRun("tocsin raft join node1 --join-token-file /root/once")
	s.awaitQuorum(s.machines...)

	s.resolveAll()
	s.awaitNotified("resolved", "InTheClosedCluster")
	s.checkNotifiedOnce()
}

// copySecret copies a secret file to another machine.
func (m *machine) copySecret(path string, to *machine) {
	m.t.Helper()
	text, err := os.ReadFile(m.path(path))
	m.must(err)
	m.must(os.WriteFile(to.path(path), text, 0o600))
}
