package rollout

import (
	"errors"
	"path/filepath"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// FileStatus is the result of comparing this node's files with the active version.
type FileStatus struct {
	// Path is a file that differs, or else the main file.
	Path string
	// Dir is the directory of the main file.
	Dir string
	// Differs is set if the file holds a change that has not been applied, other than comments and
	// layout.
	Differs bool
	// Outdated is set if the file lacks a change to the cluster's copy, whether or not it has been
	// edited since. A differing file that is not outdated holds an edit that a reload would propose.
	Outdated bool
	// Invalid is set if the file holds an edit that a reload would reject.
	Invalid bool
	// Err is set if the files cannot be read.
	Err error
}

// FileStatus reads this node's files and compares them with the active version. If they hold an
// edit, it also validates them.
func (m *Manager) FileStatus() FileStatus {
	active := m.active()
	status, withEdits := m.compareFiles(active)
	if !status.Differs || status.Outdated { // an outdated file needs a newer copy, not a correction
		return status
	}
	if err := m.opts.Files.Check(withEdits, m.checkOptions(config.ForReload)).Err(); err != nil {
		status.Path, status.Invalid = m.opts.Files.Main, true
		// Checking the main file would not find a tocsin.yml that is outside its default location.
		if problems, _ := errors.AsType[config.Problems](err); len(problems) > 0 && problems[0].File == m.opts.Files.Extensions {
			status.Path = m.opts.Files.Extensions
		}
	}
	return status
}

// DifferingFile returns the path of a local file with a change that has not been applied. It returns
// "" if there is none, or if the files cannot be read.
func (m *Manager) DifferingFile() string {
	if status, _ := m.compareFiles(m.active()); status.Differs {
		return status.Path
	}
	return ""
}

// compareFiles is like FileStatus, but skips the validation. It also returns the active version,
// which may be nil, with this node's edits.
func (m *Manager) compareFiles(active *model.ConfigVersion) (status FileStatus, withEdits *model.ConfigVersion) {
	onDisk, err := m.opts.Files.Bundle()
	status = FileStatus{Path: m.opts.Files.Main, Dir: filepath.Dir(m.opts.Files.Main), Err: err}
	if err != nil || active == nil {
		return status, active
	}
	withEdits = active
	worst := current
	for _, f := range split(m.opts.Files, active, onDisk) {
		state := m.files.observe(active, f)
		if f.matches {
			continue // an edit of comments is not worth reporting
		}
		if state == edited {
			withEdits = f.content.Over(withEdits)
		}
		if state > worst {
			worst = state
			status.Path = f.path
		}
	}
	status.Differs = worst == edited || worst == diverged
	status.Outdated = worst == outdated || worst == diverged
	return status, withEdits
}

// reportDrift updates tocsin_config_file_differs, and logs a warning when the files start to differ.
func (m *Manager) reportDrift() {
	active := m.active()
	if active == nil {
		return
	}
	status, _ := m.compareFiles(active)
	if started := m.metrics.recordDrift(status.Differs || status.Err != nil); !started {
		return
	}
	attrs := []any{"file", status.Path, "rev", active.Rev}
	switch {
	case status.Err != nil:
		attrs = append(attrs, "err", status.Err)
	case status.Outdated:
		attrs = append(attrs, "hint", "run `tocsin config export "+model.ShellQuote(status.Dir)+"` to fetch the current files")
	default:
		attrs = append(attrs, "hint", "reload to apply the edit")
	}
	m.log.Warn("Configuration file differs from the active version", attrs...)
}
