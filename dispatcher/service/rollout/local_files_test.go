package rollout

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

// expectRefused checks that a reload refuses the edited file because it would undo version rev.
func (n *testNode) expectRefused(rev string) {
	n.t.Helper()
	synctest.Wait()
	err := n.reload()
	if !errors.Is(err, model.ErrConflict) || !strings.Contains(err.Error(), "would undo version "+rev+" (made") ||
		!strings.Contains(err.Error(), "\nHint: run `tocsin config export "+filepath.Dir(n.file)+"`") {
		n.t.Errorf("reloading a diverged file returned %v, want ErrConflict with the version and the fix", err)
	}
	n.expectReloadSuccessful(0)
}

// A user edits the file on another node, and reloads all nodes.
func TestReloadLeavesOutAnOlderFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.applyElsewhere(secondYAML)
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.expectActive(2, secondYAML)
		n.expectDiffers(0)

		// Configuration management writes the time into the file.
		n.write("# written at noon\n" + firstYAML)
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		if got := n.manager.DifferingFile(); got != "" {
			t.Errorf("DifferingFile() = %q, want no file with a change", got)
		}

		// It does not block the other file.
		n.writeExtensions("time_zone: Europe/Berlin\n")
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.expectActive(3, secondYAML)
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
				n.setOthers(memberWith(secondYAML), memberWith(secondYAML))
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

// A receiver is added on another node. Later, a user edits this node's copy, which lacks it.
func TestEditOfAnOutdatedFileIsRefused(t *testing.T) {
	const (
		added  = "route: {receiver: a}\nreceivers: [{name: a}, {name: added}]\n"
		edited = "route: {receiver: a, group_wait: 1s}\nreceivers: [{name: a}]\n"
	)
	for name, edit := range map[string]func(n *testNode){
		"after the version arrived":         func(n *testNode) { n.applyElsewhere(added); synctest.Wait(); n.write(edited) },
		"before the version arrived":        func(n *testNode) { n.write(edited); n.applyElsewhere(added) },
		"with a restart":                    func(n *testNode) { n.applyElsewhere(added); synctest.Wait(); n.stop(); n.write(edited); n.start() },
		"while the node missed the version": func(n *testNode) { n.stop(); n.applyElsewhere(added); n.write(edited); n.start() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				n.setOthers(memberWith(added), memberWith(firstYAML))
				edit(n)
				n.expectRefused("2")
				if err := n.reload(); err == nil || !strings.Contains(err.Error(), "It would remove:") || !strings.Contains(err.Error(), "added") {
					t.Errorf("Reload returned %v, want the name of the receiver that would be lost", err)
				}
				n.expectActive(2, added)

				// The user fetches the current file, as `tocsin config export` does, and repeats the edit.
				n.write(added)
				n.manager.DifferingFile()
				n.write(secondYAML)
				if err := n.reload(); err != nil {
					t.Error(err)
				}
				n.expectActive(3, secondYAML)
			})
		})
	}
}

// A missing tocsin.yml blocks nothing, but a new one must not replace the cluster's.
func TestNodeWithoutTheExtensionsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clusters = "receivers: {a: {limit: {messages: 1, per: 1m}}}\n"
		n := newTestNode(t, firstYAML)
		n.setOthers(memberWith(firstYAML), memberWith(firstYAML))
		if _, _, err := Submit(t.Context(), n.manager, model.Actor{}, Change{Files: &model.ConfigVersion{Tocsin: []byte(clusters)}}); err != nil {
			t.Fatal(err)
		}
		n.write("# edited\n" + firstYAML)
		if err := n.reload(); err != nil {
			t.Error(err)
		}
		n.writeExtensions("time_zone: Europe/Berlin\n")
		n.expectRefused("2")
		if got := string(n.manager.active().Tocsin); got != clusters {
			t.Errorf("the cluster has tocsin.yml %q, want %q", got, clusters)
		}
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
		n.expectRefused("3")
		n.expectActive(3, firstYAML)
		n.expectRefused("3")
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
		if err := n.reload(); err != nil {
			t.Error(err)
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
			n.manager.files.markCurrent(splitFiles(n.manager.opts.Files, first, first))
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
