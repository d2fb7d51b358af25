package app_test

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/nodeauth"
	"tocsin/cluster/recovery"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// These tests check that the old members follow a recovered or restored node (I25, I26).

// recoverStopped does the work of `tocsin raft recover --lead`.
func (n *testNode) recoverStopped(t *testing.T) recovery.Result {
	t.Helper()
	result, err := recovery.DataDir{Path: n.opts.Settings.DataDir, Actor: model.Actor{Name: "local"}}.Fork(model.ForkRecovered)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// restoreStopped does the work of `tocsin snapshot restore --storage.path`, in a new directory.
func (n *testNode) restoreStopped(t *testing.T, archive string) {
	t.Helper()
	n.opts.Settings.DataDir = t.TempDir()
	_, err := backup.Read(strings.NewReader(archive), backup.Key{}, func(_ backup.Manifest, state io.Reader) error {
		_, err := recovery.DataDir{Path: n.opts.Settings.DataDir}.Bootstrap(state, func(*fsm.View, []recovery.Member) error { return nil })
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (n *testNode) status(t *testing.T) (s model.Status) {
	t.Helper()
	if err := json.Unmarshal([]byte(n.mustDo(t, http.MethodGet, "/api/tocsin/v1/status", "")), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

// The old members have a quorum when they return, and a silence that the recovered node lacks.
func TestRecoverOneNodeThenStartAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		first, second := tc.nodes[0], tc.nodes[1]
		old, shared := first.clusterID(), first.addSilence(t, "a", "shared")
		tc.stopPods(first)
		time.Sleep(10 * time.Second)
		missed := second.addSilence(t, "alertname", "Muted")
		second.fire(t, "Muted", "a")
		tc.stopPods(tc.nodes...)

		result := first.recoverStopped(t)
		for _, n := range tc.nodes {
			tc.start(n)
		}
		tc.awaitMerge(tc.nodes...)
		for _, n := range tc.nodes {
			n.wantSilences(t, map[string]bool{shared: true, missed: true})
			s := n.status(t)
			if s.Cluster.ID != result.Cluster || s.Cluster.ID == old || s.Node.Step != "stay" || s.Node.Blocked != "" {
				t.Errorf("%s: status = %+v, want it to stay in the new cluster %s", n.ip, s, result.Cluster)
			}
			if o := s.Cluster.Origin; o == nil || o.Cluster != old || o.Reason != model.ForkRecovered || o.By != "node1" {
				t.Errorf("%s: origin = %+v, want the recovery of %s by node1", n.ip, o, old)
			}
		}
		if audit := second.mustDo(t, http.MethodGet, "/api/tocsin/v1/audit", ""); !strings.Contains(audit, "cluster.fork") {
			t.Errorf("audit log = %s, want cluster.fork", audit)
		}
		time.Sleep(time.Minute)
		tc.wantNotifications("after the recovery", map[string]int{"Muted": 0})
	})
}

// A node is cut off and recovered, while the others keep their quorum and confirm a silence. Their API
// was closed, so the silence needs no token, although the recovered cluster has changed since.
func TestMoveKeepsTheSilencesOfAClosedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		first, second := tc.nodes[0], tc.nodes[1]
		first.setAnonymousRole(t, "viewer")
		tc.stopPods(first)
		time.Sleep(10 * time.Second)
		silence := second.addSilence(t, "alertname", "Muted")
		tc.stopPods(tc.nodes...)

		first.recoverStopped(t)
		tc.start(first)
		tc.awaitMerge(first)
		first.createToken(t, "tokens", `{"name":"ann","role":"operator"}`)
		first.setAnonymousRole(t, "none")
		tc.start(second)
		tc.start(tc.nodes[2])
		tc.awaitMerge(tc.nodes...)
		first.wantSilences(t, map[string]bool{silence: true})
	})
}

// The recovered node does not list the old member, which returns a day later. That member says so
// everywhere, with commands that work.
func TestUnlistedMemberIsBlockedAfterARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		first, second := tc.nodes[0], tc.nodes[1]
		tc.stopPods(tc.nodes...)
		first.recoverStopped(t)
		time.Sleep(24 * time.Hour)
		first.opts.Settings.Cluster.Peers, first.opts.Settings.Raft.BootstrapExpect = nil, 0
		tc.start(first)
		tc.start(second)

		const reason, command = "neither a member's nor listed", "tocsin raft join 10.0.0.1:9094 --join-token-file"
		waitFor(t, time.Minute, "the old member is refused", func() bool { return strings.Contains(second.status(t).Node.Blocked, reason) })
		if n := second.status(t).Node; n.Step != "move" || !strings.Contains(n.Blocked, command) {
			t.Errorf("step %q, blocked %q; want a move, with the commands", n.Step, n.Blocked)
		}
		checks := doctor.Diagnose(second.Examine(t.Context()))
		if !slices.ContainsFunc(checks, func(c doctor.Check) bool {
			return c.Name == doctor.CheckMember && c.Result == doctor.Fail && strings.Contains(c.Finding, reason) && strings.Contains(c.Fix, command)
		}) {
			t.Errorf("doctor reports %+v, want a failed membership check with the reason and the commands", checks)
		}
		// A flag has an element of its own, so compare the text that a reader copies.
		text := regexp.MustCompile(`<[^>]*>`).ReplaceAllString(second.mustDo(t, http.MethodGet, "/", ""), "")
		if !strings.Contains(text, "may notify separately") || !strings.Contains(text, command) {
			t.Errorf("the web UI has no banner with the commands:\n%s", text)
		}

		request := joinAt(first.ip)
		request.Token = first.createToken(t, "raft/tokens", "")
		tc.mustJoin(second, request)
		tc.awaitOneCluster(first, second)
		if n := second.status(t).Node; n.Blocked != "" {
			t.Errorf("after the join, the node is blocked by %q", n.Blocked)
		}
	})
}

// All nodes have one token file, which never changes, as with a Secret on Kubernetes.
func TestReusableJoinTokenSurvivesRecoveryAndRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "join.token")
		if err := os.WriteFile(file, []byte(nodeauth.NewToken(time.Time{}).Text()), 0o600); err != nil {
			t.Fatal(err)
		}
		tc := newTestClusterWith(t, 3, func(n *testNode) { n.opts.Settings.Cluster.JoinTokenFile = file })
		first, second, third := tc.nodes[0], tc.nodes[1], tc.nodes[2]
		silence := first.addSilence(t, "a", "b")
		archive := first.mustDo(t, http.MethodGet, "/api/tocsin/v1/snapshot", "")

		tc.stopPods(tc.nodes...)
		first.recoverStopped(t)
		third.opts.Settings.DataDir = t.TempDir()
		for _, n := range tc.nodes {
			tc.start(n)
		}
		tc.awaitMerge(tc.nodes...)
		third.wantSilences(t, map[string]bool{silence: true})

		tc.stopPods(tc.nodes...)
		first.restoreStopped(t, archive)
		second.opts.Settings.DataDir, third.opts.Settings.DataDir = t.TempDir(), t.TempDir()
		third.opts.Settings.Cluster.JoinTokenFile = ""
		for _, n := range tc.nodes {
			tc.start(n)
		}
		tc.awaitMerge(first, second)
		second.wantSilences(t, map[string]bool{silence: true})
		if waiting := third.status(t).Node.Waiting; !strings.Contains(waiting, "requires a join token") {
			t.Errorf("a node without the token is waiting for %q, want a refusal", waiting)
		}
	})
}
