package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	amconfig "github.com/prometheus/alertmanager/config"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/text/textfile"
)

// This file confines the *_file settings of a team to its secrets_dir. The paths are checked once, for
// the sake of a clear error. What protects the other files is Team.readFile, because links can change.

// fileRef is a file that a configuration names.
type fileRef struct {
	path string
	// team is set if a team's file names the path.
	team *Team
}

func (f fileRef) read() ([]byte, error) {
	if f.team != nil {
		return f.team.readFile(f.path)
	}
	return readNamedFile(f.path)
}

var (
	errOutsideSecretsDir = errors.New("the path is outside the team's secrets_dir")
	errUnlistableDir     = errors.New("cannot list the team's secrets_dir")
)

// readFile is like readNamedFile, but reads only below the team's directory. It follows relative links that
// stay there, such as those of a Kubernetes Secret.
func (t *Team) readFile(path string) ([]byte, error) {
	if t.standIns[path] {
		return readNamedFile(path)
	}
	name, ok := below(t.SecretsDir, path)
	if !ok {
		return nil, &fs.PathError{Op: "open", Path: path, Err: errOutsideSecretsDir}
	}
	raw, err := readBelow(t.SecretsDir, name)
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok { // it has only a part of the path
		if pathErr.Path == t.SecretsDir && errors.Is(err, fs.ErrPermission) {
			return nil, fmt.Errorf("%w %s: %w", errUnlistableDir, t.SecretsDir, pathErr.Err)
		}
		return nil, &fs.PathError{Op: "open", Path: path, Err: pathErr.Err}
	}
	return raw, err
}

func readBelow(dir, name string) ([]byte, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may be a pipe
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if isSpecial(info) {
		return nil, &fs.PathError{Op: "read", Path: name, Err: errSpecialFile}
	}
	return textfile.ReadAll(f)
}

// below returns path relative to dir, and reports whether it is dir or inside it. It follows no links.
func below(dir, path string) (name string, ok bool) {
	name, err := filepath.Rel(dir, path)
	return name, dir != "" && err == nil && filepath.IsLocal(name)
}

// checkTeamPaths reports the paths in c that the team may not use. If t is nil, it reports only those
// that no team may use. The result is the same on every machine.
func (w *walker) checkTeamPaths(t *Team, c *amconfig.Config) {
	for path := range namedFiles(c) {
		at := cmp.Or(findPath(w.doc.root, "", path), w.doc.root)
		switch {
		case t != nil && t.SecretsDir == "":
			w.report(at, "the team cannot refer to files on the nodes; ask an admin to set teams.%s.secrets_dir in %s", t.Name, ExtensionsFile)
		case filepath.IsLocal(path), t == nil && filepath.IsAbs(path):
		case t == nil || !t.hasAbsolutePath(path):
			w.report(at, "a team can read only below its secrets_dir; write a path relative to that directory, without ..")
		}
	}
}

// hasAbsolutePath reports whether path is below the team's directory wherever tocsin.yml is.
func (t *Team) hasAbsolutePath(path string) bool {
	_, ok := below(t.writtenDir, path)
	return ok && filepath.IsAbs(path)
}

// findPath returns the first node below n that names path as a file, or nil. key is the key of n. It may
// differ from the key in the parsed configuration, because the parser moves some settings.
func findPath(n *yaml.Node, key, path string) *yaml.Node {
	if namesFile(key) && n.Value == path {
		return n
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			key = child.Value
		} else if found := findPath(child, key, path); found != nil {
			return found
		}
	}
	return nil
}

// resolveTeamPaths makes the paths in a team's file absolute, and adds them to the configuration's files.
func (l *loader) resolveTeamPaths(t *Team, c *amconfig.Config) {
	t.standIns = make(map[string]bool)
	replaceFiles(c, func(key, path string) string {
		if !filepath.IsAbs(path) {
			path = filepath.Join(t.SecretsDir, path)
		}
		if l.options.ReplaceFile == nil {
			return path
		}
		replaced := l.options.ReplaceFile(key, path)
		if replaced != path {
			t.standIns[replaced] = true
		}
		return replaced
	})
	l.config.Files = append(l.config.Files, localFiles(c, l.options.BaseDir, t)...)
}

// checkSecretsDirs reports each secrets_dir that would give its team the secrets of others.
func (c *checker) checkSecretsDirs(loaded *Config, o Options) {
	teams := loaded.Extensions.Teams
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(teams)), func(name string) bool { return teams[name].SecretsDir == "" })
	if len(names) == 0 {
		return
	}
	type foreignPath struct {
		path, what, team string
		// isWhollyPrivate is set for a directory whose subdirectories are private too.
		isWhollyPrivate bool
	}
	foreign := []foreignPath{
		{path: filepath.Join(o.BaseDir, MainFile), what: MainFile},
		{path: filepath.Join(o.extensionsDir(), ExtensionsFile), what: ExtensionsFile},
		{path: filepath.Join(o.BaseDir, TeamsDir), what: "the files of all teams"},
	}
	if o.DataDir != "" {
		// Its subdirectories hold backups and the Raft log. A version that has run can still be restored.
		foreign = append(foreign, foreignPath{path: o.DataDir, what: "the node's data directory", isWhollyPrivate: o.Purpose != ForRestore})
	}
	keys := namedFiles([]any{c.upstream, loaded.Extensions.clients(), loaded.Extensions.Access, &loaded.Extensions.Slack})
	for _, path := range slices.Sorted(maps.Keys(keys)) {
		if keys[path] != "ca_file" { // it is public
			foreign = append(foreign, foreignPath{path: path, what: "the " + keys[path] + " " + path})
		}
	}
	for _, name := range names {
		foreign = append(foreign, foreignPath{path: teams[name].SecretsDir, what: "the secrets of the team " + name, team: name})
	}
	for i := range foreign {
		foreign[i].path, _ = filepath.Abs(foreign[i].path) // without a working directory, it is empty and below nothing
	}
	resolved := make(map[string]string)
	if o.NeedFiles { // otherwise the result must not depend on this machine's files
		for _, f := range foreign {
			resolved[f.path] = resolveLinks(f.path)
		}
	}
	contains := func(dir, path string) bool {
		_, asWritten := below(dir, path)
		_, throughLinks := below(resolved[dir], resolved[path])
		return asWritten || throughLinks
	}
	for _, name := range names {
		dir := filepath.Clean(teams[name].SecretsDir)
		i := slices.IndexFunc(foreign, func(f foreignPath) bool {
			return f.team != name && (contains(dir, f.path) || f.isWhollyPrivate && contains(f.path, dir))
		})
		if i >= 0 {
			at := lookup(lookup(lookup(c.extWalker.doc.root, "teams"), name), "secrets_dir")
			c.extWalker.report(at, "secrets_dir: the team %s could read %s; give it a directory of its own", name, foreign[i].what)
		}
	}
}

// resolveLinks follows the links in as much of path as exists.
func resolveLinks(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolveLinks(parent), filepath.Base(path))
	}
	return path
}
