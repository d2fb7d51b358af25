package machines_test

import (
	"os"
	"strings"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// closedCluster bootstraps a new cluster with a join token, and checks that a machine without a
// token cannot join.
func (w *world) closedCluster() {
	first, last := w.machines[0], w.machines[2]
	program := last.copyIn("tocsin-" + newVersion)
	for _, m := range w.machines {
		m.mustRun("systemctl stop tocsin 2>/dev/null; rm -rf /var/lib/tocsin; mkdir -p /etc/tocsin")
		m.write("/etc/tocsin/alertmanager.yml", w.config()) // any machine may be the one that bootstraps
	}
	first.mustRun("tocsin raft token create --offline --out /root/token")
	for _, m := range w.machines {
		if m != first {
			first.copySecret("/root/token", m)
		}
		line := installLine + " --join-token-file /root/token"
		if m == last {
			line = strings.Replace(line, "tocsin", program, 1)
		}
		m.mustRun(line)
	}
	w.awaitQuorum(w.machines...)
	if mode := last.mustRun("stat -c '%a %U:%G' /etc/tocsin/join-token"); mode != "640 root:tocsin" {
		w.t.Errorf("the token is %s", mode)
	}
	w.fire("InTheClosedCluster")
	w.awaitNotified("firing", "InTheClosedCluster")

	last.mustRun("tocsin uninstall --purge --confirm node3")
	last.mustRun(strings.Replace(installLine, "tocsin", program, 1))
	if !testkit.Eventually(waitTimeout, time.Second, func() bool { return strings.Contains(last.property("StatusText"), "token") }) {
		w.t.Errorf("status of a machine without a token: %s", last.property("StatusText"))
	}
	if st, err := first.status(); err != nil || st.Cluster.Quorum.Voters != 2 {
		w.t.Errorf("a machine without a token was let in: %+v %v", st.Cluster, err)
	}
	first.mustRun("tocsin raft token create --out /root/once")
	first.copySecret("/root/once", last)
	last.mustRun("tocsin raft join node1 --join-token-file /root/once")
	w.awaitQuorum(w.machines...)

	w.resolveAll()
	w.awaitNotified("resolved", "InTheClosedCluster")
	w.checkNotifiedOnce()
}

// copySecret copies a secret file to another machine.
func (m *machine) copySecret(path string, to *machine) {
	m.t.Helper()
	text, err := os.ReadFile(m.path(path))
	m.must(err)
	m.must(os.WriteFile(to.path(path), text, 0o600))
}
