package main

import (
	"bytes"
	"compress/gzip"
	"crypto/x509"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"tocsin/dispatcher/config"
)

func imageArchive(t *testing.T, b *build) []byte {
	t.Helper()
	out := filepath.Join(t.TempDir(), "image.tar")
	noError(t, writeImage(b, out))
	archive, err := os.ReadFile(out)
	noError(t, err)
	return archive
}

func TestImage(t *testing.T) {
	platforms := []string{"linux-amd64", "linux-arm64"}
	archive := imageArchive(t, fakeBuild(platforms...))
	if !bytes.Equal(archive, imageArchive(t, fakeBuild(platforms...))) {
		t.Error("two builds differ")
	}
	oci := readTar(t, bytes.NewReader(archive))
	blob := func(d v1.Descriptor) []byte { return []byte(oci["blobs/sha256/"+d.Digest.Hex].text) }
	var top, index v1.IndexManifest
	noError(t, json.Unmarshal([]byte(oci["index.json"].text), &top))
	if got := top.Manifests[0].Annotations["io.containerd.image.name"]; got != "localhost/tocsin:1.2.3" {
		t.Errorf("name = %q", got)
	}
	noError(t, json.Unmarshal(blob(top.Manifests[0]), &index))
	for i, platform := range platforms {
		var (
			manifest v1.Manifest
			config   v1.ConfigFile
		)
		d := index.Manifests[i]
		noError(t, json.Unmarshal(blob(d), &manifest))
		noError(t, json.Unmarshal(blob(manifest.Config), &config))
		if d.Platform.OS+"-"+d.Platform.Architecture != platform || config.OS+"-"+config.Architecture != platform {
			t.Errorf("image %d is for %v and %v, want %s", i, d.Platform, config.Platform(), platform)
		}
		command := []string{"/bin/tocsin", "--config.file=/etc/alertmanager/alertmanager.yml", "--storage.path=/alertmanager"}
		if c := config.Config; c.User != "65534" || !slices.Equal(c.Entrypoint, command[:1]) || !slices.Equal(c.Cmd, command[1:]) {
			t.Errorf("the image runs %q %q as user %q", c.Entrypoint, c.Cmd, c.User)
		}
		layer, err := gzip.NewReader(bytes.NewReader(blob(manifest.Layers[0])))
		noError(t, err)
		files := readTar(t, layer)
		checkContent(t, files, platform, "bin", "usr/share/licenses/tocsin")
		if f := files["alertmanager"]; f.Uid != 65534 || f.Gid != 0 || f.Mode != 0o775 {
			t.Errorf("/alertmanager belongs to %d:%d with mode %o, want 65534:0 with mode 775", f.Uid, f.Gid, f.Mode)
		}
		if !x509.NewCertPool().AppendCertsFromPEM([]byte(files["etc/ssl/certs/ca-certificates.crt"].text)) {
			t.Error("the image has no CA certificates")
		}
	}
}

func TestImageConfigurationIsValid(t *testing.T) {
	noError(t, config.Check(imageConfigFile, []byte(imageConfig)).Err())
}
