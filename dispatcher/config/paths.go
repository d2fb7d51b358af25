package config

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"tocsin/fsm/model"
)

// Paths locates the files of a configuration on this machine.
type Paths struct {
	// Main is the path of the main file.
	Main string
	// Extensions is the path of tocsin.yml. If it is empty, tocsin.yml is optional and has its
	// default location; see ExtensionsPath.
	Extensions string
}

// ExtensionsPath returns the path of tocsin.yml. The default is the main file's directory, except
// under prometheus-operator. The operator unpacks the main file into config_out, and mounts the
// other keys of its Secret in the sibling directory config.
func (p Paths) ExtensionsPath() string {
	if p.Extensions != "" {
		return p.Extensions
	}
	dir := filepath.Dir(p.Main)
	if filepath.Base(dir) == "config_out" {
		dir = filepath.Join(filepath.Dir(dir), "config")
	}
	return filepath.Join(dir, ExtensionsFile)
}

// ReadExtensions returns the content of tocsin.yml, or nil if the file is optional and does not exist.
func (p Paths) ReadExtensions() ([]byte, error) {
	path := p.ExtensionsPath()
	if p.Extensions == "" && path == filepath.Clean(p.Main) {
		return nil, nil // the main file itself is named tocsin.yml
	}
	text, err := ReadFile(path)
	switch {
	case !errors.Is(err, fs.ErrNotExist) && err != nil:
		return nil, fmt.Errorf("read configuration: %w", err)
	case p.Extensions != "" && err != nil:
		return nil, fmt.Errorf("read configuration: %w; create the file, which may be empty, or correct --config.extensions-file", err)
	}
	return text, nil
}

// Options returns o with the directories against which relative paths in the files are resolved.
func (p Paths) Options(o Options) Options {
	o.BaseDir, o.ExtensionsDir = filepath.Dir(p.Main), filepath.Dir(p.ExtensionsPath())
	return o
}

// Check is like [CheckVersion], but the problems name the files at p.
func (p Paths) Check(v *model.ConfigVersion, o Options) Problems {
	return p.Locate(CheckVersion(MainFile, v, o))
}

// Warnings is like [Warnings], but the warnings name the files at p.
func (p Paths) Warnings(v *model.ConfigVersion) Problems { return p.Locate(Warnings(MainFile, v)) }

// Locate replaces the names MainFile and ExtensionsFile in ps with the paths of these files.
func (p Paths) Locate(ps Problems) Problems {
	for i := range ps {
		switch ps[i].File {
		case MainFile:
			ps[i].File = p.Main
		case ExtensionsFile:
			ps[i].File = p.ExtensionsPath()
		}
	}
	return ps
}
