package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// A running node either leaves its cluster, or stops the uninstall.
func TestServiceSocket(t *testing.T) {
	const usual, moved, ansible = "/var/lib/tocsin/admin.sock", "/run/tocsin/admin.sock", "/var/lib/alertmanager/admin.sock"
	for name, c := range map[string]struct {
		sockets       []string
		running       bool
		want, wantErr string
	}{
		"stopped":             {},
		"running":             {sockets: []string{usual}, running: true, want: "unix://" + usual},
		"moved socket":        {sockets: []string{moved}, running: true, want: "unix://" + moved},
		"beside another node": {sockets: []string{ansible, moved}, running: true, want: "unix://" + moved},
		"unknown socket":      {running: true, wantErr: "the service is running"},
		"only another node's": {sockets: []string{ansible}, running: true, wantErr: "the service is running"},
		"the Ansible role":    {sockets: []string{ansible}, wantErr: ansible + " is running"},
	} {
		got, err := serviceSocket(func(path string) bool { return slices.Contains(c.sockets, path) }, c.running)
		if got != c.want || (err != nil) != (c.wantErr != "") || !strings.Contains(fmt.Sprint(err), c.wantErr) {
			t.Errorf("%s: serviceSocket() = %q, %v, want %q and the error %q", name, got, err, c.want, c.wantErr)
		}
	}
}
