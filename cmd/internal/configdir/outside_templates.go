package configdir

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"tocsin/dispatcher/config"
)

var templateDefinition = regexp.MustCompile(`\{\{-?\s*define\s`)

// mayUpdate reports whether an export may write or remove a template outside its directory. The name
// comes from a node, and root may run the export. So the file's directory must already hold a
// template with the same extension, and the file must not be a link.
func mayUpdate(file string) bool {
	dir, ext := filepath.Dir(file), filepath.Ext(file)
	if !filepath.IsAbs(file) || ext == "" {
		return false
	}
	if info, err := os.Lstat(file); err == nil && !info.Mode().IsRegular() {
		return false
	}
	neighbors, _ := os.ReadDir(dir) // a missing directory holds no template
	return slices.ContainsFunc(neighbors, func(n os.DirEntry) bool {
		if !n.Type().IsRegular() || filepath.Ext(n.Name()) != ext {
			return false
		}
		text, err := config.ReadFile(filepath.Join(dir, n.Name()))
		return err == nil && templateDefinition.Match(text)
	})
}
