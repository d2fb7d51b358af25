package app_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cmd/internal/app"
	"tocsin/fsm/model"
)

// I15: a member that cannot write its data directory starts, stays out of Raft and notifies. When
// the directory is repaired it restarts, and does not repeat the notification.
func TestStartOnAFullDisk(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip("there is no /dev/full")
	}
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	copies := func() []string {
		found, _ := filepath.Glob(filepath.Join(temp, "tocsin-*"))
		return found
	}
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		n := tc.nodes[2]
		id, local := n.Cluster().ID(), filepath.Join(n.opts.Settings.DataDir, "local.db")
		waitFor(t, time.Minute, "the node has the configuration", func() bool { return n.Machine().View().Config() != nil })
		closeAll := func(nodes ...*testNode) {
			for _, n := range nodes {
				if err := n.Close(context.Background()); err != nil {
					t.Fatal(err)
				}
			}
		}
		closeAll(n)
		if err := os.Remove(local); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink("/dev/full", local); err != nil {
			t.Fatal(err)
		}
		tc.start(n)
		time.Sleep(30 * time.Second)
		if s := n.Cluster().Status(); s.Node.ID != id || s.Node.State != model.StateStorage || !strings.Contains(s.Node.Storage, "no space left") || s.Cluster.Quorum.Held {
			t.Errorf("status is %+v, want the same node with a failed disk and no quorum", s.Node)
		}
		if len(copies()) != 1 {
			t.Errorf("temporary copies = %v, want one", copies())
		}

		closeAll(tc.nodes[:2]...)
		if w := n.do(http.MethodPost, "/api/v2/alerts", `[{"labels":{"alertname":"A"},"endsAt":"2100-01-01T00:00:00Z"}]`); w.Code != http.StatusOK {
			t.Fatal(w.Body)
		}
		waitFor(t, time.Minute, "the node notifies", func() bool { return len(tc.receiver.notificationsFor("A", "firing")) == 1 })
		if isClosed(n.Restart()) {
			t.Fatal("the node restarts although the disk is still full")
		}

		if err := os.Remove(local); err != nil {
			t.Fatal(err)
		}
		waitFor(t, 11*time.Second, "the node asks for a restart", func() bool { return isClosed(n.Restart()) })
		closeAll(n)
		if len(copies()) != 0 {
			t.Errorf("temporary copies are left: %v", copies())
		}
		for _, n := range tc.nodes {
			tc.start(n)
		}
		waitFor(t, time.Minute, "the node is in Raft", func() bool { return n.Cluster().Peers.Quorum().Held })
		time.Sleep(2 * time.Minute)
		if got := len(tc.receiver.notificationsFor("A", "firing")); got != 1 || n.Cluster().ID() != id {
			t.Errorf("%d notifications and node ID %s, want 1 and %s", got, n.Cluster().ID(), id)
		}
	})
}

// A node that cannot save its temporary copy continues on it, and returns later with its silences.
func TestRestartKeepsExpiredSilencesOfTemporaryCopy(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip("there is no /dev/full")
	}
	t.Setenv("TMPDIR", t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		tc := newTestCluster(t, 1)
		n := tc.nodes[0]
		local := filepath.Join(n.opts.Settings.DataDir, "local.db")
		check(n.Close(t.Context()))
		check(os.Remove(local))
		check(os.Symlink("/dev/full", local))
		tc.start(n)
		time.Sleep(30 * time.Second)
		if w := n.do(http.MethodPost, "/api/v2/silences", silenceJSON()); w.Code != http.StatusOK {
			t.Fatal(w.Body)
		}
		restart := func(when string, whileClosed func(), want model.NodeState) {
			t.Helper()
			check(os.Remove(local))
			waitFor(t, 11*time.Minute, "the node asks for a restart", func() bool { return isClosed(n.Restart()) })
			reopened, err := n.Reopen(t.Context(), func() app.Options {
				whileClosed()
				tc.bind(n)
				return n.opts
			})
			check(err)
			n.Node = reopened
			time.Sleep(30 * time.Second)
			state, silences := n.Cluster().Status().Node.State, n.do(http.MethodGet, "/api/v2/silences", "").Body.String()
			if state != want || strings.Count(silences, `"active"`) != 1 {
				t.Fatalf("%s: state %s and silences %s, want %s and one active silence", when, state, silences, want)
			}
		}
		restart("the file cannot be replaced", func() { check(os.Mkdir(local, 0o700)) }, model.StateStorage)
		restart("another process has written the file", func() { writeFile(t, local, "other") }, model.StateStorage)
		time.Sleep(11 * time.Minute)
		if isClosed(n.Restart()) {
			t.Error("the node restarts although it cannot save its copy")
		}
		restart("the directory is repaired", func() {}, model.StateLeader)
	})
}

// I10: a node with a full disk misses a change of credentials, and then the quorum is lost. Each new
// alert must be notified once, with the new credentials.
func TestOutdatedNodeDoesNotSendFirst(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip("there is no /dev/full")
	}
	t.Setenv("TMPDIR", t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestCluster(t, 3))
		current, outdated, drained := s.nodes[0], s.nodes[1], s.nodes[2]
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		check(outdated.Close(context.Background()))
		local := filepath.Join(outdated.opts.Settings.DataDir, "local.db")
		check(os.Remove(local))
		check(os.Symlink("/dev/full", local))
		s.start(outdated)
		time.Sleep(30 * time.Second)
		// Unlike a new URL, new credentials keep the delivery key, so only one of the nodes sends.
		writeFile(t, current.opts.Settings.ConfigFile, testConfig+"        http_config: {authorization: {credentials: new}}\n")
		check(current.Reload(socketContext(t.Context())))

		s.partition(drained, s.nodes)
		check(drained.Close(context.Background()))
		s.nodes = s.nodes[:2]
		const alerts = 150
		for i := range alerts {
			s.fire(fmt.Sprint("New", i))
		}
		time.Sleep(time.Minute)
		if current.Cluster().Peers.Quorum().Held {
			t.Fatal("the quorum is held, want it lost")
		}
		got := make(map[string]int)
		for _, a := range s.receiver.Arrivals() {
			got[a.Header.Get("Authorization")]++
		}
		if want := map[string]int{"Bearer new": alerts}; !maps.Equal(got, want) {
			t.Errorf("notifications by Authorization header = %v, want %v", got, want)
		}
	})
}
