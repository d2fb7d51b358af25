package rollout

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// numbered stands for a main file and two templates. The numbers tell the texts of each apart.
type numbered struct{ main, a, b int }

// callsA2 is the number of a main file that calls a template which only text 2 of a.tmpl defines.
const callsA2 = 99

func (f numbered) version() *model.ConfigVersion {
	title := "plain"
	if f.main == callsA2 {
		title = `{{ template "a2" . }}`
	}
	return (&model.ConfigVersion{
		YAML: fmt.Appendf(nil, "templates: ['*.tmpl']\nroute: {receiver: a, group_wait: %ds}\n"+
			"receivers: [{name: a, slack_configs: [{api_url: 'http://chat.test', title: '%s'}]}]\n", f.main, title),
		Templates: []model.ConfigFile{
			{Name: "a.tmpl", Text: fmt.Appendf(nil, `{{ define "a%d" }}x{{ end }}`, f.a)},
			{Name: "b.tmpl", Text: fmt.Appendf(nil, `{{ define "b%d" }}x{{ end }}`, f.b)},
		},
	}).Texts()
}

// trio is a cluster of three nodes that starts with the files numbered 1.
type trio []*testNode

func newTrio(t *testing.T, hasPods bool) trio {
	log := fsmtest.NewLog(t)
	c := trio{newStoppedNode(t, log), newStoppedNode(t, log), newStoppedNode(t, log)}
	c.write(numbered{1, 1, 1})
	setMembers(c)
	log.Bootstrap("test")
	for _, n := range c {
		n.deployedFiles = hasPods
		close(n.ready)
		n.start()
	}
	return c
}

func (c trio) must(err error) {
	c[0].t.Helper()
	if err != nil {
		c[0].t.Fatal(err)
	}
	synctest.Wait()
}

func (c trio) write(f numbered) {
	for _, n := range c {
		n.write(string(f.version().YAML))
		for _, t := range f.version().Templates {
			c.must(os.WriteFile(filepath.Join(filepath.Dir(n.file), t.Name), t.Text, 0o600))
		}
	}
}

func (c trio) deploy(f numbered) {
	c.write(f)
	c.must(c[0].reload())
}

// replace replaces one machine after another.
func (c trio) replace(f numbered) {
	for i, n := range c {
		n.stop()
		c[i : i+1].write(f)
		n.replace()
	}
	time.Sleep(2 * membersInterval)
}

func (c trio) submit(change Change) {
	_, _, err := Submit(c[0].t.Context(), c[0].manager, model.Actor{}, change)
	c.must(err)
}

func (c trio) apply(f numbered) { c.submit(Change{Files: f.version()}) }

// rollBack deploys f, and rolls it back.
func (c trio) rollBack(f numbered) {
	c.deploy(f)
	c.submit(Change{FromRev: 1})
}

// applyAsEarlierBuild stops the nodes, and applies f with a record that has only the shared checksum.
func (c trio) applyAsEarlierBuild(f numbered) {
	for _, n := range c {
		n.stop()
	}
	v, old := f.version(), settingsSums(numbered{1, 1, 1}.version()).Main
	v.Follow(c[0].manager.active())
	record, _ := c[0].log.Machine.View().Record(model.RecordOverruled, config.MainFile)
	body := wire.Encode(model.OverruledFiles{By: model.ConfigFileID{Rev: v.Rev, Sum: sumsOf(v).Main}, Sums: [][32]byte{old, old, old}})
	c[0].log.MustApply(command.PutConfig{Token: newToken(), Version: *v},
		command.PutRecord{Record: model.RecordOverruled, Name: config.MainFile, BaseRev: record.Rev, Body: body})
}

func (c trio) start() {
	for _, n := range c {
		n.start()
	}
}

// fillHistory applies so many versions with other files that the first leaves the history.
func (c trio) fillHistory() {
	for i := range fsm.MaxConfigVersions + 1 {
		c.apply(numbered{100 + i, 100, 1})
	}
}

func TestOldFilesInADeployment(t *testing.T) {
	apply := func(f numbered) func(trio) { return func(c trio) { c.apply(f) } }
	rollBack := func(f numbered) func(trio) { return func(c trio) { c.rollBack(f) } }
	for _, tc := range []struct {
		name     string
		hasPods  bool
		first    func(trio)
		deployed numbered
		// replaces is set if the deployed files arrive with new machines.
		replaces bool
		// Either the reload is refused because of the outdated files, or its version undoes something, or nothing.
		outdated, undoes string
	}{
		{name: "template after a pipeline's route", first: apply(numbered{2, 1, 1}), deployed: numbered{1, 1, 3}, outdated: "alertmanager.yml"},
		{name: "template after a pipeline's template", first: apply(numbered{1, 2, 1}), deployed: numbered{1, 1, 3}, outdated: "a.tmpl"},
		{name: "same template as the pipeline's", first: apply(numbered{1, 2, 1}), deployed: numbered{1, 3, 1}},
		{name: "template that the pipeline has changed too", first: apply(numbered{2, 2, 1}), deployed: numbered{1, 3, 1}, outdated: "alertmanager.yml"},
		{name: "main file after a pipeline", first: apply(numbered{2, 2, 1}), deployed: numbered{3, 1, 1}, undoes: "version 2 in a.tmpl"},
		{name: "template on new pods", hasPods: true, first: apply(numbered{2, 1, 1}), deployed: numbered{1, 1, 3}, replaces: true, outdated: "alertmanager.yml"},
		{name: "template after a long history", first: trio.fillHistory, deployed: numbered{1, 1, 3}, outdated: "a.tmpl, alertmanager.yml"},
		{name: "main file after a long history", first: trio.fillHistory, deployed: numbered{3, 1, 1}, undoes: "version 3 in a.tmpl"},

		{name: "template corrected after a rollback", first: rollBack(numbered{2, 2, 1}), deployed: numbered{2, 3, 1}, undoes: "version 3 in alertmanager.yml"},
		{name: "main file corrected after a rollback", first: rollBack(numbered{2, 2, 1}), deployed: numbered{3, 2, 1}, undoes: "version 3 in a.tmpl"},
		{name: "forgotten template after a rollback", first: rollBack(numbered{callsA2, 1, 1}), deployed: numbered{callsA2, 2, 1}, undoes: "version 3 in alertmanager.yml"},
		{name: "unrelated template after a rollback", first: rollBack(numbered{2, 2, 1}), deployed: numbered{2, 2, 3}, outdated: "a.tmpl, alertmanager.yml"},
		{name: "rollback of a pipeline's version", deployed: numbered{2, 4, 1}, outdated: "alertmanager.yml", first: func(c trio) {
			c.deploy(numbered{2, 2, 1})
			c.apply(numbered{3, 3, 1})
			c.submit(Change{FromRev: 1})
		}},

		{name: "template while the node with an edit is down", deployed: numbered{1, 1, 3}, outdated: "alertmanager.yml", first: func(c trio) {
			c[:1].deploy(numbered{2, 1, 1})
			c[0].stop()
		}},
		{
			name: "deployment over an edit", first: func(c trio) { c[:1].deploy(numbered{2, 1, 1}) },
			deployed: numbered{1, 1, 3}, undoes: "version 2 in alertmanager.yml",
		},
		{
			name: "old image with a newer template", first: func(c trio) { c.deploy(numbered{2, 1, 1}) },
			deployed: numbered{1, 1, 3}, replaces: true, outdated: "alertmanager.yml",
		},
		{name: "template after an old image", deployed: numbered{1, 1, 3}, outdated: "alertmanager.yml", first: func(c trio) {
			c.deploy(numbered{2, 1, 1})
			c.replace(numbered{1, 1, 1})
		}},
		{
			name: "new image with an earlier template", first: func(c trio) { c.deploy(numbered{1, 2, 1}) },
			deployed: numbered{3, 1, 1}, replaces: true, undoes: "version 2 in a.tmpl",
		},

		{name: "template after an upgrade", deployed: numbered{1, 1, 3}, outdated: "alertmanager.yml", first: func(c trio) {
			c.applyAsEarlierBuild(numbered{2, 1, 1})
			c.start()
		}},
		{name: "template before an upgrade", deployed: numbered{1, 1, 3}, outdated: "alertmanager.yml", first: func(c trio) {
			c.applyAsEarlierBuild(numbered{2, 1, 1})
			c.write(numbered{1, 1, 3})
			c.start()
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTrio(t, tc.hasPods)
				tc.first(c)
				n, want := c[2], tc.deployed.version()
				if tc.outdated != "" {
					want = n.manager.active()
				}
				if tc.replaces {
					c.replace(tc.deployed)
				} else {
					c.write(tc.deployed)
				}

				err := n.reload()
				active := n.manager.active()
				if active.Sum() != want.Sum() {
					t.Errorf("these files are active:\n%s%s", active.YAML, active.Templates)
				}
				if tc.outdated != "" {
					if !errors.Is(err, model.ErrConflict) || !strings.Contains(err.Error(), "the outdated "+tc.outdated+", and") {
						t.Errorf("Reload returned %v, want a conflict because of %s", err, tc.outdated)
					}
					if hint := "\nHint: if a pipeline applies"; !strings.Contains(fmt.Sprint(err), hint) {
						t.Errorf("Reload returned %v, want %q before the hint to export", err, hint)
					}
					n.expectFailure("they would undo a newer version")
					c.write(numbered{50, 1, 3}) // a new main file ends the refusal
					c.must(n.reload())
				} else if _, undoes, _ := strings.Cut(active.Comment, "; undoes "); err != nil || undoes != tc.undoes {
					t.Errorf("Reload returned %v, and the comment is %q; want it to undo %q", err, active.Comment, tc.undoes)
				}
			})
		})
	}
}

// The list of the files that go back must not make the version's comment too long to store.
func TestManyTemplatesGoBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, false)
		v := numbered{1, 1, 1}.version()
		for i := range 2 * maxRecordedSums {
			v.Templates = append(v.Templates, model.ConfigFile{Name: fmt.Sprintf("c%04d.tmpl", i), Text: []byte("x")})
		}
		c.submit(Change{Files: v})
		c.deploy(numbered{2, 1, 1})
		if got := c[0].manager.active().Comment; !strings.HasSuffix(got, "version 2 in c0007.tmpl, and 2040 more") {
			t.Errorf("the comment is %q, want the first files, and the number of the others", got)
		}
	})
}
