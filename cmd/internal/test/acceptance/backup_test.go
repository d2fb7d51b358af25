//go:build system

package acceptance_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// saveResult is the output of `snapshot save -o json`.
type saveResult struct {
	Manifest struct {
		Cluster   string            `json:"cluster_id"`
		Index     uint64            `json:"index"`
		StateHash string            `json:"state_hash"`
		Counts    map[string]uint64 `json:"counts"`
	} `json:"manifest"`
}

// nodeState holds the fields of GET /status that the tests compare.
type nodeState struct {
	Node struct {
		Applied   uint64 `json:"applied_index"`
		StateHash string `json:"state_hash"`
	} `json:"node"`
	Cluster struct {
		ID     string `json:"id"`
		Origin struct {
			ID string `json:"cluster_id"`
		} `json:"origin"`
	} `json:"cluster"`
}

func stateOf(t *testing.T, n *testkit.Node) (s nodeState) {
	t.Helper()
	got := n.Do(http.MethodGet, adminAPI+"/status", "", nil)
	if err := json.Unmarshal([]byte(got.Body), &s); err != nil {
		t.Fatalf("status of %s: %v", n.Name, got)
	}
	return s
}

func snapshot(t *testing.T, args ...string) (out saveResult) {
	t.Helper()
	argv := testkit.UnderTest(t).Tool(append([]string{"snapshot", "-o", "json"}, args...)...)
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Stderr = t.Output()
	b, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", argv, err, b)
	}
	if err := json.Unmarshal(b, &out); err != nil {
		t.Fatalf("%v: %v\n%s", argv, err, b)
	}
	return out
}

// writers create up to 1,000 silences per second.
type writers struct {
	acked atomic.Int64
	stop  chan struct{}
	wg    sync.WaitGroup
}

func startWriters(nodes []*testkit.Node) *writers {
	const numWriters, interval = 50, 50 * time.Millisecond // 1,000 a second
	w := &writers{stop: make(chan struct{})}
	for i := range numWriters {
		w.wg.Go(func() {
			tick := time.NewTicker(interval)
			defer tick.Stop()
			for k := 0; ; k++ {
				select {
				case <-w.stop:
					return
				case <-tick.C:
				}
				if _, r := nodes[i%len(nodes)].PutSilence(testkit.NewSilence("alertname", fmt.Sprintf("w%d-%d", i, k), time.Hour)); r.Code == http.StatusOK {
					w.acked.Add(1)
				}
			}
		})
	}
	return w
}

func (w *writers) shutdown() { close(w.stop); w.wg.Wait() }

// TestBackupUnderLoad saves backups while the cluster keeps accepting writes, and bootstraps a new
// cluster from each. Every new cluster must have the state in the backup's manifest, including all
// writes acknowledged before the backup.
func TestBackupUnderLoad(t *testing.T) {
	testkit.SkipOracle(t, 0, "backing up")
	hook := testkit.NewSink(t, "hook")
	old := testkit.StartCluster(t, 3, testkit.NodeOptions{Config: config(hook, routing{})})
	dir := t.TempDir()
	old.Post(t, testkit.A("alertname", "old").API(time.Now()))
	if !hook.Await(1, 10*time.Second) {
		t.Fatal("the alert was not notified")
	}
	w := startWriters(old.Nodes)
	began := time.Now()
	time.Sleep(3 * time.Second)
	var backups []saveResult
	for i := range 3 {
		before := w.acked.Load()
		file := filepath.Join(dir, fmt.Sprint("backup", i))
		s := snapshot(t, "save", file, "--address", old.Nodes[i].AdminAddress())
		time.Sleep(time.Second)
		if got := w.acked.Load(); got == before {
			t.Errorf("no write was acknowledged during backup %d and the second after", i)
		}
		if s.Manifest.Counts["silences"] < uint64(before) {
			t.Errorf("backup %d has %d silences, but %d were acknowledged before it", i, s.Manifest.Counts["silences"], before)
		}
		backups = append(backups, s)
	}
	w.shutdown()
	t.Logf("%.0f writes a second", float64(w.acked.Load())/time.Since(began).Seconds())
	t.Parallel() // not earlier, because the load would delay other tests

	// Without writes, the backup equals the state of every node. The backup's own audit entry is
	// written first, so the backup includes it. But even an idle leader appends an entry each minute,
	// and the hash covers it, so the hashes are comparable only at the same index.
	last := snapshot(t, "save", filepath.Join(dir, "backup3"), "--address", old.Nodes[1].AdminAddress())
	var state nodeState
	ok := testkit.Eventually(20*time.Second, 100*time.Millisecond, func() bool {
		state = stateOf(t, old.Nodes[0])
		return state.Node.Applied >= last.Manifest.Index && stateOf(t, old.Nodes[1]) == state && stateOf(t, old.Nodes[2]) == state
	})
	m := last.Manifest
	hashDiffers := m.Index == state.Node.Applied && m.StateHash != state.Node.StateHash
	if !ok || hashDiffers || m.Cluster != state.Cluster.ID {
		t.Errorf("the backup of the idle cluster is %+v, want it to match the nodes' state %+v", m, state)
	}
	if got, want := m.Counts["silences"], uint64(w.acked.Load()); got < want {
		t.Errorf("the backup of the idle cluster has %d silences, but %d were acknowledged", got, want)
	}
	prematureRestore := testkit.UnderTest(t).Tool("snapshot", "restore", filepath.Join(dir, "backup3"), "--storage.path", filepath.Join(dir, "early"))
	if out, err := exec.CommandContext(t.Context(), prematureRestore[0], prematureRestore[1:]...).CombinedOutput(); err == nil || !strings.Contains(string(out), "the cluster has a quorum") {
		t.Errorf("restore while the old cluster is running: %v, want an error that mentions its quorum\n%s", err, out)
	}
	old.Terminate(t)
	for i, s := range append(backups, last) {
		restoreDir := filepath.Join(dir, fmt.Sprint("found", i))
		argv := testkit.UnderTest(t).Tool("snapshot", "restore", filepath.Join(dir, fmt.Sprint("backup", i)), "--storage.path", restoreDir)
		out, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).CombinedOutput()
		want := fmt.Sprintf("index %d and hash %s", s.Manifest.Index, s.Manifest.StateHash)
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("snapshot restore: %v\n%s\nwant %s", err, out, want)
		}
	}
	checkRestoredCluster(t, filepath.Join(dir, "found3"), hook, last, w.acked.Load())
}

// checkRestoredCluster starts a node from a restored data directory, joins two empty nodes to it,
// and compares their state with the backup.
func checkRestoredCluster(t *testing.T, dir string, hook *testkit.Sink, s saveResult, silences int64) {
	t.Helper()
	cfg := config(hook, routing{})
	first := testkit.StartNode(t, testkit.NodeOptions{Name: "first", Dir: dir, Config: cfg})
	nodes := []*testkit.Node{first}
	for i := range 2 {
		token := filepath.Join(t.TempDir(), "token") // a restored cluster has no open period
		mustRunTocsin(t, "raft", "token", "create", "--out", token, "--address", first.AdminAddress())
		nodes = append(nodes, testkit.StartNode(t, testkit.NodeOptions{
			Name: fmt.Sprint("joined", i), Config: cfg, Flags: []string{"--cluster.peer=" + first.Peer, "--cluster.join-token-file=" + token},
		}))
	}
	var state nodeState
	ok := testkit.Eventually(30*time.Second, 100*time.Millisecond, func() bool {
		state = stateOf(t, nodes[0])
		return stateOf(t, nodes[1]) == state && stateOf(t, nodes[2]) == state
	})
	if !ok || state.Cluster.ID == s.Manifest.Cluster || state.Cluster.Origin.ID != s.Manifest.Cluster || state.Node.Applied <= s.Manifest.Index {
		t.Errorf("the nodes of the new cluster differ, or have the wrong cluster ID or origin: %+v (backup: %+v)", state, s.Manifest)
	}
	got := snapshot(t, "save", filepath.Join(t.TempDir(), "again"), "--address", nodes[2].AdminAddress()).Manifest.Counts
	if got["silences"] != s.Manifest.Counts["silences"] || got["silences"] < uint64(silences) || got["history"] != s.Manifest.Counts["history"] || got["entries"] != s.Manifest.Counts["entries"] {
		t.Errorf("the new cluster has %v, the backup %v, and %d silences were acknowledged", got, s.Manifest.Counts, silences)
	}
}
