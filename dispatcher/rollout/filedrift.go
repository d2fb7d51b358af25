package rollout

import (
	"errors"

	"tocsin/dispatcher/config"
)

// FileStatus is the result of comparing this node's files with the active version.
type FileStatus struct {
	// Path is the first file that differs, or else the main file.
	Path string
	// Differs is set if a file differs from the active version in more than comments and layout.
	Differs bool
	// Invalid is set if a file differs and a reload would reject it.
	Invalid bool
	// Err is set if the files cannot be read.
	Err error
}

// FileStatus reads this node's files and compares them with the active version. If they differ, it
// also validates them.
func (m *Manager) FileStatus() FileStatus {
	status := m.compareFiles()
	if status.Differs {
		if _, err := readFiles(m.opts.Files, m.active(), m.opts.Load); err != nil {
			status.Path, status.Invalid = m.opts.Files.Main, true
			// Checking the main file would not find a tocsin.yml that is outside its default location.
			if problems, _ := errors.AsType[config.Problems](err); len(problems) > 0 && problems[0].File == m.opts.Files.Extensions {
				status.Path = m.opts.Files.Extensions
			}
		}
	}
	return status
}

// DifferingFile returns the path of a local file that differs from the active version. It returns
// "" if the files match or cannot be read.
func (m *Manager) DifferingFile() string {
	if status := m.compareFiles(); status.Differs {
		return status.Path
	}
	return ""
}

// compareFiles is like FileStatus, but skips the validation.
func (m *Manager) compareFiles() FileStatus {
	active := m.active()
	onDisk, err := m.opts.Files.Bundle()
	status := FileStatus{Path: m.opts.Files.Main, Err: err}
	if err != nil || active == nil {
		return status
	}
	for _, f := range m.files.split(active, onDisk) {
		if !m.files.reconcile(active, f) && !status.Differs {
			status.Path, status.Differs = f.path, true
		}
	}
	return status
}

// reportDrift updates tocsin_config_file_differs, and logs a warning when the files start to differ.
func (m *Manager) reportDrift() {
	active := m.active()
	if active == nil {
		return
	}
	status := m.compareFiles()
	if started := m.metrics.recordDrift(status.Differs || status.Err != nil); !started {
		return
	}
	attrs := []any{"file", status.Path, "rev", active.Rev}
	if status.Err != nil {
		attrs = append(attrs, "err", status.Err)
	}
	m.log.Warn("Configuration file differs from the active version; run `tocsin config apply FILE` to activate it, or `tocsin config show` to see the active one", attrs...)
}
