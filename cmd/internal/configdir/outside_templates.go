package configdir

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

var templateDefinition = regexp.MustCompile(`\{\{-?\s*define\s`)

// maxSniffedBytes limits how much of a file is searched for templateDefinition.
const maxSniffedBytes = 1 << 20

// openTemplateDir opens the directory of a template that an export writes or removes outside its own
// directory. The name comes from a node, and root may run the export. So the directory must already
// hold a template with the same extension, and the file must not be a link. The checks use the opened
// directory, so that it cannot be swapped afterwards. The caller must close it.
func openTemplateDir(file string) (*os.Root, error) {
	root, err := os.OpenRoot(filepath.Dir(file))
	if err != nil {
		return nil, err
	}
	info, err := root.Lstat(filepath.Base(file))
	isSpecial := err == nil && !info.Mode().IsRegular()
	if !filepath.IsAbs(file) || isSpecial || !hasTemplate(root, filepath.Ext(file)) {
		_ = root.Close() // nothing was written
		return nil, fmt.Errorf("%s is not a regular file among templates", file)
	}
	return root, nil
}

// mayUpdate reports whether openTemplateDir accepts the file.
func mayUpdate(file string) bool {
	root, err := openTemplateDir(file)
	return err == nil && root.Close() == nil
}

// hasTemplate reports whether a file in root has the given extension, and defines a template.
func hasTemplate(root *os.Root, ext string) bool {
	entries, _ := fs.ReadDir(root.FS(), ".") // an unreadable directory holds no template
	return ext != "" && slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		if !e.Type().IsRegular() || filepath.Ext(e.Name()) != ext {
			return false
		}
		f, err := root.Open(e.Name())
		if err != nil {
			return false
		}
		defer f.Close()
		text, err := io.ReadAll(io.LimitReader(f, maxSniffedBytes))
		return err == nil && templateDefinition.Match(text)
	})
}
