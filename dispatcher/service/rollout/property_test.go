package rollout

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

var (
	propertySeeds     = flag.Int("rollout.seeds", 30, "Number of seeds for TestRandomOperations.")
	propertyFirstSeed = flag.Int("rollout.first-seed", 0, "First seed for TestRandomOperations.")
)

// TestRandomOperations plays random operations of administrators against one to five machines or
// pods, and checks these properties:
//
//   - No accepted change is undone, unless a command or a deployment of that file asked for it. The
//     exceptions are an old template beside a new main file, and a correction after a rollback.
//   - The reload, the log and the history name every file that goes back to an earlier text.
//   - What was deployed to all nodes becomes active, or a reload or the status says why not. A new main
//     file is never refused because of a template.
//   - On lasting machines and pods, whoever only deploys files gets exactly those files.
//   - A reload that succeeds leaves out no file that has changed, and names the others.
//   - A closed API never opens, unless a step asked for it.
func TestRandomOperations(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	const steps = 40
	for i := range *propertySeeds {
		seed := *propertyFirstSeed + i
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, uint64(seed))
				operations := s.menu()
				for range steps {
					s.mayOpen = false
					operations[s.rand.IntN(len(operations))]()
					s.check()
					if got := s.documentsOf(s.active()); s.onlyDeploys && fmt.Sprint(got) != fmt.Sprint(s.repository()) {
						s.fail("%v is active, but Alertmanager would run %v", got, s.repository())
					}
				}
			})
		})
	}
}

// site is a cluster, and the model of its administrators' intentions. The nodes share
// a state machine, and a stopped node sees none of its versions.
type site struct {
	t     *testing.T
	rand  *rand.Rand
	log   *fsmtest.Log
	nodes []*testNode

	// hasPods is the value of Options.DeployedFiles. onlyDeploys is set if nobody edits files or runs commands.
	hasPods, onlyDeploys bool
	// templateDir is set if the templates have an absolute path. All nodes then share them.
	templateDir string

	// documents maps each text that has been written to its content.
	documents  map[string]document
	lastChange int
	// commits holds the files of each deployment. It knows nothing of edits on the nodes.
	commits []fileSet
	// deployed holds, for each file, the deployments since the cluster's copy last changed.
	deployed [len(fileNames)][]document
	backups  []*model.ConfigVersion
	// noChange holds the units that a node need not treat as a change: those that it started with, and
	// those that were active while it had them.
	noChange map[*testNode]map[string]bool

	// versions holds the files of the versions that check has seen, and changedIn the last one that changed each file.
	versions  []fileSet
	changedIn [len(fileNames)]int
	// isRolledBack is set if a command has taken the active main file and templates from an earlier version.
	isRolledBack bool
	// mayOpen is set by a step that asks to change the access.
	mayOpen bool
	trace   []string
}

func newSite(t *testing.T, seed uint64) *site {
	s := &site{
		t: t, rand: rand.New(rand.NewPCG(seed, 0)), log: fsmtest.NewLog(t),
		documents: map[string]document{}, noChange: map[*testNode]map[string]bool{},
	}
	s.hasPods, s.onlyDeploys = s.rand.IntN(3) == 0, s.rand.IntN(4) == 0
	if s.rand.IntN(3) == 0 {
		s.templateDir = t.TempDir()
	}
	s.note("pods: %v, only deploys: %v, absolute path: %v", s.hasPods, s.onlyDeploys, s.templateDir != "")
	first := fileSet{mainFile: document{}.with(s.newChange()), firstTemplate: document{}.with(s.newChange())}
	s.commits, s.versions, s.changedIn = []fileSet{first}, []fileSet{first}, [...]int{1, 1, 1, 1}
	for range 1 + seed%5 {
		n := newStoppedNode(t, s.log)
		n.deployedFiles = s.hasPods
		s.nodes = append(s.nodes, n)
		s.writeAll(n, first)
		s.startsEmpty(n)
		n.start()
	}
	s.log.Bootstrap("test")
	setMembers(s.nodes)
	for _, n := range s.nodes {
		close(n.ready)
		synctest.Wait()
	}
	return s
}

// setMembers makes nodes the members of the cluster.
func setMembers(nodes []*testNode) {
	for _, n := range nodes {
		var others []member
		for _, other := range nodes {
			if other != n {
				others = append(others, other)
			}
		}
		n.setOthers(others...)
	}
}

// check compares each new version with the one before it. It must run after every action that can
// create a version. It returns the warnings that a reload must print if it has created them.
func (s *site) check() (warnings []string) {
	synctest.Wait()
	for len(s.versions) < int(s.active().Rev) {
		v, err := s.log.Machine.ConfigVersion(uint64(len(s.versions) + 1))
		if err != nil {
			s.t.Fatal(err)
		}
		before, after := s.versions[len(s.versions)-1], s.documentsOf(v)
		s.note("  version %d has %v: %s", v.Rev, after, v.Comment)
		s.checkAccess(before[extensionsFile], after[extensionsFile])
		for file := range after {
			if after[file].equal(before[file]) {
				continue
			}
			if v.IsFromReload() {
				s.checkAskedFor(file, before, after)
				warnings = append(warnings, s.checkNamed(v, file)...)
			}
			s.deployed[file], s.changedIn[file] = nil, int(v.Rev)
		}
		if unit := after.unit(mainFile); unit != before.unit(mainFile) {
			s.isRolledBack = !v.IsFromReload() && slices.ContainsFunc(s.versions, func(f fileSet) bool { return f.unit(mainFile) == unit })
		}
		s.versions = append(s.versions, after)
	}
	s.noteActiveFiles()
	return warnings
}

// checkAskedFor checks that a reload, which has changed a file, has undone nothing by accident.
func (s *site) checkAskedFor(file int, before, after fileSet) {
	// A deployment that was refused at first may be completed by a later step, and edited until then.
	wasDeployed := slices.ContainsFunc(s.deployed[file], func(d document) bool {
		return after[file].equal(d) || after[file].includes(d) && !s.wasActive(file, after[file])
	})
	switch {
	case wasDeployed, after[file].includes(before[file]) && !s.wasActive(file, after[file]):
	case file != extensionsFile && s.isRolledBack:
	case file >= firstTemplate && !after[mainFile].equal(before[mainFile]):
	default:
		s.fail("a reload undid a change of %s: %v replaced %v", fileNames[file], after[file], before[file])
	}
}

// checkNamed checks that the history and a log name the file if v has set it back to an earlier text. It
// then returns the start of the reload's warning.
func (s *site) checkNamed(v *model.ConfigVersion, file int) (warnings []string) {
	name, undone := s.nameOf(file), s.changedIn[file]
	if !s.wasActive(file, s.documentsOf(v)[file]) {
		if s.onlyDeploys && strings.Contains(v.Comment, " in "+name) {
			s.fail("the history says that the new %s undoes a version", name)
		}
		return nil
	}
	if !strings.Contains(v.Comment, fmt.Sprintf("version %d in %s", undone, name)) {
		s.fail("the history doesn't say that %s undoes version %d", name, undone)
	}
	logged := fmt.Sprintf("file=%s rev=%d undone_rev=%d", name, v.Rev, undone)
	if !slices.ContainsFunc(s.nodes, func(n *testNode) bool { return n.logs.contains(logged) }) {
		s.fail("no log says that %s undoes version %d", name, undone)
	}
	if file >= firstTemplate && !s.documentsOf(v)[file].exists() {
		return []string{fmt.Sprintf("Warning: %s was removed, which undoes version %d.", name, undone)}
	}
	return []string{fmt.Sprintf("Warning: %s went back to an earlier text, which undoes version %d.", name, undone)}
}

func (s *site) checkAccess(before, after document) {
	switch {
	case before.anonymous != "none" || s.mayOpen:
	case after.anonymous == "":
		s.fail("the version opened the API")
	case after.anonymous == "operator" && s.wasActive(extensionsFile, after) && !slices.ContainsFunc(s.deployed[extensionsFile], after.equal):
		s.fail("the version opened the API with an earlier file")
	}
}

// expectDeployed checks the files of the last commit that were copied to all nodes. Changes after lastOld are new.
func (s *site) expectDeployed(copied []int, lastOld int) {
	got, want := s.documentsOf(s.active()), s.repository()
	isNew := func(file int) bool { return want[file].exists() && slices.Max(want[file].changes) > lastOld }
	opensAPI := got[extensionsFile].anonymous == "none" && want[extensionsFile].anonymous == ""
	// A refusal of either unit fails the whole reload.
	mustApply := len(copied) == len(want) && isNew(mainFile) &&
		(got[extensionsFile].equal(want[extensionsFile]) || isNew(extensionsFile) && !opensAPI)
	for _, file := range copied {
		if got[file].equal(want[file]) || file == extensionsFile && !want[file].exists() {
			continue
		}
		if mustApply {
			s.fail("the deployment of %v is complete, but %v is active", want, got)
		}
		if !s.hasWarning() {
			s.reloadOne() // it must fail, or name the files that it leaves out
			return
		}
	}
}

// hasWarning reports whether the status of a node has a warning about its files.
func (s *site) hasWarning() bool {
	return slices.ContainsFunc(s.nodes, func(n *testNode) bool {
		return n.running.Load() && (n.manager.ReloadFailed() || len(n.manager.Leftovers()) > 0)
	})
}

// reload reloads n. If that succeeds, each file must be active, or else unchanged and reported.
func (s *site) reload(n *testNode) error {
	s.check()
	messages, err := n.manager.Reload(s.t.Context(), model.Actor{})
	s.note("reload %s: %v %v", s.name(n), err, messages)
	warnings := s.check()
	if err != nil {
		return err
	}
	isReported := func(start string) bool {
		return slices.ContainsFunc(messages, func(m string) bool { return strings.HasPrefix(m, start) })
	}
	for _, w := range warnings {
		if !isReported(w) {
			s.fail("the reload reported %q, want %q", messages, w)
		}
	}
	files, active := s.filesOf(n), s.documentsOf(s.active())
	for _, file := range []int{mainFile, extensionsFile} {
		isLeftOut := files[file].exists() && files.unit(file) != active.unit(file)
		if isLeftOut && !s.noChange[n][files.unit(file)] {
			s.fail("the reload of %v succeeded, but %v is active", files, active)
		}
		if isLeftOut != isReported(s.pathOf(n, file)) {
			s.fail("the reload of %v reported %q, and %v is active", files, messages, active)
		}
	}
	return nil
}

// startsEmpty notes that n has no data, and so cannot tell whether its files are old or new.
func (s *site) startsEmpty(n *testNode) {
	files := s.filesOf(n)
	s.noChange[n] = map[string]bool{files.unit(mainFile): true, files.unit(extensionsFile): true}
}

// noteActiveFiles notes the nodes' files that are active.
func (s *site) noteActiveFiles() {
	active := s.documentsOf(s.active())
	for _, n := range s.nodes {
		files := s.filesOf(n)
		for _, file := range []int{mainFile, extensionsFile} {
			if files.unit(file) == active.unit(file) {
				s.noChange[n][files.unit(file)] = true
			}
		}
	}
}

// wasActive reports whether a version that check has seen has d as the given file.
func (s *site) wasActive(file int, d document) bool {
	return slices.ContainsFunc(s.versions, func(files fileSet) bool { return files[file].equal(d) })
}

func (s *site) newChange() int {
	s.lastChange++
	return s.lastChange
}

func (s *site) runningNode() *testNode {
	for {
		if n := s.anyNode(); n.running.Load() {
			return n
		}
	}
}

func (s *site) active() *model.ConfigVersion { return s.log.Machine.View().Config() }
func (s *site) repository() fileSet          { return s.commits[len(s.commits)-1] }
func (s *site) anyFile() int                 { return s.rand.IntN(len(fileNames)) }
func (s *site) anyNode() *testNode           { return s.nodes[s.rand.IntN(len(s.nodes))] }
func (s *site) name(n *testNode) string      { return fmt.Sprint("node", 1+slices.Index(s.nodes, n)) }

func (s *site) note(format string, args ...any) {
	line, _, _ := strings.Cut(fmt.Sprintf(format, args...), "\n")
	s.trace = append(s.trace, line)
}

func (s *site) fail(format string, args ...any) {
	s.t.Fatalf("%s, after these steps:\n%s", fmt.Sprintf(format, args...), strings.Join(s.trace, "\n"))
}
