package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// OutsideDir is the directory beside the main file in which an export stores the templates that have
// an absolute path, such as outside/etc/prometheus/a.tmpl. The copies stand in for the files that the
// pattern matches, which may be missing or outdated on this machine, until one of those is modified.
const OutsideDir = "outside"

// templateFile is a template on this machine.
type templateFile struct {
	// name is the template's name in a version.
	name, path string
}

// findTemplates returns the files that match pattern, and the exported copies that match it. dir is
// the directory of the main file.
func findTemplates(dir, pattern string) (originals, copies []templateFile, err error) {
	if !filepath.IsAbs(pattern) {
		originals, err = globTemplates(filepath.Join(dir, pattern), func(path string) string { return relativeName(dir, path) })
		return originals, nil, err
	}
	// The names don't depend on dir, so that an export gives the same version wherever it is.
	if originals, err = globTemplates(filepath.Clean(pattern), filepath.ToSlash); err != nil {
		return nil, nil, err
	}
	outside := filepath.Join(dir, OutsideDir)
	copies, err = globTemplates(filepath.Join(outside, pattern), func(path string) string {
		return filepath.ToSlash(strings.TrimPrefix(path, outside))
	})
	return originals, copies, err
}

func globTemplates(pattern string, nameOf func(path string) string) (files []templateFile, err error) {
	paths, err := filepath.Glob(pattern)
	if err != nil {
		return nil, fmt.Errorf("find templates %s: %w", pattern, err)
	}
	for _, path := range paths {
		files = append(files, templateFile{name: nameOf(path), path: path})
	}
	return files, nil
}

// lastModified returns the newest modification time of files, or the zero time if there are none.
func lastModified(files []templateFile) (last time.Time) {
	for _, f := range files {
		if info, err := os.Stat(f.path); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// TemplatePaths returns the paths of all files that match a template pattern in text, including
// exported copies. mainFile is the location of text.
func TemplatePaths(mainFile string, text []byte) (paths []string, err error) {
	for _, pattern := range cachedGlobs(text) {
		originals, copies, err := findTemplates(filepath.Dir(mainFile), pattern)
		if err != nil {
			return nil, err
		}
		for _, f := range slices.Concat(originals, copies) {
			paths = append(paths, f.path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths), nil
}
