//go:build system

package main

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

func TestRelease(t *testing.T) {
	release := func() func(name string) []byte {
		dir := filepath.Join(t.TempDir(), "release")
		noError(t, writeRelease(fakeBuild("linux-arm64", "darwin-arm64", "windows-amd64"), dir))
		return func(name string) []byte {
			text, err := os.ReadFile(filepath.Join(dir, name))
			noError(t, err)
			return text
		}
	}
	read := release()
	var sums strings.Builder
	for _, name := range []string{
		"tocsin-1.2.3-1.aarch64.rpm",
		"tocsin-1.2.3.darwin-arm64.cdx.json", "tocsin-1.2.3.darwin-arm64.tar.gz",
		"tocsin-1.2.3.linux-arm64.cdx.json", "tocsin-1.2.3.linux-arm64.tar.gz",
		"tocsin-1.2.3.windows-amd64.cdx.json", "tocsin-1.2.3.windows-amd64.zip",
		"tocsin_1.2.3_arm64.deb",
	} {
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(read(name)), name)
	}
	if got := string(read("sha256sums.txt")); got != sums.String() {
		t.Errorf("sha256sums.txt:\n%s\nwant:\n%s", got, &sums)
	}
	if again := string(release()("sha256sums.txt")); again != sums.String() {
		t.Errorf("a second build has the checksums:\n%s\nwant:\n%s", again, &sums)
	}

	for _, platform := range []string{"linux-arm64", "darwin-arm64"} {
		top := "tocsin-1.2.3." + platform
		r, err := gzip.NewReader(bytes.NewReader(read(top + ".tar.gz")))
		noError(t, err)
		files := readTar(t, r)
		checkContent(t, files, platform, top, top)
		if files[top+"/man/man1/tocsin.1"].text != "manual" || files[top+"/completions/zsh/_tocsin"].text != "completion" {
			t.Errorf("%s lacks the man page or the completion script", top)
		}
	}

	text := read("tocsin-1.2.3.windows-amd64.zip")
	zipped, err := zip.NewReader(bytes.NewReader(text), int64(len(text)))
	noError(t, err)
	for name, want := range map[string]string{"tocsin.exe": "windows-amd64", "LICENSE": "our terms", "NOTICE": "their terms"} {
		if got, err := fs.ReadFile(zipped, "tocsin-1.2.3.windows-amd64/"+name); !strings.Contains(string(got), want) {
			t.Errorf("%s = %q (%v), want %q", name, got, err, want)
		}
	}

	var bom cdx.BOM
	noError(t, json.Unmarshal(read("tocsin-1.2.3.linux-arm64.cdx.json"), &bom))
	var urls []string
	for _, c := range *bom.Components {
		urls = append(urls, c.PackageURL)
	}
	if got, want := strings.Join(urls, " "), "pkg:golang/example.com/a@v2.0.0%2Bincompatible pkg:golang/stdlib@1.26.8"; got != want {
		t.Errorf("the SBOM lists %s, want %s", got, want)
	}
}
