package cli

import "testing"

func TestAdminSocketOfEachDeployment(t *testing.T) {
	for deployment, socket := range map[string]string{
		"tocsin install":      "/var/lib/tocsin/admin.sock",
		"a volume on SMB":     "/run/tocsin/admin.sock",
		"the Ansible role":    "/var/lib/alertmanager/admin.sock",
		"Debian's package":    "/var/lib/prometheus/alertmanager/admin.sock",
		"prometheus-operator": "/alertmanager/admin.sock",
	} {
		if got := findAdminSocket(func(path string) bool { return path == socket }); got != "unix://"+socket {
			t.Errorf("%s: got %q, want the socket %s", deployment, got, socket)
		}
	}
}
