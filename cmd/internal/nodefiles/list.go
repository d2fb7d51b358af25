package nodefiles

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	commoncfg "github.com/prometheus/common/config"
	"go.yaml.in/yaml/v2"

	"tocsin/dispatcher/config"
)

// List returns the absolute paths of a node's files, with each directory before its
// contents. running may be nil, and others holds the files that do not follow from the configuration.
func List(files config.Paths, running *config.Config, others ...string) []string {
	text, _ := config.ReadFile(files.Main) // the cluster has a copy, so the node works without it
	templates, _ := config.TemplatePaths(files.Main, text)
	l := list{}
	for _, path := range slices.Concat(templates, others, []string{files.Main, files.ExtensionsPath(), ListPath(files.Main)}) {
		l.add(path)
	}
	if running != nil {
		for _, f := range running.Files {
			if _, err := f.MAC(nil); err == nil { // root must not archive what the node, or the team, may not read
				l.add(f.Path)
			}
		}
		for _, team := range running.Extensions.Teams { // no link inside is followed, because the team may create those
			_ = filepath.WalkDir(l.add(team.SecretsDir), func(path string, _ fs.DirEntry, _ error) error {
				l[path] = true
				return nil
			})
		}
	}
	delete(l, "")
	return slices.Sorted(maps.Keys(l))
}

// systemFile matches the files that each machine makes for itself, and that an archive must not overwrite.
var systemFile = regexp.MustCompile(`^/(dev/null$|run/credentials/|etc/ssl/certs/ca-certificates\.crt$|etc/pki/ca-trust/extracted/)`)

// list is a set of absolute paths.
type list map[string]bool

// add adds a file if it exists, with the links that lead to it. It also adds the private directories above it,
// which would otherwise be unpacked for all to enter. It returns the path without links.
func (l list) add(path string) string {
	abs, _ := filepath.Abs(path)
	if _, err := os.Stat(path); systemFile.MatchString(abs) || err != nil && !errors.Is(err, fs.ErrPermission) { // also a loop of links
		return ""
	}
	names, at := strings.Split(abs, "/"), "/"
	for i, name := range names {
		at = filepath.Join(at, name)
		if target, err := os.Readlink(at); err == nil {
			l[at] = true
			return l.add(filepath.Join(commoncfg.JoinDir(filepath.Dir(at), target), filepath.Join(names[i+1:]...)))
		}
		if info, err := os.Stat(at); at == abs || err == nil && info.Mode()&0o005 != 0o005 {
			l[at] = true
		}
	}
	return abs
}

// NamedIn returns the files that a --web.config.file or a --cluster.tls-config names.
func NamedIn(file string) (paths []string) {
	var sections map[string]map[string]any
	text, _ := os.ReadFile(file) // the node reports an unusable file where it needs it
	_ = yaml.Unmarshal(text, &sections)
	for _, section := range []string{"tls_server_config", "tls_client_config"} {
		for _, key := range []string{"cert_file", "key_file", "ca_file", "client_ca_file"} {
			if path, _ := sections[section][key].(string); path != "" {
				paths = append(paths, commoncfg.JoinDir(filepath.Dir(file), path))
			}
		}
	}
	return paths
}

// UnitFiles returns the systemd unit of a program in dir, and its drop-ins. The package and the Ansible role both
// name the unit after the program. For the package, envFile takes the place of the unit.
func UnitFiles(dir, program, envFile string) []string {
	unit := filepath.Join(dir, program+".service")
	paths, _ := filepath.Glob(unit + ".d/*.conf")
	if program == "tocsin" {
		unit = envFile // the installation brings its own unit
	}
	return append(paths, unit)
}

var (
	unitPath  = regexp.MustCompile(`\.service(\.d/[^/]*\.conf)?$`)
	unitInput = regexp.MustCompile(`(?m)^(?:EnvironmentFile=-?|LoadCredential=[^:\n]*:)(/.*\S)`)
)

// IsUnit reports whether a path is that of a systemd unit or a drop-in.
func IsUnit(path string) bool {
	return unitPath.MatchString(path) && strings.Contains(path, "/systemd/system/")
}

// UnitInputs returns the files that systemd reads for a unit or a drop-in with the given text.
func UnitInputs(text []byte) (paths []string) {
	for _, m := range unitInput.FindAllSubmatch(text, -1) {
		paths = append(paths, string(m[1]))
	}
	return paths
}

// WithUnitInputs adds the files that systemd reads for the units in a result of List. The node may miss some,
// because a drop-in may be root's alone.
func WithUnitInputs(paths []string) []string {
	l := list{}
	for _, path := range paths {
		l[path] = true
		if IsUnit(path) {
			text, _ := os.ReadFile(path) // the command may run on another machine
			for _, input := range UnitInputs(text) {
				l.add(input)
			}
		}
	}
	return slices.Sorted(maps.Keys(l))
}
