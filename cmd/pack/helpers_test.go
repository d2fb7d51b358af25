package main

import (
	"archive/tar"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/install"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeBuild returns a build with a few bytes in place of the binary of each OS-ARCH in platforms.
func fakeBuild(platforms ...string) *build {
	b := &build{version: "1.2.3", date: time.Unix(1700000000, 0).UTC(), docs: []install.Doc{
		{Kind: install.ManPage, Name: "tocsin.1", Text: []byte("manual")},
		{Kind: install.ZshCompletion, Name: "_tocsin", Text: []byte("completion")},
	}}
	for _, platform := range platforms {
		goos, arch, _ := strings.Cut(platform, "-")
		b.binaries = append(b.binaries, &binary{os: goos, arch: arch, text: []byte(platform), sources: sources{
			license: []byte("our terms"),
			modules: []module{
				{path: "example.com/a", version: "v2.0.0+incompatible", texts: map[string][]byte{"LICENSE": []byte("their terms")}},
				{path: stdlib, version: "go1.26.8"},
			},
		}})
	}
	return b
}

type tarFile struct {
	tar.Header
	text string
}

func readTar(t *testing.T, r io.Reader) map[string]tarFile {
	t.Helper()
	files := map[string]tarFile{}
	for archive := tar.NewReader(r); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		noError(t, err)
		text, err := io.ReadAll(archive)
		noError(t, err)
		files[strings.TrimSuffix(h.Name, "/")] = tarFile{*h, string(text)}
	}
}

// checkContent checks that the files of a fake build contain the binary and both license files.
func checkContent(t *testing.T, files map[string]tarFile, platform, binDir, licenses string) {
	t.Helper()
	if f := files[binDir+"/tocsin"]; f.text != platform || f.Mode != 0o755 {
		t.Errorf("%s/tocsin is %q with mode %o, want %q with mode 755", binDir, f.text, f.Mode, platform)
	}
	for _, alias := range []string{"alertmanager", "amtool"} {
		if got, want := files[binDir+"/"+alias].Linkname == "tocsin", strings.HasPrefix(platform, "linux"); got != want {
			t.Errorf("%s: %s links to tocsin = %v, want %v", platform, alias, got, want)
		}
	}
	if files[licenses+"/LICENSE"].text != "our terms" || !strings.Contains(files[licenses+"/NOTICE"].text, "their terms") {
		t.Errorf("%s: %s lacks the licenses", platform, licenses)
	}
}
