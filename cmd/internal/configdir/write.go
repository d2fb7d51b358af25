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

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// outsideDir holds the templates that the configuration reads from outside its directory.
const outsideDir = "outside"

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
	// BelongsAt is set for a template that the configuration reads from this path instead.
	BelongsAt string `json:"belongs_at,omitempty"`
}

// Result describes the effects of Write.
type Result struct {
	Files []File `json:"files"`
	// KeptIn is the directory that holds the replaced and removed files, if there are any.
	KeptIn string `json:"kept_in,omitempty"`
}

// entry is a file to write.
type entry struct {
	// name is relative to the directory, with slashes.
	name      string
	text      []byte
	belongsAt string
}

// Write makes dir hold the files of v, with the main file under mainName. It creates dir if needed.
// It also removes the files that a reload would add to v: a tocsin.yml, and further templates.
//
// A replaced file keeps its owner and mode. A new file gets those of the existing main file, or mode
// 0600 if there is none. After an error, some files may have been written; repeat the call.
func Write(dir, mainName string, v *model.ConfigVersion) (Result, error) {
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

	entries := entriesOf(mainName, v)
	for _, e := range entries {
		if err := w.write(e); err != nil {
			return w.result, err
		}
	}
	extra, err := extraFiles(filepath.Join(dir, mainName))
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

func entriesOf(mainName string, v *model.ConfigVersion) []entry {
	entries := []entry{{name: mainName, text: v.YAML}}
	if len(v.Tocsin) > 0 {
		entries = append(entries, entry{name: config.ExtensionsFile, text: v.Tocsin})
	}
	for _, t := range v.Templates {
		e := entry{name: t.Name, text: t.Text}
		if !filepath.IsLocal(t.Name) {
			e.name, e.belongsAt = path.Join(outsideDir, path.Clean("/"+t.Name)), t.Name
		}
		entries = append(entries, e)
	}
	for _, t := range v.Teams {
		entries = append(entries, entry{name: config.TeamFile(t.Name), text: t.Text})
	}
	return entries
}

// extraFiles returns the relative names of the files that a node would read together with mainFile.
func extraFiles(mainFile string) ([]string, error) {
	onDisk, err := config.Bundle(mainFile)
	if err != nil {
		return nil, err
	}
	var names []string
	if _, err := os.Stat(filepath.Join(filepath.Dir(mainFile), config.ExtensionsFile)); err == nil && len(onDisk.Tocsin) > 0 {
		names = append(names, config.ExtensionsFile)
	}
	for _, t := range onDisk.Templates {
		if filepath.IsLocal(t.Name) {
			names = append(names, t.Name)
		}
	}
	return names, nil
}

// writer changes the files below root, and collects the result.
type writer struct {
	root *os.Root
	// main describes the main file that was there before, or is nil.
	main   fs.FileInfo
	result Result
}

func (w *writer) write(e entry) error {
	old, err := w.root.ReadFile(e.name)
	action, like := Replaced, w.main
	switch {
	case errors.Is(err, fs.ErrNotExist):
		action, err = Created, w.mkdirAll(path.Dir(e.name))
	case err != nil:
	case bytes.Equal(old, e.text):
		w.record(e, Unchanged)
		return nil
	default:
		if like, err = w.root.Stat(e.name); err == nil {
			err = w.keep(e.name, old)
		}
	}
	if err != nil {
		return err
	}
	if err := w.replace(e.name, e.text, like); err != nil {
		return err
	}
	w.record(e, action)
	return nil
}

func (w *writer) remove(name string) error {
	old, err := w.root.ReadFile(name)
	if err == nil {
		err = w.keep(name, old)
	}
	if err == nil {
		err = w.root.Remove(name)
	}
	if err == nil {
		w.record(entry{name: name}, Removed)
	}
	return err
}

func (w *writer) record(e entry, action Action) {
	w.result.Files = append(w.result.Files, File{Path: filepath.Join(w.root.Name(), e.name), Action: action, BelongsAt: e.belongsAt})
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
	return w.replace(kept, text, nil)
}

// replace writes the named file atomically, so that a node never reads a part of it. The file gets
// the owner and mode of like, which may be nil.
func (w *writer) replace(name string, text []byte, like fs.FileInfo) error {
	temp := name + ".exporting"
	_ = w.root.Remove(temp) // left by an interrupted export; OpenFile reports a failure
	f, err := w.root.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	err = cmp.Or(err, f.Sync(), f.Close())
	if err == nil && like != nil {
		err = w.setAccess(temp, like, like.Mode().Perm())
	}
	if err == nil {
		err = w.root.Rename(temp, name)
	}
	if err != nil {
		_ = w.root.Remove(temp) // the first error is the one to report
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
	return w.setAccess(name, w.main, 0o700|readers|readers>>2)
}

func (w *writer) setAccess(name string, owner fs.FileInfo, mode fs.FileMode) error {
	if err := copyOwner(w.root, name, owner); err != nil {
		return fmt.Errorf("keep the owner of the files: %w", err)
	}
	return w.root.Chmod(name, mode)
}
