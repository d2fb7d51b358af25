package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	// licenseDir is the directory of the license files in packages and images. Minimal systems
	// drop /usr/share/doc.
	licenseDir = "/usr/share/licenses/tocsin"
	// spdxLicense identifies Tocsin's own license.
	spdxLicense = "Apache-2.0"
	// stdlib is the name of Go's standard library in notices and SBOMs.
	stdlib = "stdlib"
)

// These patterns match the names of license files, and of other files that must accompany them.
var (
	licenseName = regexp.MustCompile(`(?i)^(licen[cs]e|unlicense|copying)([-_.].*)?$`)
	noticeName  = regexp.MustCompile(`(?i)^(notice|patents|copyright)([-_.].*)?$`)
)

// sources describes the code that is linked into a binary.
type sources struct {
	// license is Tocsin's own license.
	license []byte
	// modules are the dependencies, including the standard library, sorted by path.
	modules []module
}

// module is a Go module, or the standard library.
type module struct {
	path, version string
	// texts maps the paths of licenses and notices, relative to the module, to their content.
	texts map[string][]byte
}

// listedPackage is a package as `go list` prints it.
type listedPackage struct {
	Dir    string
	Module *listedModule // nil in the standard library
}

type listedModule struct {
	Path, Version, Dir string
	Main               bool
}

// listSources finds the modules that the package pkg links on a platform. It compiles nothing.
func listSources(pkg, goos, goarch string) (sources, error) {
	env := []string{"GOOS=" + goos, "GOARCH=" + goarch, "CGO_ENABLED=0"}
	out, err := goOutput(env, "env", "GOVERSION", "GOROOT")
	if err != nil {
		return sources{}, err
	}
	version, root, _ := strings.Cut(out, "\n")
	if out, err = goOutput(env, "list", "-deps", "-json=Dir,Module", pkg); err != nil {
		return sources{}, err
	}
	var packages []listedPackage
	for dec := json.NewDecoder(strings.NewReader(out)); dec.More(); {
		var p listedPackage
		if err := dec.Decode(&p); err != nil {
			return sources{}, fmt.Errorf("go list: %w", err)
		}
		if p.Module == nil {
			p.Module = &listedModule{Path: stdlib, Version: version, Dir: root}
		}
		packages = append(packages, p)
	}
	return readSources(packages)
}

// goOutput runs the go command with additional environment variables, and returns its output.
func goOutput(env []string, args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

// readSources reads the licenses of packages.
func readSources(packages []listedPackage) (sources, error) {
	dirs := map[listedModule][]string{}
	for _, p := range packages {
		dirs[*p.Module] = append(dirs[*p.Module], p.Dir)
	}
	var s sources
	for listed, packageDirs := range dirs {
		m, err := readModule(listed, packageDirs)
		switch {
		case err != nil:
			return sources{}, err
		case listed.Main:
			s.license = m.texts["LICENSE"]
		default:
			s.modules = append(s.modules, m)
		}
	}
	slices.SortFunc(s.modules, func(a, b module) int { return strings.Compare(a.path, b.path) })
	return s, nil
}

// readModule reads the licenses and notices in packageDirs and in their parents within the module,
// because code that a module has copied from elsewhere keeps its license in a subdirectory. It
// fails if the module's root has no license.
func readModule(listed listedModule, packageDirs []string) (module, error) {
	dirs := map[string]bool{".": true}
	for _, dir := range packageDirs {
		rel, err := filepath.Rel(listed.Dir, dir)
		if err != nil {
			return module{}, err
		}
		for ; !dirs[rel]; rel = filepath.Dir(rel) {
			dirs[rel] = true
		}
	}
	m := module{path: listed.Path, version: listed.Version, texts: map[string][]byte{}}
	licensed := false
	for dir := range dirs {
		entries, err := os.ReadDir(filepath.Join(listed.Dir, dir))
		if err != nil {
			return module{}, err
		}
		for _, e := range entries {
			isLicense := licenseName.MatchString(e.Name())
			if e.IsDir() || filepath.Ext(e.Name()) == ".go" || !isLicense && !noticeName.MatchString(e.Name()) {
				continue
			}
			name := filepath.Join(dir, e.Name())
			if m.texts[filepath.ToSlash(name)], err = os.ReadFile(filepath.Join(listed.Dir, name)); err != nil {
				return module{}, err
			}
			licensed = licensed || isLicense && dir == "."
		}
	}
	if !licensed {
		return module{}, fmt.Errorf("module %s has no license file in %s, so it cannot be distributed\n"+
			"Hint: use a version that has one, or remove the dependency", listed.Path, listed.Dir)
	}
	return m, nil
}

// licenseFiles returns Tocsin's license and the notices of its dependencies, as files in dir.
func (s sources) licenseFiles(dir string) []entry {
	var notices bytes.Buffer
	notices.WriteString("Tocsin contains the following Go modules, each under the terms shown with it.\n" +
		"The source code of a module is available with `go mod download MODULE@VERSION`.\n" +
		"The name " + stdlib + " stands for Go's standard library and runtime.\n")
	for _, m := range s.modules {
		fmt.Fprintf(&notices, "\n%s\n%s %s\n", strings.Repeat("=", 80), m.path, m.version)
		for _, name := range slices.Sorted(maps.Keys(m.texts)) {
			fmt.Fprintf(&notices, "\n--- %s ---\n\n%s\n", name, bytes.TrimRight(m.texts[name], "\r\n"))
		}
	}
	return []entry{
		{path: path.Join(dir, "LICENSE"), mode: 0o644, text: s.license},
		{path: path.Join(dir, "NOTICE"), mode: 0o644, text: notices.Bytes()},
	}
}
