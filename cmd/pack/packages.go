package main

import (
	"cmp"
	"embed"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"tocsin/cmd/internal/install"
)

//go:embed scripts
var scripts embed.FS

// writePackages writes a Debian and an RPM package for each binary to dir.
func writePackages(b *build, dir string) error {
	for _, bin := range b.binaries {
		if err := writePackagesOf(b, bin, dir); err != nil {
			return err
		}
	}
	return nil
}

func writePackagesOf(b *build, bin *binary, dir string) error {
	if bin.os != "linux" {
		return fmt.Errorf("a package needs a binary for linux, not for %s", bin.os)
	}
	tmp, err := os.MkdirTemp("", "tocsin-pack-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	d := newNfpmConfig(b, bin.arch)
	if err := d.addFiles(tmp, packageFiles(b, bin)); err != nil {
		return err
	}
	if err := d.addScripts(tmp); err != nil {
		return err
	}
	yml, err := yaml.Marshal(d)
	if err != nil {
		return err
	}
	config := filepath.Join(tmp, "nfpm.yaml")
	if err := os.WriteFile(config, yml, 0o600); err != nil {
		return err
	}
	for _, kind := range []string{"deb", "rpm"} {
		if err := runNfpm("package", "--config", config, "--packager", kind, "--target", dir); err != nil {
			return err
		}
	}
	return nil
}

// packageFiles returns the files of an installation, and the licenses.
func packageFiles(b *build, bin *binary) []install.File {
	files := append(install.Files(install.PackageLayout(), bin.text, b.docs), install.File{Path: licenseDir, Mode: fs.ModeDir | 0o755})
	for _, e := range bin.licenseFiles(licenseDir) {
		files = append(files, install.File{Path: e.path, Mode: fs.FileMode(e.mode), Text: e.text})
	}
	return files
}

// runNfpm runs nfpm through go tool, using nfpm.mod.
func runNfpm(args ...string) error {
	root, err := goOutput(nil, "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		return err
	}
	cmd := exec.Command("go", append([]string{"tool", "-modfile=" + filepath.Join(root, "cmd/pack/nfpm.mod"), "nfpm"}, args...)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("nfpm %s: %w", args[0], err)
	}
	return nil
}

// nfpmConfig is the format of nfpm.yaml.
type nfpmConfig struct {
	Name        string            `yaml:"name"`
	Arch        string            `yaml:"arch"`
	Platform    string            `yaml:"platform"`
	Version     string            `yaml:"version"`
	Section     string            `yaml:"section"`
	Priority    string            `yaml:"priority"`
	Maintainer  string            `yaml:"maintainer"`
	Description string            `yaml:"description"`
	License     string            `yaml:"license"`
	Depends     []string          `yaml:"depends,omitempty"`
	Contents    []content         `yaml:"contents"`
	Scripts     map[string]string `yaml:"scripts"`
	MTime       time.Time         `yaml:"mtime"`
	RPM         map[string]string `yaml:"rpm"`
}

type content struct {
	Src  string   `yaml:"src,omitempty"`
	Dst  string   `yaml:"dst"`
	Type string   `yaml:"type,omitempty"`
	Info fileInfo `yaml:"file_info"`
}

type fileInfo struct {
	Mode  uint32 `yaml:"mode"`
	Owner string `yaml:"owner"`
	Group string `yaml:"group"`
}

func newNfpmConfig(b *build, arch string) *nfpmConfig {
	return &nfpmConfig{
		Name:       "tocsin",
		Arch:       arch,
		Platform:   "linux",
		Version:    b.version,
		Section:    "net",
		Priority:   "optional",
		Maintainer: "The Tocsin authors <tocsin@localhost>",
		Description: "highly available replacement for Prometheus Alertmanager\n" +
			"Tocsin receives alerts from Prometheus and sends notifications. Its nodes replicate\n" +
			"the configuration, silences and notification history through Raft.",
		License: spdxLicense,
		Scripts: map[string]string{},
		MTime:   b.date,
		// The default is the name of this machine, which would make the package irreproducible.
		RPM: map[string]string{"buildhost": "localhost"},
	}
}

// addFiles writes files to dir and adds them to the package.
func (d *nfpmConfig) addFiles(dir string, files []install.File) error {
	for i, f := range files {
		c := content{Dst: f.Path, Info: fileInfo{f.UnixMode(), cmp.Or(f.Owner, "root"), cmp.Or(f.Group, "root")}}
		switch {
		case f.IsDir():
			c.Type = "dir"
		case f.Preserve:
			c.Type = "config|noreplace"
		}
		if !f.IsDir() {
			c.Src = filepath.Join(dir, fmt.Sprint("file", i))
			if err := os.WriteFile(c.Src, f.Text, 0o600); err != nil {
				return err
			}
		}
		d.Contents = append(d.Contents, c)
	}
	return nil
}

// addScripts writes the maintainer scripts to dir and adds them to the package. It replaces
// @SYSUSERS@ with the account's sysusers.d declaration, so that the preinstall script creates the
// same account as `tocsin install`.
func (d *nfpmConfig) addScripts(dir string) error {
	entries, err := scripts.ReadDir("scripts")
	if err != nil {
		return err
	}
	for _, e := range entries {
		text, err := scripts.ReadFile("scripts/" + e.Name())
		if err != nil {
			return err
		}
		text = []byte(strings.ReplaceAll(string(text), "@SYSUSERS@", strings.TrimSpace(install.Sysusers())))
		path := filepath.Join(dir, e.Name())
		if err := os.WriteFile(path, text, 0o700); err != nil {
			return err
		}
		d.Scripts[strings.TrimSuffix(e.Name(), ".sh")] = path
	}
	return nil
}
