package configdir

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Action is the effect of Write on one file.
type Action string

// The values of Action.
const (
	Created   Action = "created"
	Replaced  Action = "replaced"
	Removed   Action = "removed"
	Unchanged Action = "unchanged"
)

// File is a file that Write has handled.
type File struct {
	Path   string `json:"path"`
	Action Action `json:"action"`
	// CopyOf is set for a template that the configuration names by this path; see config.OutsideDir.
	CopyOf string `json:"copy_of,omitempty"`
}

// Result describes the effects of Write.
type Result struct {
	Files []File `json:"files"`
	// KeptIn is the directory that holds the replaced and removed files, if there are any.
	KeptIn string `json:"kept_in,omitempty"`
}

// entry is a file to write.
type entry struct {
	// name is relative to the directory, with slashes. It is absolute for a template that is updated
	// outside the directory.
	name   string
	text   []byte
	copyOf string
}

// Write makes dir hold the files of v, with the main file under mainName. It creates dir if needed.
// It also removes the files that a reload or an apply would add to v: a tocsin.yml, templates and teams' files.
//
// isNodeDir says that a node reads dir. The templates that it reads elsewhere are then updated where
// they are, if that is safe; see mayUpdate. Otherwise they are copied to [config.OutsideDir].
//
// A replaced file keeps its owner and mode. A new file gets those of the existing main file, or mode
// 0600 if there is none. After an error, some files may have been written; repeat the call.
func Write(dir, mainName string, v *model.ConfigVersion, isNodeDir bool) (Result, error) {
	if !filepath.IsLocal(mainName) {
		return Result{}, fmt.Errorf("the main file has the invalid name %q", mainName)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return Result{}, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return Result{}, err
	}
	defer root.Close()
	w := &writer{root: root}
	w.main, _ = root.Stat(mainName) // nil in a new directory
	if w.dir, err = filepath.Abs(dir); err != nil {
		return Result{}, err
	}
	w.inPlace = isNodeDir && !slices.ContainsFunc(v.Templates, func(t model.ConfigFile) bool {
		return !filepath.IsLocal(w.nameOf(t.Name)) && !mayUpdate(t.Name)
	})

	entries := w.entriesOf(mainName, v)
	for _, e := range entries {
		if err := w.write(e); err != nil {
			return w.result, err
		}
	}
	extra, err := w.extraFiles(mainName, v)
	if err != nil {
		return w.result, err
	}
	for _, name := range extra {
		if slices.ContainsFunc(entries, func(e entry) bool { return e.name == name }) {
			continue
		}
		if err := w.remove(name); err != nil {
			return w.result, err
		}
	}
	return w.result, nil
}

func (w *writer) entriesOf(mainName string, v *model.ConfigVersion) []entry {
	entries := []entry{{name: mainName, text: v.YAML}}
	if len(v.Tocsin) > 0 {
		entries = append(entries, entry{name: config.ExtensionsFile, text: v.Tocsin})
	}
	for _, t := range v.Templates {
		e := entry{name: w.nameOf(t.Name), text: t.Text}
		if !filepath.IsLocal(e.name) && !w.inPlace {
			e.name = path.Join(config.OutsideDir, path.Clean("/"+t.Name))
			e.copyOf = t.Name
		}
		entries = append(entries, e)
	}
	for _, t := range v.Teams {
		entries = append(entries, entry{name: config.TeamFile(t.Name), text: t.Text})
	}
	return entries
}

// extraFiles returns the names of the files that a node could read together with the main file of v,
// and that w may remove.
func (w *writer) extraFiles(mainName string, v *model.ConfigVersion) ([]string, error) {
	var names []string
	if info, err := w.root.Stat(config.ExtensionsFile); err == nil && info.Size() > 0 {
		names = append(names, config.ExtensionsFile)
	}
	teams, _ := config.ReadTeams(w.dir) // an apply would refuse the directory too, and name the file
	for _, t := range teams {
		names = append(names, config.TeamFile(t.Name))
	}
	templates, err := config.TemplatePaths(filepath.Join(w.dir, mainName), v.YAML)
	for _, file := range templates {
		if name := w.nameOf(file); filepath.IsLocal(name) || w.inPlace && mayUpdate(name) {
			names = append(names, name)
		}
	}
	return names, err
}

// writer changes the files below root, and collects the result.
type writer struct {
	root *os.Root
	// dir is the absolute path of root.
	dir string
	// inPlace is set if the templates outside root are updated too.
	inPlace bool
	// main describes the main file that was there before, or is nil.
	main   fs.FileInfo
	result Result
}

// nameOf makes an absolute path relative if it is in the directory.
func (w *writer) nameOf(file string) string {
	if rel, err := filepath.Rel(w.dir, file); err == nil && filepath.IsLocal(rel) {
		return filepath.ToSlash(rel)
	}
	return file
}

// open returns the root that holds the named file, and the file's name in it. The caller must close
// the root.
func (w *writer) open(name string) (root *os.Root, rel string, err error) {
	if filepath.IsAbs(name) {
		root, err = openTemplateDir(name)
		return root, filepath.Base(name), err
	}
	root, err = w.root.OpenRoot(".")
	return root, name, err
}

func (w *writer) write(e entry) error {
	root, name, err := w.open(e.name)
	if err != nil {
		return err
	}
	defer root.Close()
	old, err := readRegular(root, name)
	action, like := Replaced, w.main
	switch {
	case errors.Is(err, fs.ErrNotExist):
		action, err = Created, w.mkdirAll(path.Dir(name))
	case err != nil:
	case bytes.Equal(old, e.text):
		w.record(e, Unchanged)
		if e.copyOf != "" { // a copy counts only if it is newer than the original
			return root.Chtimes(name, time.Time{}, time.Now())
		}
		return nil
	default:
		if like, err = root.Stat(name); err == nil {
			err = w.keep(e.name, old)
		}
	}
	if err != nil {
		return err
	}
	if err := replace(root, name, e.text, like); err != nil {
		return err
	}
	w.record(e, action)
	return nil
}

func (w *writer) remove(name string) error {
	root, rel, err := w.open(name)
	if err != nil {
		return err
	}
	defer root.Close()
	old, err := readRegular(root, rel)
	if err == nil {
		err = w.keep(name, old)
	}
	if err == nil {
		err = root.Remove(rel)
	}
	if err == nil {
		w.record(entry{name: name}, Removed)
	}
	return err
}

// readRegular reads a file that may be replaced or removed. A device must stay, and a pipe would block.
func readRegular(root *os.Root, name string) ([]byte, error) {
	if info, err := root.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", filepath.Join(root.Name(), name))
	}
	return root.ReadFile(name)
}

func (w *writer) record(e entry, action Action) {
	file := e.name
	if !filepath.IsAbs(file) {
		file = filepath.Join(w.root.Name(), file)
	}
	w.result.Files = append(w.result.Files, File{Path: file, Action: action, CopyOf: e.copyOf})
}

// keep saves the previous text of the named file. The suffix keeps it from matching a pattern such
// as */*.tmpl.
func (w *writer) keep(name string, text []byte) (err error) {
	if w.result.KeptIn == "" {
		if w.result.KeptIn, err = os.MkdirTemp(w.root.Name(), "before-export-"); err != nil {
			return err
		}
	}
	kept := path.Join(filepath.Base(w.result.KeptIn), name+".old")
	if err := w.root.MkdirAll(path.Dir(kept), 0o700); err != nil {
		return err
	}
	return replace(w.root, kept, text, nil)
}

// replace writes the named file atomically, so that a node never reads a part of it. The file gets
// the owner and mode of like, which may be nil.
func replace(root *os.Root, name string, text []byte, like fs.FileInfo) error {
	temp := name + ".exporting"
	_ = root.Remove(temp) // left by an interrupted export; OpenFile reports a failure
	f, err := root.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	err = cmp.Or(err, f.Sync(), f.Close())
	if err == nil && like != nil {
		err = setAccess(root, temp, like, like.Mode().Perm())
	}
	if err == nil {
		err = root.Rename(temp, name)
	}
	if err != nil {
		_ = root.Remove(temp) // the first error is the one to report
	}
	return err
}

// mkdirAll creates the named directory and its parents, for the users who may read the main file.
func (w *writer) mkdirAll(name string) error {
	if _, err := w.root.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := w.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	if err := w.root.Mkdir(name, 0o700); err != nil || w.main == nil {
		return err
	}
	readers := w.main.Mode().Perm() & 0o044
	return setAccess(w.root, name, w.main, 0o700|readers|readers>>2)
}

// setAccess gives a new file its owner and mode. Some volumes fix both, and refuse any attempt to set them.
func setAccess(root *os.Root, name string, owner fs.FileInfo, mode fs.FileMode) error {
	info, err := root.Lstat(name)
	if err != nil {
		return err
	}
	if err := copyOwner(root, name, info, owner); err != nil {
		return fmt.Errorf("keep the owner of the files: %w", err)
	}
	// The file was created for its owner alone. If it is open to others, the volume dictates the mode.
	isFixed := info.Mode().Perm()&0o077 != 0
	if err := root.Chmod(name, mode); err != nil && !isFixed && info.Mode().Perm() != mode {
		return err
	}
	return nil
}
