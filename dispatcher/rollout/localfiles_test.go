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

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// expectStale checks that a reload rejects the file as older than version rev.
func (n *testNode) expectStale(rev string) {
	n.t.Helper()
	synctest.Wait()
	err := n.reload()
	if !errors.Is(err, model.ErrConflict) || !strings.Contains(err.Error(), "got version "+rev+" (made") || !strings.Contains(err.Error(), "\nHint: ") || !strings.Contains(err.Error(), "`tocsin config apply "+n.file+"`") {
		n.t.Errorf("reloading a stale file returned %v, want ErrConflict with the version and the fix", err)
	}
	if got := testutil.ToFloat64(n.manager.metrics.success); got != 1 {
		n.t.Errorf("alertmanager_config_last_reload_successful is %v, although the file and the running version are valid", got)
	}
}

// A user edits the file on another node, and reloads all nodes.
func TestReloadRejectsStaleFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.applyElsewhere(secondYAML)
		n.expectStale("2")
		n.expectStale("2")
		n.expectActive(2, secondYAML)
		n.expectDiffers(1)
	})
}

// The new file is copied to this node after its version arrives, and is then reverted everywhere.
// The revert counts as an edit.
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
				n.expectActive(2, secondYAML)
				n.write(firstYAML)
				if err := n.reload(); err != nil {
					t.Error(err)
				}
				n.expectActive(3, firstYAML)
			})
		})
	}
}

// A file counts as edited if it changed after the version arrived, even if the node was down at the
// time.
func TestReloadAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.stop()
		n.applyElsewhere(secondYAML)
		n.start()
		n.expectStale("2")

		n.stop()
		n.write(thirdYAML)
		n.start()
		n.expectActive(3, thirdYAML)
	})
}

// Concurrent reloads of the same file create one version. If the files differ, the first wins.
func TestConcurrentReloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.write(secondYAML)
		n.log.BeforeNext(func() { n.applyElsewhere(secondYAML) })
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.expectActive(2, secondYAML)

		n.write(thirdYAML)
		n.log.BeforeNext(func() { n.applyElsewhere(firstYAML) })
		n.expectStale("3")
		n.expectActive(3, firstYAML)
		n.expectStale("3")
	})
}

// An edit during a reload is picked up by the next reload.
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
				t.Errorf("the active version is\n%s\nwant\n%s", got, want)
			}
		}
	})
}

// A new node does not know yet that its cluster has a configuration, and must not replace it with
// its package's default file.
func TestReloadOnANewNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, "route: {}")
		n.write(firstYAML)
		n.log.BeforeNext(func() { n.applyElsewhere(secondYAML) })
		if err := n.reload(); !errors.Is(err, model.ErrConflict) {
			t.Errorf("Reload returned %v, want ErrConflict", err)
		}
		n.expectActive(1, secondYAML)
	})
}

// The file is edited just as the node proposes it as the first version. The edit wins.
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
		n.expectActive(2, secondYAML)
	})
}

// Files that differ only in comments match. Configuration management often writes the host name
// into each file.
func TestReloadIgnoresComments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, "# on node2\n"+firstYAML)
		n.applyElsewhere("# on node1\n" + firstYAML)
		synctest.Wait()
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.expectActive(2, "# on node1\n"+firstYAML)
		n.expectDiffers(0)
	})
}

// The new file was copied to this node without its template directory.
func TestReloadWithoutTheTemplates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const templates = "templates: ['t/*.tmpl']\n"
		n := newTestNode(t, templates+firstYAML)
		dir := filepath.Join(filepath.Dir(n.file), "t")
		if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "a.tmpl"), []byte(`{{ define "slack.default.title" }}x{{ end }}`), 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := n.reload(); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		n.write(templates + secondYAML)
		if err := n.reload(); err == nil || !strings.Contains(err.Error(), n.file+":1:13: t/*.tmpl matches no file, but matches 1 in the active version 2") {
			t.Errorf("Reload returned %v, want an error about the missing templates", err)
		}
		n.expectActive(2, templates+firstYAML)

		// Version 1 ran without the templates, so it is accepted again.
		n.write(templates + firstYAML)
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.expectActive(3, templates+firstYAML)
	})
}

// The last template is deleted, but its directory stays. Only a receiver that uses the template
// blocks the reload.
func TestReloadAfterDeletingTheLastTemplate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			templates = "templates: ['t/*.tmpl']\n"
			usesIt    = "route: {receiver: a}\nreceivers: [{name: a, slack_configs: [{api_url: 'http://a', title: '{{ template \"mine\" . }}'}]}]\n"
		)
		n := newTestNode(t, firstYAML)
		file := filepath.Join(filepath.Dir(n.file), "t", "a.tmpl")
		n.write(templates + usesIt)
		if err := errors.Join(os.Mkdir(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(`{{ define "mine" }}x{{ end }}`), 0o600), n.reload(), os.Remove(file)); err != nil {
			t.Fatal(err)
		}
		if err := n.reload(); err == nil || !strings.Contains(err.Error(), `there is no template "mine"`) {
			t.Errorf("Reload returned %v, want an error about the template in use", err)
		}
		n.write(templates + secondYAML)
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.expectActive(3, templates+secondYAML)
	})
}

// A machine that is added to a cluster has the tocsin.yml from `tocsin install`, which must neither
// replace the cluster's nor count as stale.
func TestStarterFileIsIgnoredInACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		if err := os.WriteFile(filepath.Join(filepath.Dir(n.file), config.ExtensionsFile), []byte(config.StarterExtensions), 0o600); err != nil {
			t.Fatal(err)
		}
		n.write(secondYAML)
		if err := n.reload(); err != nil {
			t.Fatal(err)
		}
		n.expectActive(2, secondYAML)
		if got := n.manager.active().Tocsin; len(got) > 0 || n.manager.DifferingFile() != "" {
			t.Errorf("the cluster has tocsin.yml %q, and the differing file is %q; want neither", got, n.manager.DifferingFile())
		}
	})
}

func TestRevertToStarterFileIsAnEdit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		for _, text := range []string{"messages: alertmanager\n", config.StarterExtensions, config.StarterExtensions} {
			if err := os.WriteFile(filepath.Join(filepath.Dir(n.file), config.ExtensionsFile), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			n.manager.reportDrift() // must not mark the file as unedited
			if err := n.reload(); err != nil {
				t.Fatal(err)
			}
			if got := string(n.manager.active().Tocsin); got != text {
				t.Errorf("the cluster has tocsin.yml %q, want %q", got, text)
			}
		}
		n.expectActive(3, firstYAML)
	})
}
