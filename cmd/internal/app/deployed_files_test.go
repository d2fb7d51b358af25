package app_test

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A change reaches one node, and is taken back while that node is replaced by one without data.
func TestChangeTakenBackWhileANodeIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := statefulSet{newPartitionedCluster(t, 3)}
		p.net.Heal()
		for i, n := range p.nodes {
			n.opts.Settings.Raft.AutoRecover = true
			n.opts.Settings.ConfigFile = filepath.Join(t.TempDir(), "alertmanager.yml")
			writeFile(t, n.opts.Settings.ConfigFile, testConfig)
			p.start(i, n)
		}
		p.awaitCluster()
		file := p.nodes[0].opts.Settings.ConfigFile
		writeFile(t, file, strings.Replace(testConfig, "12h", "7h", 1))
		if err := p.nodes[0].Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := p.nodes[1].Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
		if rev := p.nodes[1].Machine().View().Config().Rev; rev != 2 {
			t.Fatalf("version %d is active after a reload of a file that two of three nodes have, want 2", rev)
		}

		writeFile(t, file, testConfig)
		p.replace(0)
		waitFor(t, time.Minute, "the cluster runs the file that all nodes have", func() bool {
			return string(p.nodes[1].Machine().View().Config().YAML) == testConfig
		})
	})
}
