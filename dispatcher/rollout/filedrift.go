package rollout

import (
	"errors"
	"slices"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// FileStatus is the result of comparing this node's files with the active version.
type FileStatus struct {
	// Path is the first file that differs, or else the main file.
	Path string
	// Differs is set if a file differs from the active version in more than comments and layout.
	Differs bool
	// Invalid is set if a file differs from all recent versions, and a reload would reject it.
	Invalid bool
	// OldRev is the newest version that had the differing file's content, or 0 if no recent one had.
	OldRev uint64
	// RolledBack is set if the cluster went back from OldRev to the files of an earlier version.
	RolledBack bool
	// Err is set if the files cannot be read.
	Err error
}

// FileStatus reads this node's files and compares them with the active version. If they differ from
// all recent versions, it also validates them.
func (m *Manager) FileStatus() FileStatus {
	status, content := m.compareFiles()
	if status.Differs {
		status.OldRev, status.RolledBack = m.findInHistory(content)
	}
	// An outdated file may not fit the cluster's other files, but it needs a newer copy, not a correction.
	if status.Differs && status.OldRev == 0 {
		if _, err := m.files.read(m.active(), m.opts.Load); err != nil {
			status.Path, status.Invalid = m.opts.Files.Main, true
			// Checking the main file would not find a tocsin.yml that is outside its default location.
			if problems, _ := errors.AsType[config.Problems](err); len(problems) > 0 && problems[0].File == m.opts.Files.Extensions {
				status.Path = m.opts.Files.Extensions
			}
		}
	}
	return status
}

// driftHistoryLimit is how many recent versions findInHistory searches.
const driftHistoryLimit = 20

// findInHistory returns the newest version that has the files in content, or 0. rolledBack is set if
// a later version equals an earlier one.
func (m *Manager) findInHistory(content *model.ConfigVersion) (rev uint64, rolledBack bool) {
	versions, err := m.History(driftHistoryLimit)
	if err != nil {
		m.log.Warn("Failed to read the configuration history", "err", err)
	}
	i := slices.IndexFunc(versions, func(v *model.ConfigVersion) bool { return content.Over(v).SHA256 == v.SHA256 })
	if i < 0 {
		return 0, false
	}
	return versions[i].Rev, slices.ContainsFunc(versions[:i], func(later *model.ConfigVersion) bool {
		return slices.ContainsFunc(versions[i+1:], func(earlier *model.ConfigVersion) bool { return earlier.SHA256 == later.SHA256 })
	})
}

// DifferingFile returns the path of a local file that differs from the active version. It returns
// "" if the files match or cannot be read.
func (m *Manager) DifferingFile() string {
	if status, _ := m.compareFiles(); status.Differs {
		return status.Path
	}
	return ""
}

// compareFiles is like FileStatus, but skips the validation and the history. It also returns the
// content of the first file that differs.
func (m *Manager) compareFiles() (status FileStatus, differing *model.ConfigVersion) {
	active := m.active()
	onDisk, err := m.opts.Files.Bundle()
	status = FileStatus{Path: m.opts.Files.Main, Err: err}
	if err != nil || active == nil {
		return status, nil
	}
	for _, f := range m.files.split(active, onDisk) {
		if !m.files.reconcile(active, f) && !status.Differs {
			status.Path, status.Differs, differing = f.path, true, f.content
		}
	}
	return status, differing
}

// reportDrift updates tocsin_config_file_differs, and logs a warning when the files start to differ.
func (m *Manager) reportDrift() {
	active := m.active()
	if active == nil {
		return
	}
	status, _ := m.compareFiles()
	if started := m.metrics.recordDrift(status.Differs || status.Err != nil); !started {
		return
	}
	attrs := []any{"file", status.Path, "rev", active.Rev}
	if status.Err != nil {
		attrs = append(attrs, "err", status.Err)
	}
	m.log.Warn("Configuration file differs from the active version; run `tocsin config apply FILE` to activate it, or `tocsin config show` to see the active one", attrs...)
}
