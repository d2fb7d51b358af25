package nodefiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// ListName is the file beside the main file that names the files in the node's last archive. Its modification
// time is the time at which they were read. It is part of the archive, so a new machine knows what the old one had.
const ListName = "files.list"

// ListPath returns the path of the list for a main configuration file.
func ListPath(mainFile string) string {
	dir, _ := filepath.Abs(filepath.Dir(mainFile))
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved // as in the result of List
	}
	return filepath.Join(dir, ListName)
}

// A list is quoted as tar expects. A team could otherwise add lines with the name of a file.
var (
	quote   = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`)
	unquote = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r")
)

// FormatList returns a line for each path.
func FormatList(paths []string) []byte {
	var text []byte
	for _, path := range paths {
		text = append(text, quote.Replace(path)+"\n"...)
	}
	return text
}

// ParseList returns the paths in a result of FormatList.
func ParseList(text []byte) (paths []string) {
	for line := range strings.FieldsFuncSeq(string(text), func(r rune) bool { return r == '\n' || r == '\r' }) {
		paths = append(paths, unquote.Replace(line))
	}
	return paths
}

// SavedList is the list of a node's last archive.
type SavedList struct {
	File  string
	Paths []string
	Time  time.Time
}

// LoadList reads the list in a file. If the node was never archived, the result has no paths.
func LoadList(file string) SavedList {
	text, readErr := os.ReadFile(file)
	info, statErr := os.Stat(file)
	if readErr != nil || statErr != nil {
		return SavedList{File: file}
	}
	return SavedList{File: file, Paths: ParseList(text), Time: info.ModTime()}
}

// Save writes the list, unless its file is a link.
func (l SavedList) Save() error {
	f, err := os.OpenFile(l.File, os.O_WRONLY|os.O_CREATE|noFollow, 0o644)
	if err != nil {
		return fmt.Errorf("save the list of files: %w", err)
	}
	if err = f.Truncate(0); err == nil {
		_, err = f.Write(FormatList(l.Paths))
	}
	// The node reads the list, whatever root's umask is.
	return errors.Join(err, f.Chmod(0o644), f.Close(), os.Chtimes(l.File, l.Time, l.Time))
}

// Lost returns the listed files that don't exist.
func (l SavedList) Lost() []string {
	return slices.DeleteFunc(slices.Clone(l.Paths), func(path string) bool {
		_, err := os.Lstat(path)
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// Unlisted returns the needed files that the list lacks, or nothing if the node was never archived.
func (l SavedList) Unlisted(needed []string) (paths []string) {
	for _, path := range needed {
		if _, ok := l.statFile(path); ok && len(l.Paths) > 0 && !slices.Contains(l.Paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// Changed returns the listed files whose content, owner or mode was set after the archive was made. It compares
// times, because the node may not read some of the files, and a stored hash would help to guess a secret.
func (l SavedList) Changed() (paths []string) {
	for _, path := range l.Paths {
		if info, ok := l.statFile(path); ok && changeTime(info).After(l.Time) {
			paths = append(paths, path)
		}
	}
	return paths
}

// statFile describes a regular file or a link. It returns false for anything else, and for the list itself.
func (l SavedList) statFile(path string) (fs.FileInfo, bool) {
	info, err := os.Lstat(path)
	return info, err == nil && path != l.File && info.Mode().Type()&^fs.ModeSymlink == 0
}
