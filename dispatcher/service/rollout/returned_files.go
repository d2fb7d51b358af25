package rollout

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// A deployment can carry a text that a later version had replaced, such as an old template beside a new main file. The
// reload applies it, as Alertmanager would, but says so.

const (
	// maxListedFiles limits how many files a message or a version's comment names.
	maxListedFiles = 8
	// maxListedBytes limits each entry of such a list, so that the comment stays within command.MaxNameBytes.
	maxListedBytes = 300
)

// returnedFile is a file that a reload sets back to an earlier text.
type returnedFile struct {
	name string
	// undone is the version that had last changed the file. If that version has left the history, it is a later one with
	// the same text.
	undone uint64
	// isRemoved is set if the reload removes a template that an earlier version lacked too.
	isRemoved bool
}

// returnedFiles returns the files in which next goes back from active, which may be nil, to an earlier text.
func (m *Manager) returnedFiles(active, next *model.ConfigVersion) (returned []returnedFile, err error) {
	if active == nil {
		return nil, nil
	}
	history, err := m.History(0)
	if err != nil {
		return nil, err
	}
	history = slices.DeleteFunc(history, func(v *model.ConfigVersion) bool { return v.Rev > active.Rev })
	for _, f := range splitFiles(m.opts.Files, active, next) {
		recorded := m.overruledBy(f).sums
		for _, file := range differingFiles(active, f.content) {
			hasTextOf := func(of *model.ConfigVersion) func(*model.ConfigVersion) bool {
				text := comparableText(of, file.name)
				return func(v *model.ConfigVersion) bool { return bytes.Equal(comparableText(v, file.name), text) }
			}
			wasSkipped := slices.Contains(recorded, file.sum) || slices.Contains(recorded, f.settingsSum)
			if !wasSkipped && !slices.ContainsFunc(history, hasTextOf(next)) {
				continue
			}
			undone, hasActiveText := active.Rev, hasTextOf(active)
			for _, v := range history {
				if !hasActiveText(v) {
					break
				}
				undone = v.Rev
			}
			hasName := func(t model.ConfigFile) bool { return t.Name == file.name }
			isRemoved := isTemplate(file.name) && !slices.ContainsFunc(next.Templates, hasName)
			returned = append(returned, returnedFile{name: file.name, undone: undone, isRemoved: isRemoved})
		}
	}
	return returned, nil
}

// comparableText returns a file of v without its lines of YAML comments. Unlike settingsOf, it doesn't parse the file,
// which would make a reload take many seconds if the history has large files.
func comparableText(v *model.ConfigVersion, name string) (text []byte) {
	if isTemplate(name) {
		return textOf(v, name)
	}
	for line := range bytes.Lines(textOf(v, name)) {
		if !bytes.HasPrefix(bytes.TrimSpace(line), []byte("#")) {
			text = append(text, line...)
		}
	}
	return text
}

// commentOnReturns returns the end of the comment of a version that brings back files, or "".
func commentOnReturns(returned []returnedFile) string {
	if len(returned) == 0 {
		return ""
	}
	var parts []string
	for _, r := range returned {
		parts = append(parts, fmt.Sprintf("version %d in %s", r.undone, r.name))
	}
	return "; undoes " + listFiles(parts)
}

// reportReturns logs the files that version rev has brought back, and returns a warning for each.
func (m *Manager) reportReturns(returned []returnedFile, rev uint64) (warnings []string) {
	for _, r := range returned {
		m.log.Warn("Reload undid a change of a configuration file", "file", r.name, "rev", rev, "undone_rev", r.undone)
		event := "went back to an earlier text"
		if r.isRemoved {
			event = "was removed"
		}
		warnings = append(warnings, fmt.Sprintf(
			"Warning: %s %s, which undoes version %d. If that is a mistake, run `tocsin config rollback %d`.",
			r.name, event, r.undone, rev-1))
	}
	return warnings
}

// listFiles joins the first maxListedFiles entries, and counts the others.
func listFiles(entries []string) string {
	var listed []string
	for _, e := range entries[:min(len(entries), maxListedFiles)] {
		listed = append(listed, wording.Truncate(e, maxListedBytes))
	}
	if more := len(entries) - len(listed); more > 0 {
		listed = append(listed, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(listed, ", ")
}
