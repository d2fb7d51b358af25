//go:build system

package acceptance_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// damageRecovery names the feature whose absence makes these tests skip on Alertmanager.
const damageRecovery = "recovering from damaged files by itself"

// damage is a way to corrupt a file.
type damage struct {
	name    string
	corrupt func(data []byte) []byte
}

var damages = []damage{
	{"cut in half", func(data []byte) []byte {
		used := bytes.TrimRight(data, "\x00") // the files are padded with zeros
		return data[:len(used)/2]
	}},
	{"empty", func([]byte) []byte { return nil }},
	{"garbage", func(data []byte) []byte { return bytes.Repeat([]byte("tocsin?!"), len(data)/8) }},
}

// dataFiles holds glob patterns for the files that the tests corrupt.
var dataFiles = map[string]string{
	"state.db": "state.db",
	"local.db": "local.db",
	"alerts":   "alerts.wal",
	"identity": "node.json",
	"raft log": "raft/raft.db",
}

// corruptFile corrupts the single file of a stopped node that matches pattern, and returns its
// path.
func corruptFile(t *testing.T, n *testkit.Node, pattern string, d damage) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(n.Dir, pattern))
	if err != nil || len(paths) != 1 {
		t.Fatalf("files %s in the data directory: %q %v, want one", pattern, paths, err)
	}
	data, err := os.ReadFile(paths[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(paths[0], d.corrupt(data), 0o600); err != nil {
		t.Fatal(err)
	}
	return paths[0]
}

var asideName = regexp.MustCompile(`\bset_aside\w*="?([^\s"]+)`)

// checkSetAside checks that the damaged file was kept at the path that the log names.
func checkSetAside(t *testing.T, n *testkit.Node, path string) {
	t.Helper()
	line, logged := n.Log.Wait(0, testkit.Containing("damaged", "aside"))
	m := asideName.FindStringSubmatch(line)
	if !logged || m == nil {
		t.Errorf("the log does not say where the damaged %s was set aside", filepath.Base(path))
		return
	}
	kept := m[1]
	if info, err := os.Stat(kept); err != nil {
		t.Errorf("the set-aside path in the log does not exist: %v", err)
	} else if info.IsDir() {
		kept = filepath.Join(kept, filepath.Base(path))
	}
	if _, err := os.Stat(kept); err != nil {
		t.Errorf("the damaged file was not kept: %v", err)
	}
}

// TestDamageOnSingleNode corrupts each file of a single node. The node must recover from its other
// files and keep notifying.
func TestDamageOnSingleNode(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, damageRecovery)
	for fileName, pattern := range dataFiles {
		for _, d := range damages {
			t.Run(fileName+" "+d.name, func(t *testing.T) {
				t.Parallel()
				testDamageOnSingleNode(t, pattern, d)
			})
		}
	}
}

func testDamageOnSingleNode(t *testing.T, pattern string, d damage) {
	hook := testkit.NewSink(t, "hook")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(hook, routing{wait: "100ms"})})
	id := n.MustSilence(t, testkit.NewSilence("alertname", "muted", time.Hour))
	old := testkit.A("alertname", "old").API(time.Now())
	n.PostAlerts(old, testkit.A("alertname", "muted").API(time.Now()))
	if !hook.Await(1, 3*time.Second) {
		t.Fatal("no notification before the damage")
	}
	n.Terminate(t, 10*time.Second)
	path := corruptFile(t, n, pattern, d)
	n.Restart(t)
	if d.name != "empty" { // an empty file counts as missing and is not kept
		checkSetAside(t, n, path)
	}

	// The silence and the ledger survive the loss of any one file: state.db and the Raft log can
	// each be rebuilt from the other, and local.db holds neither.
	var state string
	var err error
	restored := testkit.Eventually(5*time.Second, 50*time.Millisecond, func() bool {
		state, err = silenceState(n, id)
		return state == "active"
	})
	if !restored {
		t.Errorf("the silence afterwards is %q (%v), want it active", state, err)
	}
	n.MustSilence(t, testkit.NewSilence("a", "b", time.Hour))
	n.PostAlerts(old, testkit.A("alertname", "muted").API(time.Now()), testkit.A("alertname", "new").API(time.Now()))
	if !hook.Await(2, 5*time.Second) {
		t.Fatal("no notification after the damage")
	}
	time.Sleep(2 * time.Second)
	var notified []string
	for _, a := range hook.Accepted() {
		notified = append(notified, a.Message.GroupLabels["alertname"])
	}
	if fmt.Sprint(notified) != "[old new]" {
		t.Errorf("the receiver was notified of %v, want old once and then new once", notified)
	}
}

// TestDamageInCluster corrupts each file of one node of three. The node must recover from its peers
// and become a voter again.
func TestDamageInCluster(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, damageRecovery)
	for fileName, pattern := range dataFiles {
		t.Run(fileName, func(t *testing.T) {
			t.Parallel()
			testDamageInCluster(t, pattern)
		})
	}
}

func testDamageInCluster(t *testing.T, pattern string) {
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartCluster(t, 3, testkit.NodeOptions{Config: config(hook, routing{wait: "100ms"})})
	c.AwaitVoters(t, 3, 10*time.Second) // otherwise stopping the victim may lose the quorum
	id := c.Nodes[0].MustSilence(t, testkit.NewSilence("alertname", "muted", time.Hour))
	old := testkit.A("alertname", "old").API(time.Now())
	c.Post(t, old)
	if !hook.Await(1, 5*time.Second) {
		t.Fatal("no notification before the damage")
	}
	victim := c.Nodes[2]
	victim.Terminate(t, 10*time.Second)
	path := corruptFile(t, victim, pattern, damages[0])
	// The other nodes accept writes meanwhile.
	lateID := c.Nodes[1].MustSilence(t, testkit.NewSilence("alertname", "late", time.Hour))
	victim.Restart(t)
	checkSetAside(t, victim, path)
	c.AwaitMembers(t, 3, 15*time.Second)

	for _, want := range []string{id, lateID} {
		ok := testkit.Eventually(10*time.Second, 100*time.Millisecond, func() bool {
			state, _ := silenceState(victim, want)
			return state == "active"
		})
		if !ok {
			t.Errorf("the damaged node does not show the silence %s after 10 s", want)
		}
	}
	if r := victim.PostAlerts(testkit.A("alertname", "new").API(time.Now())); r.Code != 200 {
		t.Errorf("POST alerts to the damaged node: %v", r)
	}
	if !hook.Await(2, 5*time.Second) {
		t.Error("the alert posted to the damaged node was not notified")
	}
	c.AwaitAgreement(t, 5*time.Second)
	checkVotesAgain(t, c, victim)
	if n := len(hook.Accepted()); n != 2 {
		t.Errorf("%d notifications in all, want 2", n)
	}
}

// TestFirstNodeLosesItsState corrupts both the state and the Raft log of the node that bootstrapped
// the cluster and has no --cluster.peer. The node must rejoin instead of bootstrapping a second
// cluster.
func TestFirstNodeLosesItsState(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, damageRecovery)
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: config(hook, routing{wait: "100ms"})})
	id := c.Nodes[1].MustSilence(t, testkit.NewSilence("alertname", "muted", time.Hour))
	first := c.Nodes[0]
	first.Terminate(t, 10*time.Second)
	for _, fileName := range []string{"state.db", "raft log"} {
		corruptFile(t, first, dataFiles[fileName], damages[2])
	}
	first.Relaunch(t)
	first.AwaitServing(t)
	restored := testkit.Eventually(30*time.Second, 200*time.Millisecond, func() bool {
		state, _ := silenceState(first, id)
		return state == "active"
	})
	if !restored {
		t.Error("the first node does not show the cluster's silence after 30 s")
	}
	if strings.Contains(first.Log.Text(), "Bootstrapped a new cluster") || strings.Contains(first.Log.Text(), "Bootstrapping a new cluster") {
		t.Error("the first node formed a second cluster")
	}
	c.AwaitMembers(t, 3, 15*time.Second)
	c.AwaitAgreement(t, 5*time.Second)
	newID := first.MustSilence(t, testkit.NewSilence("a", "b", time.Hour))
	if !testkit.Eventually(3*time.Second, 50*time.Millisecond, func() bool { state, _ := silenceState(c.Nodes[2], newID); return state == "active" }) {
		t.Error("a silence created on the first node did not reach the third node, so there are two clusters")
	}
	c.Post(t, testkit.A("alertname", "new").API(time.Now()))
	time.Sleep(4 * time.Second)
	if n := len(hook.Accepted()); n != 1 {
		t.Errorf("%d notifications of one alert, want 1", n)
	}
}

// checkVotesAgain kills another node and checks that writes still succeed, which requires the
// recovered node's vote.
func checkVotesAgain(t *testing.T, c *testkit.Cluster, recovered *testkit.Node) {
	t.Helper()
	c.AwaitVoters(t, 3, 5*time.Second)
	c.Nodes[1].Kill()
	ok := testkit.Eventually(15*time.Second, 200*time.Millisecond, func() bool {
		committed, _ := recovered.PutReplicatedSilence(testkit.NewSilence("a", "b", time.Hour))
		return committed
	})
	if !ok {
		t.Error("no write was committed within 15 s of killing another node, so the recovered node is not voting")
	}
}

// TestForeignDataDir points a node of one cluster at another cluster. The node must log the
// mismatch, and no state may cross over.
func TestForeignDataDir(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "cluster IDs")
	cfg := config(testkit.NewSink(t, "hook"), routing{})
	home := testkit.StartNode(t, testkit.NodeOptions{Name: "home", Config: cfg})
	outsider := testkit.StartNode(t, testkit.NodeOptions{Name: "outsider", Config: cfg})
	homeSilence := home.MustSilence(t, testkit.NewSilence("a", "home", time.Hour))
	outsiderSilence := outsider.MustSilence(t, testkit.NewSilence("a", "outsider", time.Hour))
	outsider.Terminate(t, 10*time.Second)
	outsider.Relaunch(t, "--cluster.peer="+home.Peer)

	if _, logged := outsider.Log.Wait(10*time.Second, testkit.Containing("cluster", "another")); !logged {
		t.Error("the outsider does not say that the peer belongs to another cluster")
	}
	if code, ended := outsider.Wait(2 * time.Second); ended && code != 1 {
		t.Errorf("the outsider exited with code %d, want 1", code)
	}
	st, err := home.Status()
	if err != nil || len(st.Cluster.Peers) != 1 {
		t.Errorf("the cluster lists %v (%v), want itself only", st.Cluster.Peers, err)
	}
	if _, err := home.Silence(outsiderSilence); err == nil {
		t.Error("the outsider's silence leaked into the cluster")
	}
	if outsider.Running() {
		outsider.AwaitServing(t)
		if _, err := outsider.Silence(homeSilence); err == nil {
			t.Error("the cluster's silence leaked to the outsider")
		}
	}
	home.MustSilence(t, testkit.NewSilence("a", "still", time.Hour))
}

// TestDataOfNewerVersion raises the schema version in a file. The server must report the newer
// version and leave the file unchanged.
func TestDataOfNewerVersion(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "schema versions")
	for _, name := range []string{"state.db", "local.db"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
			n.Terminate(t, 10*time.Second)
			// The version is stored as four bytes after its key.
			versionPrefix := []byte("schema\x00\x00\x00")
			var newer []byte
			path := corruptFile(t, n, name, damage{"newer", func(data []byte) []byte {
				if !bytes.Contains(data, versionPrefix) {
					t.Fatalf("%s has no schema version in the expected format: update this test", name)
				}
				for at := bytes.Index(data, versionPrefix); at >= 0; {
					data[at+len(versionPrefix)] = 99
					next := bytes.Index(data[at+1:], versionPrefix)
					if next < 0 {
						break
					}
					at += 1 + next
				}
				newer = data
				return data
			}})
			n.Relaunch(t)
			checkExitsWithError(t, n.Process)
			if !testkit.Containing(name, "newer version")(n.Log.Text()) {
				t.Errorf("the output does not say that %s was written by a newer version", name)
			}
			if after, err := os.ReadFile(path); err != nil || !bytes.Equal(after, newer) {
				t.Errorf("%s was changed (%v)", name, err)
			}
		})
	}
}
