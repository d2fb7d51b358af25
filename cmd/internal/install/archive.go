package install

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// ArchiveList is the file beside the main file in which the backup recipe saves the output of `tocsin config
// files`. It is part of the archive, so a new machine knows what the old one had.
const ArchiveList = "files.list"

// lostEnvNotice marks an EnvFile that is only the default. Once it has the peers, nothing else would show that.
const lostEnvNotice = "# The archive lacked this file. Add the node's former flags, and delete this line.\n"

// archivedFiles returns the paths in the ArchiveList of a directory, if it has one.
func (m *Machine) archivedFiles(dir string) []string {
	text, _ := os.ReadFile(m.hostPath(filepath.Join(dir, ArchiveList)))
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' })
}

// LostFiles returns the paths in the ArchiveList of a directory that are missing, or in whose place the package
// has put its default. active is the cluster's configuration, or nil.
func (m *Machine) LostFiles(dir string, active *model.ConfigVersion) []string {
	return slices.DeleteFunc(m.archivedFiles(dir), func(path string) bool {
		if path == EnvFile || path == ConfigFile && (active == nil || string(active.YAML) != configText) {
			if text, _ := os.ReadFile(m.hostPath(path)); string(text) == configText || strings.Contains(string(text), lostEnvNotice) {
				return false
			}
		}
		_, err := os.Lstat(m.hostPath(path))
		return !errors.Is(err, fs.ErrNotExist) || strings.Contains(path, `\`) // such a name is quoted for tar
	})
}
