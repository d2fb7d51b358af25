package rollout

import (
	"context"
	"slices"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// A node with an empty data directory cannot tell whether its file was edited, so the file counts as
// stale. Without volumes, every restarted pod is such a node, and all pods could end up with one file
// while the cluster runs another. With Options.ApplyAgreedFiles, a stale file is therefore applied if
// both of these hold:
//
//   - The file is new to the cluster. This keeps `tocsin config apply` and rollbacks in force until
//     the files change.
//   - Every member has the same file. A majority is not enough, because an edit on one node must
//     survive a reload of the others.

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
		m.log.Warn("Failed to read the configuration history; treating the file as stale", "file", f.path, "err", err)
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

// isAgreed reports whether f is new to the cluster and the same on all members. undecided is set if
// the result depends on a member that did not respond.
func (m *Manager) isAgreed(ctx context.Context, f localFile) (agreed, undecided bool) {
	if !m.opts.ApplyAgreedFiles || !m.isNewToCluster(f) {
		return false, false
	}
	others, complete := m.opts.Cluster.ConfigFilesOfMembers(ctx)
	if slices.ContainsFunc(others, func(sums model.ConfigFileSums) bool { return f.sumIn(sums) != f.sum }) {
		return false, false
	}
	return complete, !complete
}
