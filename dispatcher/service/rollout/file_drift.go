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
	// Differs is set if the file has a change that has not been applied, other than to comments and layout.
	Differs bool
	// Outdated is set if the file lacks a change of the active version, whether or not it has been edited since. If
	// only Differs is set, a reload would propose the file.
	Outdated bool
	// Invalid is set if the file has an edit that a reload would reject.
	Invalid bool
	// Err is set if the files cannot be read.
	Err error
}

// FileStatus reads this node's files, compares them with the active version, and validates any edit.
func (m *Manager) FileStatus() FileStatus {
	active := m.active()
	status, withEdits := m.compareFiles(active)
	if !status.Differs || status.Outdated { // an outdated file must be replaced, so its errors do not matter
		return status
	}
	if err := m.opts.Files.Check(withEdits, m.checkOptions(config.ForReload)).Err(); err != nil {
		status.Path, status.Invalid = m.opts.Files.Main, true
		// Path names tocsin.yml, because a user who checks the main file would miss one outside the default location.
		if problems, _ := errors.AsType[config.Problems](err); len(problems) > 0 && problems[0].File == m.opts.Files.Extensions {
			status.Path = m.opts.Files.Extensions
		}
	}
	return status
}

// DifferingFile returns the path of a local file with an unapplied change, or "" if it finds or can read none.
func (m *Manager) DifferingFile() string {
	if status, _ := m.compareFiles(m.active()); status.Differs {
		return status.Path
	}
	return ""
}

// compareFiles is like FileStatus, but skips the validation. withEdits is active, which may be nil, with this node's
// edits. As a side effect, it stores the marks by which later edits are recognized; see localFiles.observe.
func (m *Manager) compareFiles(active *model.ConfigVersion) (status FileStatus, withEdits *model.ConfigVersion) {
	onDisk, err := m.opts.Files.Bundle()
	status = FileStatus{Path: m.opts.Files.Main, Dir: filepath.Dir(m.opts.Files.Main), Err: err}
	if err != nil || active == nil {
		return status, active
	}
	withEdits = active
	worst := current
	for _, f := range splitFiles(m.opts.Files, active, onDisk) {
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
