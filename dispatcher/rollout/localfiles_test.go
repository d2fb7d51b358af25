package rollout

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"tocsin/fsm/model"
)

// wantStale reloads a file that must not be proposed.
func (n *testNode) wantStale(rev string) {
	n.t.Helper()
	synctest.Wait()
	err := n.reload()
	if !errors.Is(err, model.ErrConflict) || !strings.Contains(err.Error(), "got version "+rev+" (made") || !strings.Contains(err.Error(), "`tocsin config apply "+n.file+"`") {
		n.t.Errorf("a reload of an old file says %v", err)
	}
	if got := testutil.ToFloat64(n.manager.metrics.success); got != 1 {
		n.t.Errorf("alertmanager_config_last_reload_successful is %v, though the file and what runs are good", got)
	}
}

// TestReloadOfAnOldFile: somebody edits the file of another node, and reloads all.
func TestReloadOfAnOldFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.applyElsewhere(secondYAML)
		n.wantStale("2")
		n.wantStale("2")
		n.wantActive(2, secondYAML)
		n.wantDiffers(1)
	})
}

// TestReloadOfARevert: the new file was copied to this node after its version came,
// and is then taken back everywhere. That is a change like any other.
func TestReloadOfARevert(t *testing.T) {
	for name, copied := range map[string]func(n *testNode) error{
		"copied and reloaded": func(n *testNode) error { return n.reload() },
		"only copied":         func(*testNode) error { time.Sleep(compareInterval + time.Second); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				n.applyElsewhere(secondYAML)
				synctest.Wait()
				n.write(secondYAML)
				if err := copied(n); err != nil {
					t.Error(err)
				}
				n.wantActive(2, secondYAML)
				n.write(firstYAML)
				if err := n.reload(); err != nil {
					t.Error(err)
				}
				n.wantActive(3, firstYAML)
			})
		})
	}
}

// TestReloadAfterARestart: what counts is whether the file changed since the version
// came, also where the node was down meanwhile.
func TestReloadAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.stop()
		n.applyElsewhere(secondYAML)
		n.start()
		n.wantStale("2")

		n.stop()
		n.write(thirdYAML)
		n.start()
		n.wantActive(3, thirdYAML)
	})
}

// TestReloadsAtOnce: the same new file makes one version, of different ones the
// first stays.
func TestReloadsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.write(secondYAML)
		n.log.BeforeNext(func() { n.applyElsewhere(secondYAML) })
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.wantActive(2, secondYAML)

		n.write(thirdYAML)
		n.log.BeforeNext(func() { n.applyElsewhere(firstYAML) })
		n.wantStale("3")
		n.wantActive(3, firstYAML)
		n.wantStale("3")
	})
}

// TestReloadOfAFileThatChangesMeanwhile: the next reload takes the change.
func TestReloadOfAFileThatChangesMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.write(secondYAML)
		n.log.BeforeNext(func() { n.write(thirdYAML) })
		for _, want := range []string{secondYAML, thirdYAML} {
			if err := n.reload(); err != nil {
				t.Error(err)
			}
			if got := string(n.manager.active().YAML); got != want {
				t.Errorf("what runs is\n%s\nwant\n%s", got, want)
			}
		}
	})
}

// TestReloadOnANewNode: it does not know yet that its cluster has a configuration,
// and must not replace that by the file of its package.
func TestReloadOnANewNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, "route: {}")
		n.write(firstYAML)
		n.log.BeforeNext(func() { n.applyElsewhere(secondYAML) })
		if err := n.reload(); !errors.Is(err, model.ErrConflict) {
			t.Errorf("the reload says %v", err)
		}
		n.wantActive(1, secondYAML)
	})
}

// TestReloadRightAfterTheStart: the node is about to make its file the first version
// when that is edited. The edit is the newer one.
func TestReloadRightAfterTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, "route: {}")
		n.write(secondYAML)
		n.log.BeforeNext(func() {
			first := &model.ConfigVersion{Rev: 1, YAML: []byte(firstYAML)}
			n.manager.files.markUnedited(n.manager.files.split(first, first)...)
			n.applyElsewhere(firstYAML)
		})
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.wantActive(2, secondYAML)
	})
}

// TestReloadOfAnotherComment: configuration management writes the machine's name into
// each file.
func TestReloadOfAnotherComment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, "# on node2\n"+firstYAML)
		n.applyElsewhere("# on node1\n" + firstYAML)
		synctest.Wait()
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.wantActive(2, "# on node1\n"+firstYAML)
		n.wantDiffers(0)
	})
}

// TestReloadWithoutTheTemplates: the new file was copied to this node, the folder of its
// templates was not.
func TestReloadWithoutTheTemplates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const templates = "templates: ['t/*.tmpl']\n"
		n := newTestNode(t, templates+firstYAML)
		folder := filepath.Join(filepath.Dir(n.file), "t")
		if err := errors.Join(os.Mkdir(folder, 0o700), os.WriteFile(filepath.Join(folder, "a.tmpl"), []byte(`{{ define "slack.default.title" }}x{{ end }}`), 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := n.reload(); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(folder); err != nil {
			t.Fatal(err)
		}
		n.write(templates + secondYAML)
		if err := n.reload(); err == nil || !strings.Contains(err.Error(), n.file+":1:13: t/*.tmpl matches no file, but 1 in version 2") {
			t.Errorf("the reload says %v", err)
		}
		n.wantActive(2, templates+firstYAML)

		// Version 1 ran without them, so it may again.
		n.write(templates + firstYAML)
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.wantActive(3, templates+firstYAML)
	})
}
