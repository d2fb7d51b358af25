package app_test

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/cluster/recovery"
	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// These tests check that a StatefulSet with volumes can be scaled without an operator (I25).

// newPods returns size stopped nodes with --raft.auto-recover.
func newPods(t *testing.T, size int) *testCluster {
	t.Helper()
	tc := newPartitionedCluster(t, size)
	tc.net.Heal()
	for _, n := range tc.nodes {
		n.opts.Settings.Raft.AutoRecover = true
	}
	return tc
}

// startPods starts or restarts nodes with the flags that prometheus-operator sets for the given
// number of replicas, and waits until they are ready.
func (tc *testCluster) startPods(replicas int, nodes ...*testNode) {
	tc.t.Helper()
	for _, n := range nodes {
		tc.stopPods(n)
		s := &n.opts.Settings
		s.Cluster.ListenAddress, s.Cluster.Peers, s.Raft.BootstrapExpect = "", nil, 0
		if replicas > 1 {
			s.Cluster.ListenAddress = n.host.Address(clusterPort)
			for _, peer := range tc.nodes[:replicas] {
				s.Cluster.Peers = append(s.Cluster.Peers, peer.host.Address(clusterPort))
			}
		}
		tc.start(n)
	}
	for _, n := range nodes {
		waitFor(tc.t, time.Minute, n.ip+" is ready", func() bool { return isClosed(n.Ready()) && n.Machine().View().Config() != nil })
	}
}

func (tc *testCluster) stopPods(nodes ...*testNode) {
	for _, n := range nodes {
		if n.Node != nil {
			tc.closeNode(n)
			n.Node = nil
		}
	}
}

// awaitMerge restarts nodes on demand, as Serve does, until they are the only voters of one cluster.
func (tc *testCluster) awaitMerge(nodes ...*testNode) {
	tc.t.Helper()
	waitFor(tc.t, 4*time.Minute, "the clusters have merged", func() bool {
		for _, n := range nodes {
			if isClosed(n.Restart()) {
				tc.reopen(n)
			}
		}
		return !slices.ContainsFunc(nodes, func(n *testNode) bool {
			s := n.Cluster().Status()
			return !s.Cluster.Quorum.Held || s.Cluster.Quorum.Voters != len(nodes) || s.Node.Joining || s.Cluster.ID != nodes[0].clusterID()
		})
	})
	time.Sleep(5 * time.Second) // for the import
}

func (n *testNode) clusterID() model.ClusterID { return n.Machine().View().Cluster() }

func (n *testNode) wantSilences(t *testing.T, want map[string]bool) {
	t.Helper()
	for id, active := range want {
		s, ok := n.Machine().View().Silence(id)
		if got := ok && !s.IsOver(model.MillisOf(time.Now())); got != active {
			t.Errorf("%s: silence %s (%+v) active = %t, want %t", n.ip, id, s, got, active)
		}
	}
}

func (n *testNode) wantTokens(t *testing.T, want map[string]int) {
	t.Helper()
	for token, status := range want {
		if got := n.remoteStatus(http.MethodPost, "/api/v2/silences", silenceJSON(), token); got != status {
			t.Errorf("%s: silence with token %q = %d, want %d", n.ip, token, got, status)
		}
	}
}

func TestScaleFromOneToThree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 3)
		first, second := tc.nodes[0], tc.nodes[1]
		tc.startPods(1, first)
		silence := first.addSilence(t, "alertname", "Muted")
		token := first.createToken(t, "tokens", `{"name":"ann","role":"operator"}`)
		first.setAnonymousRole(t, "viewer")
		first.fire(t, "Muted", "a")
		first.fire(t, "Before", "a")
		tc.startPods(3, tc.nodes[1:]...)

		first.opts.Settings.Raft.AutoRecover = false
		tc.startPods(3, first)
		time.Sleep(20 * time.Second)
		for _, n := range tc.nodes {
			if others := n.Cluster().Status().OtherClusterNodes; len(others) == 0 || !others[0].Peer || isClosed(n.Restart()) {
				t.Fatalf("without the flag, %s reports %+v; want a peer of another cluster, and no join", n.ip, others)
			}
		}

		first.opts.Settings.Raft.AutoRecover = true
		tc.startPods(3, first)
		tc.awaitMerge(tc.nodes...)
		second.wantSilences(t, map[string]bool{silence: true})
		second.wantTokens(t, map[string]int{token: http.StatusOK, "": http.StatusUnauthorized})
		if others := second.Cluster().Status().OtherClusterNodes; len(others) > 0 {
			t.Errorf("after the join, the status still lists %+v", others)
		}
		time.Sleep(40 * time.Second)
		tc.wantNotifications("after the join", map[string]int{"Muted": 0, "Before": 1})
	})
}

func TestAutomaticJoinRespectsTheClustersAccessSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 3)
		first, second := tc.nodes[0], tc.nodes[1]
		tc.startPods(1, first)
		silence := first.addSilence(t, "alertname", "Muted")
		token := first.createToken(t, "tokens", `{"name":"ann","role":"admin"}`)
		tc.startPods(3, tc.nodes[1:]...)
		clusterToken := second.createToken(t, "tokens", `{"name":"bob","role":"admin"}`)
		second.setAnonymousRole(t, "viewer")
		tc.startPods(3, first)
		tc.awaitMerge(tc.nodes...)
		second.wantSilences(t, map[string]bool{silence: false})
		second.wantTokens(t, map[string]int{token: http.StatusUnauthorized, "": http.StatusUnauthorized})

		// The refusal is reported, also after a restart, with a command that imports the silence.
		tc.startPods(3, first)
		namesSilence := func(text string) bool {
			return strings.Contains(text, `not imported, such as the silence alertname="Muted"`)
		}
		if warnings := first.status(t).Node.Warnings; !slices.ContainsFunc(warnings, namesSilence) {
			t.Errorf("warnings = %q, want the refused silence", warnings)
		}
		checks := doctor.Diagnose(second.Examine(t.Context()))
		if !slices.ContainsFunc(checks, func(c doctor.Check) bool { return c.Result == doctor.Warn && namesSilence(c.Finding) }) {
			t.Errorf("doctor reports %+v, want the refused silence", checks)
		}
		request := joinAt(second.ip)
		request.ImportToken = clusterToken
		tc.mustJoin(first, request)
		first.wantSilences(t, map[string]bool{silence: true})
		if warnings := first.status(t).Node.Warnings; slices.ContainsFunc(warnings, namesSilence) {
			t.Errorf("after the import, warnings = %q", warnings)
		}
	})
}

func TestLoneNodesThatListEachOtherMerge(t *testing.T) {
	for _, c := range []struct {
		name        string
		size        int
		manual, won int // indexes of the node without the flag, and of the node that keeps its cluster
	}{
		{"two", 2, -1, 0},
		{"four", 4, -1, 0},
		{"only the first has the flag", 2, 1, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc := newPods(t, c.size)
				silences := make(map[string]bool)
				for i, n := range tc.nodes {
					n.opts.Settings.Raft.AutoRecover = i != c.manual
					tc.startPods(1, n)
					silences[n.addSilence(t, "alertname", n.ip)] = true
				}
				want := tc.nodes[c.won].clusterID()
				tc.startPods(c.size, tc.nodes...)
				tc.awaitMerge(tc.nodes...)
				if got := tc.nodes[0].clusterID(); got != want {
					t.Errorf("the nodes ended in cluster %s, want %s", got, want)
				}
				tc.nodes[0].wantSilences(t, silences)
			})
		})
	}
}

// Nodes that start together are not ready at the same instant. They must still choose the same cluster.
func TestLoneNodesWaitForABetterOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 4)
		for _, n := range tc.nodes {
			tc.startPods(1, n)
		}
		want := tc.nodes[0].clusterID()
		tc.stopPods(tc.nodes...)
		tc.startPods(4, tc.nodes[1:3]...)
		time.Sleep(2 * time.Second)
		tc.startPods(4, tc.nodes[0], tc.nodes[3])
		tc.awaitMerge(tc.nodes...)
		if got := tc.nodes[0].clusterID(); got != want {
			t.Errorf("the nodes ended in cluster %s, want %s", got, want)
		}
	})
}

// The volumes of the other two pods keep a state that is out of date, and has a quorum when they
// return.
func TestScaleFromThreeToOneAndBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 3)
		first, second := tc.nodes[0], tc.nodes[1]
		first.opts.Settings.Retention = time.Minute
		tc.startPods(3, tc.nodes...)
		old := first.clusterID()
		kept, expired, forgotten := first.addSilence(t, "a", "kept"), first.addSilence(t, "a", "expired"), first.addSilence(t, "a", "forgotten")
		revoked := first.createToken(t, "tokens", `{"name":"revoked","role":"operator"}`)
		first.setAnonymousRole(t, "viewer")
		time.Sleep(time.Second)
		tc.stopPods(tc.nodes[1:]...)

		tc.startPods(1, first)
		if !first.Cluster().Peers.Quorum().Held || first.clusterID() == old {
			t.Fatalf("status = %+v, want a quorum in a new cluster", first.Cluster().Status().Cluster)
		}
		first.wantSilences(t, map[string]bool{kept: true, expired: true, forgotten: true})
		if audit := first.mustDo(t, http.MethodGet, "/api/tocsin/v1/audit", ""); !strings.Contains(audit, "cluster.fork") {
			t.Errorf("audit log = %s, want cluster.fork", audit)
		}
		first.mustDo(t, http.MethodDelete, "/api/v2/silence/"+forgotten, "")
		waitFor(t, time.Hour, "the expired silence is deleted", func() bool { return first.Machine().View().SilenceCount() == 2 })
		first.mustDo(t, http.MethodDelete, "/api/v2/silence/"+expired, "")
		added := first.addSilence(t, "a", "added")
		first.mustDo(t, http.MethodDelete, "/api/tocsin/v1/tokens/revoked", "")
		created := first.createToken(t, "tokens", `{"name":"created","role":"operator"}`)
		first.mustDo(t, http.MethodPost, "/api/tocsin/v1/config", `{"tocsin":"teams: {db: {matchers: [team=db]}}\naccess: {anonymous: viewer}"}`)
		wantConfig := first.Machine().View().Config().Sum()

		tc.startPods(3, tc.nodes[1:]...)
		meanwhile := second.addSilence(t, "a", "meanwhile")
		tc.startPods(3, first)
		tc.awaitMerge(tc.nodes...)
		for _, n := range tc.nodes {
			n.wantSilences(t, map[string]bool{kept: true, added: true, meanwhile: true, expired: false, forgotten: false})
			n.wantTokens(t, map[string]int{created: http.StatusOK, revoked: http.StatusUnauthorized, "": http.StatusUnauthorized})
			if n.Machine().View().Config().Sum() != wantConfig {
				t.Errorf("%s does not have the configuration that was applied while the first node was alone", n.ip)
			}
		}
	})
}

// The second pod returns with an old state and without a quorum, so it must give way to the first.
func TestScaleFromThreeToOneToTwo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 3)
		first, second := tc.nodes[0], tc.nodes[1]
		first.opts.Settings.Retention = time.Minute
		tc.startPods(3, tc.nodes...)
		kept, forgotten := first.addSilence(t, "a", "kept"), first.addSilence(t, "a", "forgotten")
		first.createToken(t, "tokens", `{"name":"revoked","role":"operator"}`)
		time.Sleep(time.Second)
		tc.stopPods(tc.nodes[1:]...)
		tc.startPods(1, first)
		first.mustDo(t, http.MethodDelete, "/api/v2/silence/"+forgotten, "")
		first.mustDo(t, http.MethodDelete, "/api/tocsin/v1/tokens/revoked", "")
		waitFor(t, time.Hour, "the expired silence is deleted", func() bool { return first.Machine().View().SilenceCount() == 1 })
		want := first.clusterID()

		tc.startPods(2, second, first)
		tc.awaitMerge(first, second)
		second.wantSilences(t, map[string]bool{kept: true, forgotten: false})
		if tokens := second.Machine().View().RecordCount(model.RecordAPIToken); second.clusterID() != want || tokens != 0 {
			t.Errorf("got cluster %s with %d tokens, want the first node's cluster %s with none", second.clusterID(), tokens, want)
		}
	})
}

// One node is started with an empty --cluster.listen-address by mistake. The others keep their
// quorum, and their changes win when the node returns.
func TestContinuingAloneLeavesTheOthersAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 3)
		first, second := tc.nodes[0], tc.nodes[1]
		tc.startPods(3, tc.nodes...)
		old := first.clusterID()
		silence := first.addSilence(t, "a", "b")
		token := first.createToken(t, "tokens", `{"name":"ann","role":"operator"}`)

		first.opts.Settings.Raft.AutoRecover = false
		tc.startPods(1, first)
		if first.clusterID() != old {
			t.Fatal("the node left its cluster without --raft.auto-recover")
		}
		first.opts.Settings.Raft.AutoRecover = true
		tc.startPods(1, first)
		first.mustDo(t, http.MethodPost, "/api/tocsin/v1/config", `{"tocsin":"teams: {db: {matchers: [team=db]}}"}`)
		second.mustDo(t, http.MethodPost, "/api/tocsin/v1/config", `{"tocsin":"teams: {web: {matchers: [team=web]}}"}`)
		second.mustDo(t, http.MethodDelete, "/api/v2/silence/"+silence, "")
		second.mustDo(t, http.MethodDelete, "/api/tocsin/v1/tokens/ann", "")
		second.createToken(t, "tokens", `{"name":"bob","role":"admin"}`)
		wantConfig := second.Machine().View().Config().Sum()

		tc.startPods(3, first)
		tc.awaitMerge(tc.nodes...)
		first.wantSilences(t, map[string]bool{silence: false})
		first.wantTokens(t, map[string]int{token: http.StatusUnauthorized})
		if first.clusterID() != old || first.Machine().View().Config().Sum() != wantConfig {
			t.Error("the cluster did not keep its ID and its configuration")
		}
	})
}

// The node crashes after each of the renames that swap its files.
func TestContinuingAloneSurvivesACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 2)
		n := tc.nodes[0]
		tc.startPods(2, tc.nodes...)
		old, silence := n.clusterID(), n.addSilence(t, "a", "b")
		tc.stopPods(tc.nodes...)
		prepared := n.opts.Settings.DataDir
		result, err := recovery.DataDir{Path: prepared}.Fork(model.ForkAlone)
		if err != nil {
			t.Fatal(err)
		}
		kept := filepath.Base(result.KeptIn)
		pending := kept + ".pending/"
		var renames [][2]string
		for _, name := range []string{datadir.StateFile, datadir.RaftDir, datadir.CredentialsFile, datadir.IdentityFile} {
			renames = append(renames, [2]string{name, pending + name})
		}
		renames = append(renames, [2]string{pending + "new", pending + "incoming"})
		for _, name := range []string{datadir.IdentityFile, datadir.RaftDir, datadir.StateFile} {
			renames = append(renames, [2]string{pending + "incoming/" + name, name})
		}
		// Undo the swap, back to the moment at which the fork was committed.
		err = errors.Join(os.Rename(result.KeptIn, filepath.Join(prepared, pending)), os.Mkdir(filepath.Join(prepared, pending, "incoming"), 0o700))
		for _, r := range slices.Backward(renames) {
			err = errors.Join(err, os.Rename(filepath.Join(prepared, r[1]), filepath.Join(prepared, r[0])))
		}
		if err != nil {
			t.Fatal(err)
		}
		for done := range len(renames) + 1 {
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS(prepared)); err != nil {
				t.Fatal(err)
			}
			for _, r := range renames[:done] {
				if err := os.Rename(filepath.Join(dir, r[0]), filepath.Join(dir, r[1])); err != nil {
					t.Fatal(err)
				}
			}
			n.opts.Settings.DataDir = dir
			tc.startPods(1, n)
			n.wantSilences(t, map[string]bool{silence: true})
			backups, _ := filepath.Glob(filepath.Join(dir, "before-recovery-*"))
			if n.clusterID() != result.Cluster || !n.Cluster().Peers.Quorum().Held || len(backups) != 1 {
				t.Fatalf("after %d renames: status %+v, backups %v; want a quorum in cluster %s and one backup", done, n.Cluster().Status().Cluster, backups, result.Cluster)
			}
			if s, err := (recovery.DataDir{Path: backups[0]}).Inspect(); err != nil || s.Cluster != old || len(s.Members) != 2 {
				t.Errorf("after %d renames: the backup is %+v (%v), want the member of cluster %s", done, s, err, old)
			}
			tc.stopPods(n)
		}
	})
}

// The new pods notify before the first pod is restarted with a cluster port, so they need its silences.
func TestNewPodsHonorTheSilencesOfTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 3)
		first, second := tc.nodes[0], tc.nodes[1]
		listen := func(nodes ...*testNode) {
			for _, n := range nodes {
				tc.stopPods(n)
				l, err := n.host.Listen(9093)
				if err != nil {
					t.Fatal(err)
				}
				n.opts.Overrides.Listeners = []net.Listener{l}
			}
		}
		listen(tc.nodes...)
		tc.startPods(1, first)
		early, expired := first.addSilence(t, "alertname", "Early"), first.addSilence(t, "alertname", "Expired")
		tc.startPods(3, tc.nodes[1:]...)
		tc.post(`{"alertname":"Early"}`, time.Now().Add(time.Hour))
		late := first.addSilence(t, "alertname", "Late")
		time.Sleep(5 * time.Second)
		tc.post(`{"alertname":"Late"}`, time.Now().Add(time.Hour))
		time.Sleep(40 * time.Second)
		first.mustDo(t, http.MethodDelete, "/api/v2/silence/"+expired, "")

		tc.stopPods(first)
		first.opts.Overrides.Listeners = nil
		tc.startPods(3, first)
		tc.awaitMerge(tc.nodes...)
		second.wantSilences(t, map[string]bool{early: true, late: true, expired: false})
		tc.wantNotifications("after the join", map[string]int{"Early": 0, "Late": 0})
	})
}

// A node that fails to rewrite its data directory, for example because the disk is full, must not
// restart in a loop. It would never get to notify.
func TestFailedRecoveryIsRetriedRarely(t *testing.T) {
	for name, loseQuorum := range map[string]func(tc *testCluster){
		"recovery": func(tc *testCluster) { tc.nodes[0].opts.Settings.DataDir = tc.t.TempDir() },
		"stranded": func(tc *testCluster) { tc.startPods(1, tc.nodes[0]) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc := newPods(t, 2)
				first, second := tc.nodes[0], tc.nodes[1]
				second.opts.SetDefaults()
				tc.startPods(2, tc.nodes...)
				tc.partition(first, tc.nodes) // or it would give up its vote
				tc.stopPods(first)
				tc.net.Heal()
				loseQuorum(tc)
				tc.stopPods(first)
				first.opts.Settings.Cluster = second.opts.Settings.Cluster
				first.opts.Settings.Cluster.PeerName, first.opts.Settings.Cluster.ListenAddress = "node1", first.host.Address(clusterPort)
				tc.start(first)
				waitFor(t, 3*time.Minute, "the second node restarts", func() bool { return isClosed(second.Restart()) })

				state := filepath.Join(second.opts.Settings.DataDir, datadir.StateFile)
				hideErr := os.Rename(state, state+".hidden")
				tc.stopPods(second)
				if err := errors.Join(hideErr, os.Rename(state+".hidden", state)); err != nil {
					t.Fatal(err)
				}
				tc.start(second)
				second.fire(t, "Meanwhile", "a")
				time.Sleep(9 * time.Minute)
				if isClosed(second.Restart()) {
					t.Fatal("the node restarts again soon after the failure")
				}
				if len(tc.receiver.notificationsFor("Meanwhile", "firing")) == 0 {
					t.Error("the node did not notify")
				}
				tc.awaitMerge(tc.nodes...)
			})
		})
	}
}

// The first pod has left its own cluster to join the others, which are scaled away before it gets
// their state.
func TestScaleDownDuringAJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 3)
		first := tc.nodes[0]
		tc.startPods(1, first)
		silence := first.addSilence(t, "a", "b")
		tc.startPods(3, tc.nodes[1:]...)
		tc.startPods(3, first)
		waitFor(t, time.Minute, "the first node is admitted", func() bool { return isClosed(first.Restart()) })
		tc.stopPods(tc.nodes...)
		tc.start(first)
		time.Sleep(5 * time.Second)

		tc.startPods(1, first)
		tc.awaitMerge(first)
		first.wantSilences(t, map[string]bool{silence: true})
		added := first.addSilence(t, "a", "added")
		tc.startPods(3, tc.nodes[1:]...)
		tc.startPods(3, first)
		tc.awaitMerge(tc.nodes...)
		tc.nodes[1].wantSilences(t, map[string]bool{silence: true, added: true})
	})
}

// As above, but the first pod has received the others' state, and has only its import left to do.
func TestScaleDownBeforeTheImport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 3)
		first := tc.nodes[0]
		tc.startPods(1, first)
		own := first.addSilence(t, "a", "own")
		tc.startPods(3, tc.nodes[1:]...)
		theirs := tc.nodes[1].addSilence(t, "a", "theirs")
		tc.startPods(3, first)
		tc.awaitMerge(tc.nodes...)
		tc.stopPods(tc.nodes...)
		record, err := datadir.LoadJoin(first.opts.Settings.DataDir)
		record.Import = nil
		if err := errors.Join(err, record.Save(first.opts.Settings.DataDir)); err != nil {
			t.Fatal(err)
		}

		tc.startPods(1, first)
		tc.awaitMerge(first)
		first.wantSilences(t, map[string]bool{own: true, theirs: true, first.addSilence(t, "a", "added"): true})
	})
}

// The third pod's volume waits while the first pod continues alone twice.
func TestScaleDownToOneTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 3)
		first, second, third := tc.nodes[0], tc.nodes[1], tc.nodes[2]
		first.opts.Settings.Retention = time.Minute
		tc.startPods(3, tc.nodes...)
		kept, forgotten := first.addSilence(t, "a", "kept"), first.addSilence(t, "a", "forgotten")
		time.Sleep(time.Second)
		tc.stopPods(second, third)
		tc.startPods(1, first)
		first.mustDo(t, http.MethodDelete, "/api/v2/silence/"+forgotten, "")
		waitFor(t, time.Hour, "the expired silence is deleted", func() bool { return first.Machine().View().SilenceCount() == 1 })
		for range 2 {
			second.opts.Settings.DataDir = t.TempDir()
			tc.startPods(2, first, second)
			tc.awaitMerge(first, second)
			tc.stopPods(second)
			tc.startPods(1, first)
		}
		if backups, _ := filepath.Glob(filepath.Join(first.opts.Settings.DataDir, "before-recovery-*")); len(backups) != 3 {
			t.Errorf("the backups are %v, want one for each fork", backups)
		}

		tc.startPods(3, tc.nodes...)
		tc.awaitMerge(tc.nodes...)
		third.wantSilences(t, map[string]bool{kept: true, forgotten: false})
	})
}

// Two nodes continue alone from the same cluster. The one that left first then uses log indexes that
// the other had from their cluster.
func TestJoinOfSiblingsKeepsTheChangesOfBoth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newPods(t, 3)
		first, second := tc.nodes[0], tc.nodes[1]
		second.opts.Settings.Retention = time.Minute
		tc.startPods(3, tc.nodes...)
		kept, forgotten := second.addSilence(t, "a", "kept"), second.addSilence(t, "a", "forgotten")
		time.Sleep(time.Second)
		tc.startPods(1, second)
		want := map[string]bool{kept: true, forgotten: false, second.addSilence(t, "a", "alone"): true}
		second.mustDo(t, http.MethodDelete, "/api/v2/silence/"+forgotten, "")
		waitFor(t, time.Hour, "the expired silence is deleted", func() bool { return second.Machine().View().SilenceCount() == 2 })
		waitFor(t, time.Minute, "the others have a quorum", func() bool { return first.Cluster().Peers.Quorum().Held })
		for first.Machine().View().Index() <= second.Machine().View().Index() {
			want[first.addSilence(t, "a", fmt.Sprint(len(want)))] = true
		}
		time.Sleep(time.Second)
		tc.stopPods(tc.nodes[2])
		tc.startPods(1, first)
		tc.startPods(2, first, second)
		tc.awaitMerge(first, second)
		first.wantSilences(t, want)
	})
}
