package main

import (
	"cmp"
	"debug/buildinfo"
	"embed"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"gopkg.in/yaml.v3"

	"tocsin/cmd/internal/cli"
	"tocsin/cmd/internal/install"
)

//go:embed scripts
var scripts embed.FS

func main() {
	binary := flag.String("binary", "bin/tocsin", "Path of the tocsin binary.")
	version := flag.String("version", "", "Version of the packages.")
	outDir := flag.String("out", "bin", "Output directory.")
	flag.Parse()
	if err := pack(*binary, *version, *outDir); err != nil {
		fmt.Fprintln(os.Stderr, "pack:", err)
		os.Exit(1)
	}
}

func pack(binary, version, outDir string) error {
	arch, err := binaryArch(binary)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	docs, err := cli.Docs()
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp("", "tocsin-pack-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	d := newNfpmConfig(version, arch)
	if err := d.addFiles(tmp, install.Files(install.PackageLayout(), text, docs)); err != nil {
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
		if err := runNfpm("package", "--config", config, "--packager", kind, "--target", outDir); err != nil {
			return err
		}
	}
	return nil
}

// binaryArch returns the GOARCH that binary was built for.
func binaryArch(binary string) (string, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return "", err
	}
	for _, s := range info.Settings {
		if s.Key == "GOARCH" {
			return s.Value, nil
		}
	}
	return "", errors.New(binary + " has no GOARCH in its build information")
}

// runNfpm runs nfpm through go tool, using nfpm.mod.
func runNfpm(args ...string) error {
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return fmt.Errorf("find the module: %w", err)
	}
	file := filepath.Join(strings.TrimSpace(string(module)), "cmd/pack/nfpm.mod")
	cmd := exec.Command("go", append([]string{"tool", "-modfile=" + file, "nfpm"}, args...)...)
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

func newNfpmConfig(version, arch string) *nfpmConfig {
	return &nfpmConfig{
		Name:       "tocsin",
		Arch:       arch,
		Platform:   "linux",
		Version:    version,
		Section:    "net",
		Priority:   "optional",
		Maintainer: "The Tocsin authors <tocsin@localhost>",
		Description: "highly available replacement for Prometheus Alertmanager\n" +
			"Tocsin receives alerts from Prometheus and sends notifications. Its nodes replicate\n" +
			"the configuration, silences and notification history through Raft.",
		License: "Apache-2.0",
		Scripts: map[string]string{},
	}
}

// addFiles writes files to dir and adds them to the package.
func (d *nfpmConfig) addFiles(dir string, files []install.File) error {
	for i, f := range files {
		c := content{Dst: f.Path, Info: fileInfo{uint32(f.Mode.Perm()), cmp.Or(f.Owner, "root"), cmp.Or(f.Group, "root")}}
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
