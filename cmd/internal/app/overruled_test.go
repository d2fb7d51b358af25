package app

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
	"tocsin/store"
)

const thirdYAML = "route: {receiver: c}\nreceivers: [{name: c}]\n"

// wantRuns checks which version is active and what it says.
func (b *bench) wantRuns(rev uint64, yaml string) {
	b.t.Helper()
	if got := b.machine.View().Config(); got.Rev != rev || string(got.YAML) != yaml {
		b.t.Errorf("version %d runs:\n%s\nwant version %d:\n%s", got.Rev, got.YAML, rev, yaml)
	}
}

// wantOverruled reloads a file that must not be proposed.
func (b *bench) wantOverruled(rev string) {
	b.t.Helper()
	synctest.Wait()
	err := b.Reload(b.t.Context())
	if !errors.Is(err, model.ErrConflict) || !strings.Contains(err.Error(), "got version "+rev+" (made") || !strings.Contains(err.Error(), "`tocsin config apply "+b.file+"`") {
		b.t.Errorf("a reload of an old file says %v", err)
	}
	if got := testutil.ToFloat64(b.metrics.success); got != 1 {
		b.t.Errorf("alertmanager_config_last_reload_successful is %v, though the file and what runs are good", got)
	}
}

// TestReloadOfAnOldFile: somebody edits the file of another node, and reloads all.
func TestReloadOfAnOldFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, firstYAML)
		b.put(secondYAML)
		b.wantOverruled("2")
		b.wantOverruled("2")
		b.wantRuns(2, secondYAML)
		b.wantDiffers(1)
	})
}

// TestReloadOfARevert: the new file was copied to this node after its version came,
// and is then taken back everywhere. That is a change like any other.
func TestReloadOfARevert(t *testing.T) {
	for name, copied := range map[string]func(b *bench) error{
		"copied and reloaded": func(b *bench) error { return b.Reload(b.t.Context()) },
		"only copied":         func(*bench) error { time.Sleep(compareEvery + time.Second); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, firstYAML)
				b.put(secondYAML)
				synctest.Wait()
				b.write(secondYAML)
				if err := copied(b); err != nil {
					t.Error(err)
				}
				b.wantRuns(2, secondYAML)
				b.write(firstYAML)
				if err := b.Reload(t.Context()); err != nil {
					t.Error(err)
				}
				b.wantRuns(3, firstYAML)
			})
		})
	}
}

// TestReloadAfterARestart: what counts is whether the file changed since the version
// came, also where the node was down meanwhile.
func TestReloadAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, firstYAML)
		local := b.configs.opts.Said.(*store.Local)
		b.stop()
		b.put(secondYAML)
		b.start(local)
		b.wantOverruled("2")

		b.stop()
		b.write(thirdYAML)
		b.start(local)
		b.wantRuns(3, thirdYAML)
	})
}

// TestReloadsAtOnce: the same new file makes one version, of different ones the
// first stays.
func TestReloadsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, firstYAML)
		b.write(secondYAML)
		b.before = func() { b.put(secondYAML) }
		if err := b.Reload(t.Context()); err != nil {
			t.Error(err)
		}
		b.wantRuns(2, secondYAML)

		b.write(thirdYAML)
		b.before = func() { b.put(firstYAML) }
		b.wantOverruled("3")
		b.wantRuns(3, firstYAML)
		b.wantOverruled("3")
	})
}

// TestReloadOfAFileThatChangesMeanwhile: the next reload takes the change.
func TestReloadOfAFileThatChangesMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, firstYAML)
		b.write(secondYAML)
		b.before = func() { b.write(thirdYAML) }
		for _, want := range []string{secondYAML, thirdYAML} {
			if err := b.Reload(t.Context()); err != nil {
				t.Error(err)
			}
			if got := string(b.machine.View().Config().YAML); got != want {
				t.Errorf("what runs is\n%s\nwant\n%s", got, want)
			}
		}
	})
}

// TestReloadOnANewNode: it does not know yet that its cluster has a configuration,
// and must not replace that by the file of its package.
func TestReloadOnANewNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, "route: {}")
		b.write(firstYAML)
		b.before = func() { b.put(secondYAML) }
		if err := b.Reload(t.Context()); !errors.Is(err, model.ErrConflict) {
			t.Errorf("the reload says %v", err)
		}
		b.wantRuns(1, secondYAML)
	})
}

// TestReloadRightAfterTheStart: the node is about to make its file the first version
// when that is edited. The edit is the newer one.
func TestReloadRightAfterTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, "route: {}")
		b.write(secondYAML)
		b.before = func() {
			first := &model.ConfigVersion{Rev: 1, YAML: []byte(firstYAML)}
			b.remember(b.ownFiles(first, first)...)
			b.put(firstYAML)
		}
		if err := b.Reload(t.Context()); err != nil {
			t.Error(err)
		}
		b.wantRuns(2, secondYAML)
	})
}

// TestReloadOfAnotherComment: configuration management writes the machine's name into
// each file.
func TestReloadOfAnotherComment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, "# on node2\n"+firstYAML)
		b.put("# on node1\n" + firstYAML)
		synctest.Wait()
		if err := b.Reload(t.Context()); err != nil {
			t.Error(err)
		}
		b.wantRuns(2, "# on node1\n"+firstYAML)
		b.wantDiffers(0)
	})
}

// TestReloadWithoutTheTemplates: the new file was copied to this node, the folder of its
// templates was not.
func TestReloadWithoutTheTemplates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const templates = "templates: ['t/*.tmpl']\n"
		b := newBench(t, templates+firstYAML)
		folder := filepath.Join(filepath.Dir(b.file), "t")
		if err := errors.Join(os.Mkdir(folder, 0o700), os.WriteFile(filepath.Join(folder, "a.tmpl"), []byte(`{{ define "slack.default.title" }}x{{ end }}`), 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := b.Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(folder); err != nil {
			t.Fatal(err)
		}
		b.write(templates + secondYAML)
		if err := b.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), b.file+":1:13: t/*.tmpl matches no file, but 1 in version 2") {
			t.Errorf("the reload says %v", err)
		}
		b.wantRuns(2, templates+firstYAML)

		// Version 1 ran without them, so it may again.
		b.write(templates + firstYAML)
		if err := b.Reload(t.Context()); err != nil {
			t.Error(err)
		}
		b.wantRuns(3, templates+firstYAML)
	})
}
