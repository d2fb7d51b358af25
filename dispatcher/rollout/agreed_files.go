package rollout

import (
	"context"
	"errors"
	"slices"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// After a rollback or `tocsin config apply`, every node's file is outdated. A deployment must still
// work without a person, so a refused file is applied if both of these hold:
//
//   - The file is new. Old files may agree only because the node with the edit is down, or has been
//     replaced. This also keeps a rollback in force until the files change.
//   - All members that respond, and at least a quorum, have the same file. A majority is not enough,
//     because an edit on one node must survive a reload of the others.

// errUndecided is the cause of a refusal that depends on members that did not respond.
var errUndecided = errors.New("too few members responded to compare their files")

// FileSums returns the checksums of the files on this node's disk, or the zero value if they cannot
// be read.
func FileSums(files config.Paths) model.ConfigFileSums {
	onDisk, err := files.Bundle()
	if err != nil {
		return model.ConfigFileSums{}
	}
	return sumsOf(onDisk)
}

// sumsOf returns separate checksums for the main file and the tocsin.yml of v.
func sumsOf(v *model.ConfigVersion) model.ConfigFileSums {
	sums := model.ConfigFileSums{Main: (&model.ConfigVersion{YAML: v.YAML, Templates: v.Templates}).Sum()}
	if v.Tocsin != nil {
		sums.Tocsin = (&model.ConfigVersion{Tocsin: v.Tocsin}).Sum()
	}
	return sums
}

// sumIn returns the checksum that sums has for the file with the name of f.
func (f localFile) sumIn(sums model.ConfigFileSums) [32]byte {
	if f.name == config.ExtensionsFile {
		return sums.Tocsin
	}
	return sums.Main
}

// isChangedBy reports whether v changed the cluster's copy of f.
func (f localFile) isChangedBy(v *model.ConfigVersion) bool {
	rev := v.MainRev
	if f.name == config.ExtensionsFile {
		rev = v.TocsinRev
	}
	return rev == 0 || rev == v.Rev
}

// isNewToCluster reports whether f differs from the last text that came from a node's disk, and from
// the files that later changes through the API have overruled. It returns false if those files are
// unknown, as after a restore from a backup.
func (m *Manager) isNewToCluster(f localFile) bool {
	history, err := m.History(0)
	if err != nil {
		m.log.Warn("Failed to read the configuration history; treating the file as old", "file", f.path, "err", err)
		return false
	}
	for _, v := range history {
		if !f.isChangedBy(v) {
			continue
		}
		onProposer := f.sumIn(v.ProposerFiles)
		if v.ProposerFiles == (model.ConfigFileSums{}) || onProposer == f.sum {
			return false
		}
		if onProposer == f.sumIn(sumsOf(v)) {
			return true // v came from the proposer's disk
		}
	}
	return false
}

// isNew reports whether an outdated or diverged file holds a new text.
//
// A node knows that if the file has changed on its own disk. A node with an empty data directory
// does not know, and without volumes every restarted pod is such a node. With Options.DeployedFiles,
// the history of the cluster decides instead.
func (m *Manager) isNew(f localFile, state fileState) bool {
	return state == diverged || state == outdated && m.opts.DeployedFiles && m.isNewToCluster(f)
}

// isAgreed reports whether f is new and the members have the same file. decided is false if the
// result depends on a member that did not respond.
func (m *Manager) isAgreed(ctx context.Context, f localFile, state fileState) (agreed, decided bool) {
	if !m.isNew(f, state) {
		return false, true
	}
	others, members := m.opts.Cluster.ConfigFilesOfMembers(ctx)
	if slices.ContainsFunc(others, func(sums model.ConfigFileSums) bool { return f.sumIn(sums) != f.sum }) {
		return false, true
	}
	needed := members/2 + 1
	if state == outdated {
		needed = members // the text may be an old one, and the missing member may hold its successor
	}
	agreed = 1+len(others) >= needed
	return agreed, agreed
}
