package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path"
	"path/filepath"

	"tocsin/cmd/internal/install"
)

// writeRelease creates the directory dir with an archive and an SBOM for each binary, packages for
// each Linux binary, and the checksums of all these files.
func writeRelease(b *build, dir string) error {
	// An existing directory could add files of another build to the checksums.
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	for _, bin := range b.binaries {
		if err := writePlatform(b, bin, dir); err != nil {
			_ = os.RemoveAll(dir)
			return fmt.Errorf("%s-%s: %w", bin.os, bin.arch, err)
		}
	}
	return writeChecksums(dir)
}

func writePlatform(b *build, bin *binary, dir string) error {
	name := fmt.Sprintf("tocsin-%s.%s-%s", b.version, bin.os, bin.arch)
	compress, suffix := tarGz, ".tar.gz"
	if bin.os == "windows" {
		compress, suffix = zipFiles, ".zip"
	}
	archive, err := compress(archiveFiles(b, bin, name), b.date)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, name+suffix), archive, 0o644); err != nil {
		return err
	}
	bom, err := sbom(b, bin)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, name+".cdx.json"), bom, 0o644); err != nil {
		return err
	}
	if bin.os != "linux" {
		return nil
	}
	return writePackagesOf(b, bin, dir)
}

// archiveFiles returns the content of an archive. Everything is in the directory top, because the
// Ansible role for Alertmanager strips one path component and then looks for the binaries.
func archiveFiles(b *build, bin *binary, top string) []entry {
	entries := append(bin.executables(top), bin.licenseFiles(top)...)
	if bin.os == "windows" {
		return entries
	}
	dirs := map[install.DocKind]string{
		install.ManPage:        "man/man1",
		install.BashCompletion: "completions/bash",
		install.ZshCompletion:  "completions/zsh",
		install.FishCompletion: "completions/fish",
	}
	for _, d := range b.docs {
		entries = append(entries, entry{path: path.Join(top, dirs[d.Kind], d.Name), mode: 0o644, text: d.Text})
	}
	return entries
}

// writeChecksums lists the files of dir in sha256sums.txt, in the format of sha256sum.
func writeChecksums(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var sums []byte
	for _, f := range files {
		text, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(text), f.Name())
	}
	return os.WriteFile(filepath.Join(dir, "sha256sums.txt"), sums, 0o644)
}
