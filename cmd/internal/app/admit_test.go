package app_test

import (
	"net/http"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// A node that waits for its peers has no quorum. Admitting a peer bootstraps the cluster there.
func TestAdmitOnNodeWithoutCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 0)
		n := l.newNode(0, 3, filepath.Join(t.TempDir(), "alertmanager.yml"))
		n.writeConfig(t, labConfig)
		secured(n)
		l.nodes = append(l.nodes, n)
		l.start(n)
		time.Sleep(5 * time.Second)
		n.mustDo(t, http.MethodPost, "/api/tocsin/v1/raft/admit", `{"address":"10.0.0.2:9094"}`)
		l.awaitOneCluster(n)
	})
}
