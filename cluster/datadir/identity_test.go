package datadir_test

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

// After a rollback, the file may have fields that this release does not know.
func TestIdentityOfNewerRelease(t *testing.T) {
	const fields = `{"id":"n1","member":true,"added_later":7`
	dir := t.TempDir()
	text := fmt.Appendf(nil, `%s,"sum":"%08x"}`, fields, crc32.ChecksumIEEE([]byte(fields+"}")))
	if err := os.WriteFile(filepath.Join(dir, datadir.IdentityFile), text, 0o600); err != nil {
		t.Fatal(err)
	}
	want := datadir.Identity{ID: "n1", Member: true}
	if got, err := datadir.LoadIdentity(dir); err != nil || got != want {
		t.Errorf("LoadIdentity = %+v, %v; want %+v", got, err, want)
	}
}

func TestFindIdentity(t *testing.T) {
	log := fsmtest.NewLog(t)
	log.Bootstrap("c")
	stored := datadir.Identity{ID: "n1", Cluster: "c", Member: true, PeerCount: 3}
	intact := stored.Save
	missing := func(string) error { return nil }
	damaged := func(dir string) error {
		return os.WriteFile(filepath.Join(dir, datadir.IdentityFile), []byte(`{"id":"n7","sum":"00000000"}`), 0o600)
	}
	raftLog := func(owner model.NodeID, servers ...model.NodeID) consensus.Contents {
		c := consensus.Contents{HasLog: true, Node: owner, Last: 5}
		for _, id := range servers {
			c.Servers = append(c.Servers, consensus.Server{ID: id})
		}
		return c
	}
	for name, c := range map[string]struct {
		write   func(dir string) error
		raft    consensus.Contents
		want    datadir.Identity
		problem bool
	}{
		"both agree":              {intact, raftLog("n1", "n1"), stored, false},
		"no log":                  {intact, consensus.Contents{}, stored, false},
		"the log of another node": {intact, raftLog("n2", "n1", "n2"), datadir.Identity{Cluster: "c"}, true},
		"missing":                 {missing, raftLog("n1", "n1"), datadir.Identity{ID: "n1", Cluster: "c", Member: true}, true},
		"damaged":                 {damaged, raftLog("n1", "n1", "n2"), datadir.Identity{ID: "n1", Cluster: "c", Member: true, HasOthers: true}, true},
		"missing, and no member":  {missing, raftLog("n1", "n2"), datadir.Identity{ID: "n1", Cluster: "c", HasOthers: true}, true},
		"missing, with only a snapshot": {
			missing, consensus.Contents{HasLog: true, Node: "n1", Snapshot: consensus.Snapshot{Index: 5}}, datadir.Identity{ID: "n1", Cluster: "c"}, true,
		},
		"missing, with an empty log": {missing, consensus.Contents{HasLog: true, Node: "n1"}, datadir.Identity{Cluster: "c"}, true},
	} {
		dir := t.TempDir()
		if err := c.write(dir); err != nil {
			t.Fatal(err)
		}
		if got, problem, err := datadir.FindIdentity(dir, c.raft, log.Machine.View()); got != c.want || (problem != nil) != c.problem || err != nil {
			t.Errorf("%s: FindIdentity() = %+v, %v, %v; want %+v, and a problem = %t", name, got, problem, err, c.want, c.problem)
		}
	}

	// A file that cannot be read may be intact, so it must not be rebuilt.
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, datadir.IdentityFile), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, problem, err := datadir.FindIdentity(dir, raftLog("n1", "n1"), log.Machine.View()); problem != nil || err == nil {
		t.Errorf("unreadable: FindIdentity() = %v, %v; want only an error", problem, err)
	}
}
