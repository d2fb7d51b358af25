package rollout

import (
	"slices"
	"time"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// menu returns the operations of the site's administrators.
func (s *site) menu() []func() {
	operations := []func(){s.deploy, s.deploy, s.deploy, s.reloadOne, s.restartOne, s.stopOne, s.wait, s.replaceOne}
	if s.hasPods || !s.onlyDeploys {
		operations = append(operations, s.deployByReplacing, s.replaceAll)
	}
	if s.onlyDeploys {
		return operations
	}
	operations = append(operations, s.apply, s.apply, s.rollBack, s.backUp, s.restore)
	if s.hasPods { // nobody can edit the files of a pod
		return operations
	}
	return append(operations, s.edit, s.edit, s.edit, s.editAccess, s.export, s.export, s.rebuildFromRepository)
}

// edit changes a file on one node, and usually reloads or restarts that node.
func (s *site) edit() {
	n, file := s.anyNode(), s.anyFile()
	s.writeEdit(n, file, s.read(n, file).with(s.newChange()))
}

// editAccess closes the API, opens it explicitly, or drops the access block by mistake.
func (s *site) editAccess() {
	n := s.anyNode()
	d := s.read(n, extensionsFile).with(s.newChange())
	d.anonymous = []string{"none", "none", "none", "operator", ""}[s.rand.IntN(5)]
	s.writeEdit(n, extensionsFile, d)
}

// writeEdit writes an edited file, and usually activates it.
func (s *site) writeEdit(n *testNode, file int, d document) {
	s.write(n, file, d)
	s.noteIfDeployed(file, d)
	if s.rand.IntN(4) > 0 {
		s.activateIfRunning(n)
	}
}

// noteIfDeployed notes that d has been deployed if all members have it, as a single node or a shared directory does.
func (s *site) noteIfDeployed(file int, d document) {
	if !slices.ContainsFunc(s.nodes, func(n *testNode) bool { return !s.read(n, file).equal(d) }) {
		s.deployed[file] = append(s.deployed[file], d)
	}
}

// export brings a node up to date, as `tocsin config export` does. An edit that follows must succeed.
func (s *site) export() {
	n := s.runningNode()
	s.writeAll(n, s.documentsOf(s.active()))
	s.noteActiveFiles()
	if status := n.manager.FileStatus(); status.Differs || status.Outdated {
		s.fail("%s differs after an export", status.Path)
	}
	if s.rand.IntN(2) == 0 {
		file := s.anyFile()
		s.write(n, file, s.read(n, file).with(s.newChange()))
		if err := s.reload(n); err != nil {
			s.fail("an edit of the exported files was refused: %v", err)
		}
	}
}

// commit changes, reverts or deletes some files in the repository, and returns their indexes.
func (s *site) commit() (changed []int) {
	changed = s.rand.Perm(len(fileNames))[:1+s.rand.IntN(2)*s.rand.IntN(len(fileNames))]
	earlier, reverts := s.commits[max(0, len(s.commits)-2-s.rand.IntN(2))], s.rand.IntN(3) == 0
	files := s.repository()
	for _, file := range changed {
		switch {
		case reverts && s.rand.IntN(4) > 0 && (earlier[file].exists() || file == optionalTemplate):
			files[file] = earlier[file]
		case file == optionalTemplate && s.rand.IntN(3) == 0:
			files[file] = document{}
		default:
			files[file] = files[file].with(s.newChange())
			if file == extensionsFile && s.rand.IntN(2) == 0 { // someone has copied the cluster's access block
				files[file].anonymous = s.documentsOf(s.active())[file].anonymous
			}
		}
	}
	s.commits = append(s.commits, files)
	return changed
}

// deploy copies a commit to all nodes: usually all files, and else only those that it has changed. It
// reloads or restarts each running node after its own copy, or after all copies. Or it reloads only one.
func (s *site) deploy() {
	const hostByHost, allAtOnce, oneReload = 0, 1, 2
	lastOld, copied, how := s.lastChange, s.commit(), s.rand.IntN(3)
	if s.rand.IntN(3) > 0 {
		copied = s.rand.Perm(len(fileNames))
	}
	s.note("deploy %v, %s", s.repository(), []string{"host by host", "all at once", "with one reload"}[how])
	order := s.rand.Perm(len(s.nodes))
	for _, i := range order {
		for _, file := range copied {
			if d := s.repository()[file]; s.write(s.nodes[i], file, d) {
				s.deployed[file] = append(s.deployed[file], d)
			}
		}
		if how == hostByHost {
			s.activateIfRunning(s.nodes[i])
		}
	}
	switch {
	case how == oneReload:
		s.reloadOne()
	case how == allAtOnce, !s.nodes[order[len(order)-1]].running.Load(): // a running node must read the last copy
		for _, i := range order {
			s.activateIfRunning(s.nodes[i])
		}
	}
	s.expectDeployed(copied, lastOld)
}

// deployByReplacing replaces the machines or pods one at a time, with the files of a new commit.
func (s *site) deployByReplacing() {
	lastOld := s.lastChange
	s.commit()
	s.note("deploy %v by replacing", s.repository())
	for _, i := range s.rand.Perm(len(s.nodes)) {
		for file, d := range s.repository() {
			mayBeOldImage := !s.hasPods && file < firstTemplate && s.wasActive(file, d)
			if !mayBeOldImage && !s.read(s.nodes[i], file).equal(d) {
				s.deployed[file] = append(s.deployed[file], d)
			}
		}
		s.replace(s.nodes[i], s.repository())
	}
	s.expectDeployed([]int{mainFile, extensionsFile, firstTemplate, optionalTemplate}, lastOld)
	if !s.onlyDeploys && s.rand.IntN(2) == 0 { // the administrator forces what was left out
		s.submit(Change{Files: s.mainAndTemplates(s.repository())})
	}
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
	for file, d := range s.repository() {
		if slices.ContainsFunc(s.nodes, func(o *testNode) bool { return o != n && !s.read(o, file).equal(d) }) {
			return
		}
	}
	s.replace(n, s.repository())
}

// replace replaces old by an empty machine with the given files. A machine with the same name takes
// over the membership. One with a new name joins beside old, which may still run, and is removed later.
func (s *site) replace(old *testNode, files fileSet) {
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
	n.deployedFiles = s.hasPods
	close(n.ready)
	s.nodes[slices.Index(s.nodes, old)] = n
	s.writeAll(n, files)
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

// apply changes some files, as a pipeline does. It starts from the active files, or from a node's.
func (s *site) apply() {
	files := s.documentsOf(s.active())
	if s.rand.IntN(3) == 0 {
		files = s.filesOf(s.anyNode())
	}
	if s.rand.IntN(3) == 0 {
		s.submit(Change{Files: &model.ConfigVersion{Tocsin: s.text(extensionsFile, files[extensionsFile].with(s.newChange()))}})
		return
	}
	for range 1 + s.rand.IntN(2) {
		file := []int{mainFile, mainFile, firstTemplate, optionalTemplate}[s.rand.IntN(4)]
		files[file] = files[file].with(s.newChange())
	}
	s.submit(Change{Files: s.mainAndTemplates(files)})
}

func (s *site) rollBack() {
	s.submit(Change{FromRev: s.active().Rev - s.rand.Uint64N(min(s.active().Rev, 4)), ChangeAccess: s.rand.IntN(4) == 0})
}

func (s *site) submit(c Change) {
	s.mayOpen = c.ChangeAccess
	_, _, err := Submit(s.t.Context(), s.runningNode().manager, model.Actor{}, c)
	s.note("apply or roll back (to %d, changing access: %v): %v", c.FromRev, c.ChangeAccess, err)
}

func (s *site) backUp() { s.backups = append(s.backups, s.active().Texts()) }

// restore checks and proposes a backup's version, as `tocsin snapshot restore` does.
func (s *site) restore() {
	if len(s.backups) == 0 {
		return
	}
	saved, changeAccess := s.backups[s.rand.IntN(len(s.backups))], s.rand.IntN(4) == 0
	s.mayOpen = changeAccess
	err := s.runningNode().manager.CheckOnAllVoters(s.t.Context(), saved, model.EarlierSource(changeAccess))
	if err == nil && saved.Sum() != s.active().Sum() {
		s.log.MustApply(command.PutConfig{BaseRev: s.active().Rev, Token: newToken(), Version: *saved})
	}
	s.note("restore %v, changing access: %v: %v", s.documentsOf(saved), changeAccess, err)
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

func (s *site) restart(n *testNode) {
	s.note("restart %s", s.name(n))
	n.stop()
	n.start()
	s.check()
}
