package migrate

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"tocsin/cmd/internal/configdir"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// checkExposure reports the files in Alertmanager's directory that every user can read, and that have or would get
// the cluster's secrets. Debian installs the main file with mode 0644.
func (r *findings) checkExposure(active *model.ConfigVersion, main string) {
	for path, f := range exportedFiles(active, main) {
		if config.HasSecrets(f.Name, f.Text) && isWorldReadable(path) {
			r.add(Blocker, "exposure", "let only Alertmanager's group read it, as --export does",
				"every user of this machine can read %s, which has or would get the cluster's secrets", path)
		}
	}
}

// exportedFiles returns the files of a version that may hold secrets, by their paths after an export.
func exportedFiles(v *model.ConfigVersion, main string) map[string]model.ConfigFile {
	dir := filepath.Dir(main)
	files := map[string]model.ConfigFile{main: {Name: config.MainFile, Text: v.YAML}}
	if len(v.Tocsin) > 0 {
		files[filepath.Join(dir, config.ExtensionsFile)] = model.ConfigFile{Name: config.ExtensionsFile, Text: v.Tocsin}
	}
	for _, team := range v.Teams {
		name := config.TeamFile(team.Name)
		files[filepath.Join(dir, name)] = model.ConfigFile{Name: name, Text: team.Text}
	}
	return files
}

// isWorldReadable reports whether the modes of a file and its directories let any user read it.
func isWorldReadable(path string) bool {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return false
	}
	for needed := fs.FileMode(0o004); ; path, needed = filepath.Dir(path), 0o001 {
		if info, err := os.Stat(path); err != nil || info.Mode()&needed == 0 {
			return false
		}
		if path == filepath.Dir(path) {
			return true
		}
	}
}

// Export writes the cluster's configuration to Alertmanager's directory. First it restricts the files that
// would hold secrets to their owner and Alertmanager's group. New files get the access of the main file.
func (b *Back) Export() (configdir.Result, error) {
	am, err := b.settings()
	if err != nil {
		return configdir.Result{}, err
	}
	main := am.ConfigFile
	root, err := os.OpenRoot(filepath.Dir(main))
	if err != nil {
		return configdir.Result{}, err
	}
	defer root.Close()
	gid, err := strconv.Atoi(b.User.Gid)
	if err != nil {
		return configdir.Result{}, err
	}
	if f, err := root.OpenFile(filepath.Base(main), os.O_CREATE|os.O_EXCL, 0o600); err == nil { // Alertmanager has none yet
		_ = f.Close() // nothing was written
	}
	for path := range exportedFiles(b.Version, main) {
		name, _ := filepath.Rel(filepath.Dir(main), path) // it is below that directory
		if err := restrictToGroup(root, name, gid); err != nil && !os.IsNotExist(err) {
			return configdir.Result{}, fmt.Errorf("restrict access to %s: %w\nHint: if it is a link, name its target with --config", path, err)
		}
	}
	return configdir.Write(filepath.Dir(main), filepath.Base(main), b.Version, false)
}

// restrictToGroup lets only its owner and a group read a file. A link could give that group another file.
func restrictToGroup(root *os.Root, name string, gid int) error {
	info, err := root.Lstat(name)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}
	if err := root.Chown(name, -1, gid); err != nil {
		return err
	}
	return root.Chmod(name, 0o640)
}
