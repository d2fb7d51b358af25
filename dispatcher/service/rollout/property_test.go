package rollout

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

var (
	propertySeeds     = flag.Int("rollout.seeds", 30, "Number of seeds for TestRandomOperations.")
	propertyFirstSeed = flag.Int("rollout.first-seed", 0, "First seed for TestRandomOperations.")
)

// TestRandomOperations plays random operations of administrators against one to five nodes, and
// checks these properties:
//
//   - No accepted change is undone, unless a step asked for it.
//   - A closed API never opens, unless a step asked for it.
//   - Every completed deployment becomes active. A revert on new machines is reported instead.
//   - A reload that succeeds leaves out no file that has changed, and names the others.
func TestRandomOperations(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	const steps = 60
	for i := range *propertySeeds {
		seed := *propertyFirstSeed + i
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, uint64(seed))
				for range steps {
					s.step()
				}
			})
		})
	}
}

// The indexes of the two files.
const (
	mainFile = iota
	extensionsFile
)

// document is the content of one file.
type document struct {
	// changes lists the changes that the file contains, oldest first. Each has a unique number.
	changes []int
	// anonymous is the value of access.anonymous. It applies only to tocsin.yml.
	anonymous string
}

func (d document) with(change int) document {
	d.changes = append(slices.Clip(d.changes), change)
	return d
}

func (d document) includes(other document) bool {
	return !slices.ContainsFunc(other.changes, func(c int) bool { return !slices.Contains(d.changes, c) })
}

// render returns the text of d. A setting holds the last change, so that no two texts differ only in
// their comments.
func (d document) render(file int) string {
	last := slices.Max(append([]int{1}, d.changes...))
	text := fmt.Sprintf("# changes: %v\n", d.changes)
	if file == mainFile {
		return text + fmt.Sprintf("route: {receiver: a, group_wait: %ds}\nreceivers: [{name: a}]\n", last)
	}
	text += fmt.Sprintf("receivers: {a: {limit: {messages: %d, per: 1m}}}\n", last)
	if d.anonymous != "" {
		text += "access: {anonymous: " + d.anonymous + "}\n"
	}
	return text
}

// site is a cluster, and the model of its administrators' intentions. The nodes share
// a state machine, and a stopped node sees none of its versions.
type site struct {
	t     *testing.T
	rand  *rand.Rand
	log   *fsmtest.Log
	nodes []*testNode

	// documents maps each text that has been written to its content. The empty text stands for a
	// missing tocsin.yml.
	documents  map[string]document
	lastChange int
	// repository holds the files that a deployment copies. It knows nothing of edits on the nodes.
	repository [2]document
	// deployed holds, for each file, the deployments since the cluster's copy last changed.
	deployed [2][]document
	backups  []*model.ConfigVersion
	// noChange holds the texts that a node need not treat as a change: those that it started with, and
	// those that were active while it had them.
	noChange map[*testNode]map[string]bool

	// mayUndo and mayOpen are set by a step that asks for these effects.
	mayUndo, mayOpen bool
	checked          *model.ConfigVersion // the last version that check has seen
	trace            []string
}

func newSite(t *testing.T, seed uint64) *site {
	s := &site{t: t, rand: rand.New(rand.NewPCG(seed, 0)), log: fsmtest.NewLog(t), documents: map[string]document{"": {}}, lastChange: 1}
	s.noChange = map[*testNode]map[string]bool{}
	for range 1 + seed%5 {
		s.nodes = append(s.nodes, newNodeOn(t, s.log, s.text(mainFile, document{})))
	}
	s.log.Bootstrap("test")
	setMembers(s.nodes)
	for _, n := range s.nodes {
		s.startsEmpty(n)
		close(n.ready)
		synctest.Wait()
	}
	s.checked = s.active()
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

func (s *site) step() {
	operations := []func(){
		s.edit, s.edit, s.edit, s.edit, s.editAccess, s.export, s.export, s.deploy,
		s.reloadOne, s.restartOne, s.stopOne, s.wait, s.apply, s.rollBack, s.backUp, s.restore,
		s.deployByReplacing, s.replaceOne, s.replaceAll, s.rebuildFromRepository,
	}
	s.mayUndo, s.mayOpen = false, false
	operations[s.rand.IntN(len(operations))]()
	s.check()
}

// edit changes a file on one node, and usually reloads or restarts that node.
func (s *site) edit() {
	n, file := s.anyNode(), s.rand.IntN(2)
	s.writeEdit(n, file, s.read(n, file).with(s.newChange()))
}

// editAccess closes the API, opens it explicitly, or drops the access block by mistake.
func (s *site) editAccess() {
	n := s.anyNode()
	d := s.read(n, extensionsFile).with(s.newChange())
	d.anonymous = []string{"none", "none", "none", "operator", ""}[s.rand.IntN(5)]
	s.writeEdit(n, extensionsFile, d)
}

// export brings a node up to date, as `tocsin config export` does. An edit that follows must succeed.
func (s *site) export() {
	n := s.runningNode()
	for file, d := range s.documentsOf(s.active()) {
		s.write(n, file, d)
	}
	if status := n.manager.FileStatus(); status.Differs || status.Outdated {
		s.fail("%s differs after an export", status.Path)
	}
	if s.rand.IntN(2) == 0 {
		file := s.rand.IntN(2)
		s.write(n, file, s.read(n, file).with(s.newChange()))
		if err := s.reload(n); err != nil {
			s.fail("an edit of the exported files was refused: %v", err)
		}
	}
}

// deploy copies new files to all nodes. It reloads or restarts each running node either after its
// own copy, or after all copies.
func (s *site) deploy() {
	if s.rand.IntN(2) == 0 { // someone has copied the cluster's access block to the repository
		s.repository[extensionsFile].anonymous = s.documentsOf(s.active())[extensionsFile].anonymous
	}
	for file, d := range s.repository {
		s.repository[file] = d.with(s.newChange())
	}
	hostByHost := s.rand.IntN(2) == 0
	s.note("deploy, host by host: %v", hostByHost)
	order := s.rand.Perm(len(s.nodes))
	for _, i := range order {
		for file, d := range s.repository {
			s.write(s.nodes[i], file, d)
			s.deployed[file] = append(s.deployed[file], d)
		}
		if hostByHost {
			s.activateIfRunning(s.nodes[i])
		}
	}
	// A deployment that ends on a stopped node is complete only when a node has read it.
	if !hostByHost || !s.nodes[order[len(order)-1]].running.Load() {
		for _, i := range order {
			s.activateIfRunning(s.nodes[i])
		}
	}

	s.expectDeployed()
}

// deployByReplacing replaces the machines one at a time. They have new files or, if the last
// deployment is in force, sometimes a revert of the main file.
func (s *site) deployByReplacing() {
	last := s.repository[mainFile]
	reverts := len(last.changes) > 0 && s.isInForce(mainFile) && s.isInForce(extensionsFile) && s.rand.IntN(4) > 0
	if reverts {
		s.wait()
		s.repository[mainFile].changes, s.mayUndo = last.changes[:len(last.changes)-1], true
	} else {
		for file, d := range s.repository {
			s.repository[file] = d.with(s.newChange())
		}
	}
	isLeftover := reverts && s.wasActive(s.repository[mainFile])
	s.note("deploy by replacing")
	for _, i := range s.rand.Perm(len(s.nodes)) {
		for file, d := range s.repository {
			s.deployed[file] = append(s.deployed[file], d)
		}
		s.replace(s.nodes[i], s.repository)
	}
	if isLeftover {
		s.applyLeftover()
	}
	s.expectDeployed()
}

// wasActive reports whether a retained version has d as its main file.
func (s *site) wasActive(d document) bool {
	history, err := s.log.Machine.ConfigHistory(0)
	if err != nil {
		s.t.Fatal(err)
	}
	return slices.ContainsFunc(history, func(v *model.ConfigVersion) bool { return string(v.YAML) == d.render(mainFile) })
}

// applyLeftover checks that every node warns about the repository's main file, and then applies it.
func (s *site) applyLeftover() {
	for _, n := range s.nodes {
		if len(n.manager.Leftovers()) != 1 {
			s.fail("%s does not report that the revert was left out", s.name(n))
		}
	}
	s.note("apply the revert")
	s.nodes[0].submit(s.repository[mainFile].render(mainFile))
}

// isInForce reports whether the repository's file is active, and on every node.
func (s *site) isInForce(file int) bool {
	want := s.repository[file].render(file)
	return s.documentsOf(s.active())[file].render(file) == want &&
		!slices.ContainsFunc(s.nodes, func(n *testNode) bool { return s.read(n, file).render(file) != want })
}

// replaceOne and replaceAll replace machines, and keep their files. That must undo nothing.
func (s *site) replaceOne() {
	n := s.anyNode()
	s.replace(n, s.filesOf(n))
}

func (s *site) replaceAll() {
	for _, n := range s.nodes {
		s.replace(n, s.filesOf(n))
	}
}

// rebuildFromRepository replaces one machine with the files of the last deployment. That must undo
// nothing, provided that the other nodes still have those files, as after an edit on this one.
func (s *site) rebuildFromRepository() {
	if len(s.nodes) == 1 {
		return // that is a deployment
	}
	n := s.anyNode()
	for file, d := range s.repository {
		if slices.ContainsFunc(s.nodes, func(o *testNode) bool { return o != n && s.read(o, file).render(file) != d.render(file) }) {
			return
		}
	}
	s.replace(n, s.repository)
}

// replace replaces old by an empty machine with the given files. A machine with the same name takes
// over the membership. One with a new name joins beside old, which may still run, and is removed later.
func (s *site) replace(old *testNode, files [2]document) {
	const sameName, oldStopsFirst, newStartsFirst = 0, 1, 2
	how := s.rand.IntN(3)
	if len(s.nodes) == 1 {
		how = newStartsFirst // otherwise the cluster would be lost
	}
	s.note("replace %s: %s", s.name(old), []string{"same name", "old one stops first", "new one starts first"}[how])
	if how != newStartsFirst {
		old.stop()
	}
	n := newStoppedNode(s.t, s.log)
	close(n.ready)
	s.nodes[slices.Index(s.nodes, old)] = n
	for file, d := range files {
		s.write(n, file, d)
	}
	s.startsEmpty(n)

	if how == sameName {
		setMembers(s.nodes)
	} else {
		setMembers(append(slices.Clone(s.nodes), old))
	}
	n.start()
	s.check()

	old.stop()
	setMembers(s.nodes)
	time.Sleep(membersInterval)
	s.check()
}

// startsEmpty notes that n has no data, and so cannot tell whether its files are old or new.
func (s *site) startsEmpty(n *testNode) {
	s.noChange[n] = map[string]bool{}
	for file, d := range s.filesOf(n) {
		s.noChange[n][d.render(file)] = true
	}
}

// noteActiveFiles notes the nodes' files that are active.
func (s *site) noteActiveFiles() {
	for file, d := range s.documentsOf(s.active()) {
		for _, n := range s.nodes {
			if text := d.render(file); s.noChange[n] != nil && s.read(n, file).render(file) == text {
				s.noChange[n][text] = true
			}
		}
	}
}

// expectDeployed checks that the repository's files are active.
func (s *site) expectDeployed() {
	got := s.documentsOf(s.active())
	if got[extensionsFile].anonymous == "none" && s.repository[extensionsFile].anonymous == "" {
		return // refused, because it would open the API
	}
	for file, want := range s.repository {
		if got[file].render(file) != want.render(file) {
			s.fail("the deployment of %v is complete, but %v is active", want, got[file])
		}
	}
}

func (s *site) reloadOne()  { _ = s.reload(s.runningNode()) } // a refusal is a valid outcome
func (s *site) restartOne() { s.restart(s.anyNode()) }

// stopOne stops a node, unless that would cost the quorum.
func (s *site) stopOne() {
	stopped := slices.DeleteFunc(slices.Clone(s.nodes), func(n *testNode) bool { return n.running.Load() })
	if n := s.anyNode(); len(stopped) < (len(s.nodes)-1)/2 {
		s.note("stop %s", s.name(n))
		n.stop()
	}
}

func (s *site) wait() {
	s.note("wait")
	time.Sleep(compareInterval + time.Second)
}

// apply overwrites the cluster's copy of a file with a node's, as `tocsin config apply` does.
func (s *site) apply() {
	d := s.read(s.anyNode(), extensionsFile).with(s.newChange())
	files := &model.ConfigVersion{Tocsin: []byte(s.text(extensionsFile, d))}
	if s.rand.IntN(2) == 0 {
		d = s.read(s.anyNode(), mainFile).with(s.newChange())
		files = &model.ConfigVersion{YAML: []byte(s.text(mainFile, d))}
	}
	s.mayUndo = true
	_, _, err := Submit(s.t.Context(), s.runningNode().manager, model.Actor{}, Change{Files: files})
	s.note("apply %v: %v", d, err)
}

func (s *site) rollBack() {
	change := Change{FromRev: 1 + s.rand.Uint64N(s.active().Rev), ChangeAccess: s.rand.IntN(4) == 0}
	s.mayUndo, s.mayOpen = true, change.ChangeAccess
	_, _, err := Submit(s.t.Context(), s.runningNode().manager, model.Actor{}, change)
	s.note("roll back to %d, changing access: %v: %v", change.FromRev, change.ChangeAccess, err)
}

func (s *site) backUp() { s.backups = append(s.backups, s.active().Texts()) }

// restore checks and proposes a backup's version, as `tocsin snapshot restore` does.
func (s *site) restore() {
	if len(s.backups) == 0 {
		return
	}
	saved, changeAccess := s.backups[s.rand.IntN(len(s.backups))], s.rand.IntN(4) == 0
	s.mayUndo, s.mayOpen = true, changeAccess
	err := s.runningNode().manager.CheckOnAllVoters(s.t.Context(), saved, model.EarlierSource(changeAccess))
	if err == nil && saved.Sum() != s.active().Sum() {
		s.log.MustApply(command.PutConfig{BaseRev: s.active().Rev, Token: newToken(), Version: *saved})
	}
	s.note("restore %v, changing access: %v: %v", s.documentsOf(saved), changeAccess, err)
}

// check compares the active version with the one before it. It must run after every action that can
// create a version.
func (s *site) check() {
	synctest.Wait()
	active := s.active()
	before, after := s.documentsOf(s.checked), s.documentsOf(active)
	s.checked = active
	s.noteActiveFiles()

	for file := range after {
		if after[file].render(file) == before[file].render(file) {
			continue
		}
		// A deployment that was refused at first may be completed by a later step.
		wasDeployed := slices.ContainsFunc(s.deployed[file], after[file].includes)
		if !after[file].includes(before[file]) && !s.mayUndo && !wasDeployed {
			s.fail("version %d undid a change: %v replaced %v", active.Rev, after[file], before[file])
		}
		s.deployed[file] = nil
	}
	if before[extensionsFile].anonymous == "none" && after[extensionsFile].anonymous == "" && !s.mayOpen {
		s.fail("version %d opened the API", active.Rev)
	}
	if before[extensionsFile].anonymous == "none" && after[extensionsFile].anonymous == "operator" && !s.mayOpen && s.isKnownVersion(active) {
		s.fail("version %d opened the API with an earlier file", active.Rev)
	}
}

// isKnownVersion reports whether an earlier version had the tocsin.yml of v.
func (s *site) isKnownVersion(v *model.ConfigVersion) bool {
	history, err := s.runningNode().manager.History(0)
	if err != nil {
		s.t.Fatal(err)
	}
	return slices.ContainsFunc(history, func(old *model.ConfigVersion) bool {
		return old.Rev < v.Rev && string(old.Tocsin) == string(v.Tocsin)
	})
}

// writeEdit writes an edited file, and usually activates it.
func (s *site) writeEdit(n *testNode, file int, d document) {
	s.write(n, file, d)
	if len(s.nodes) == 1 { // all members have the text
		s.deployed[file] = append(s.deployed[file], d)
	}
	if s.rand.IntN(4) > 0 {
		s.activateIfRunning(n)
	}
}

func (s *site) activateIfRunning(n *testNode) {
	switch {
	case !n.running.Load():
	case s.rand.IntN(3) == 0:
		s.restart(n)
	default:
		_ = s.reload(n) // a refusal is a valid outcome
	}
}

// reload reloads n. If that succeeds, each file must be active, or else unchanged and reported.
func (s *site) reload(n *testNode) error {
	leftOut, err := n.manager.Reload(s.t.Context(), model.Actor{})
	s.note("reload %s: %v %v", s.name(n), err, leftOut)
	s.check()
	if err != nil {
		return err
	}
	for file, active := range s.documentsOf(s.active()) {
		d := s.read(n, file)
		isMissing := file == extensionsFile && len(d.changes) == 0
		isLeftOut := !isMissing && d.render(file) != active.render(file)
		isReported := slices.ContainsFunc(leftOut, func(m string) bool { return strings.HasPrefix(m, pathOf(n, file)) })
		if isLeftOut && !s.noChange[n][d.render(file)] {
			s.fail("the reload of %v succeeded, but %v is active", d, active)
		}
		if isLeftOut != isReported {
			s.fail("the reload of %v reported %q, and %v is active", d, leftOut, active)
		}
	}
	return nil
}

func (s *site) restart(n *testNode) {
	s.note("restart %s", s.name(n))
	n.stop()
	n.start()
	s.check()
}

func (s *site) write(n *testNode, file int, d document) {
	s.note("write %v to file %d of %s", d, file, s.name(n))
	defer s.noteActiveFiles()
	switch {
	case file == mainFile:
		n.write(s.text(file, d))
	case len(d.changes) > 0:
		n.writeExtensions(s.text(file, d))
	default:
		os.Remove(n.extensionsFile())
	}
}

func (s *site) read(n *testNode, file int) document {
	text, _ := os.ReadFile(pathOf(n, file)) // tocsin.yml may be missing
	return s.documents[string(text)]
}

func pathOf(n *testNode, file int) string { return []string{n.file, n.extensionsFile()}[file] }

func (s *site) filesOf(n *testNode) [2]document {
	return [2]document{s.read(n, mainFile), s.read(n, extensionsFile)}
}

// text returns the text of d, and remembers its content.
func (s *site) text(file int, d document) string {
	text := d.render(file)
	s.documents[text] = d
	return text
}

func (s *site) documentsOf(v *model.ConfigVersion) [2]document {
	return [2]document{s.documents[string(v.YAML)], s.documents[string(v.Tocsin)]}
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
func (s *site) anyNode() *testNode           { return s.nodes[s.rand.IntN(len(s.nodes))] }
func (s *site) name(n *testNode) string      { return fmt.Sprint("node", 1+slices.Index(s.nodes, n)) }

func (s *site) note(format string, args ...any) {
	line, _, _ := strings.Cut(fmt.Sprintf(format, args...), "\n")
	s.trace = append(s.trace, line)
}

func (s *site) fail(format string, args ...any) {
	s.t.Fatalf("%s, after these steps:\n%s", fmt.Sprintf(format, args...), strings.Join(s.trace, "\n"))
}
