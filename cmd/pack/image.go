package main

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// The paths and the user are those of Alertmanager's image, so that its manifests keep working.
const (
	imageConfigFile = "/etc/alertmanager/alertmanager.yml"
	imageDataDir    = "/alertmanager"
	imageUser       = 65534
)

const imageConfig = `# Mount a directory with your own alertmanager.yml on /etc/alertmanager.
# No one is notified until you configure a receiver.
route:
  receiver: nobody
  group_by: [alertname]
receivers:
  - name: nobody
`

const rootsNotice = `The CA certificates in /etc/ssl/certs come from the trust store of Mozilla's NSS, by way of
the Go module golang.org/x/crypto/x509roots/fallback. NSS is distributed under the Mozilla Public
License 2.0, which you can read at https://mozilla.org/MPL/2.0/.
`

// writeImage writes an OCI archive with one image for each binary to the file out.
func writeImage(b *build, out string) error {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, bin := range b.binaries {
		if bin.os != "linux" {
			return fmt.Errorf("an image needs a binary for linux, not for %s", bin.os)
		}
		image, err := newImage(b, bin)
		if err != nil {
			return err
		}
		platform := &v1.Platform{OS: bin.os, Architecture: bin.arch}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: platform}})
	}
	name := "localhost/tocsin:" + b.version
	entries, err := layoutFiles(index, name)
	if err != nil {
		return err
	}
	var archive bytes.Buffer
	if err := writeTar(&archive, entries, b.date); err != nil {
		return err
	}
	digest, err := index.Digest()
	if err != nil {
		return err
	}
	if err := os.WriteFile(out, archive.Bytes(), 0o644); err != nil {
		return err
	}
	fmt.Printf("created image: %s (%s@%s)\n", out, name, digest)
	return nil
}

func newImage(b *build, bin *binary) (v1.Image, error) {
	compressed, err := tarGz(imageFiles(bin), b.date)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(compressed)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	created := v1.Time{Time: b.date}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err = mutate.ConfigFile(image, &v1.ConfigFile{
		OS: bin.os, Architecture: bin.arch, Created: created, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			Entrypoint: []string{"/bin/tocsin"},
			Cmd:        []string{"--config.file=" + imageConfigFile, "--storage.path=" + imageDataDir},
			Env:        []string{"PATH=/bin"},
			// Kubernetes can verify runAsNonRoot only for a numeric user.
			User:         fmt.Sprint(imageUser),
			WorkingDir:   imageDataDir,
			Volumes:      map[string]struct{}{imageDataDir: {}},
			ExposedPorts: map[string]struct{}{"9093/tcp": {}, "9094/tcp": {}, "9094/udp": {}},
			Labels: map[string]string{
				"org.opencontainers.image.title":    "Tocsin",
				"org.opencontainers.image.version":  b.version,
				"org.opencontainers.image.licenses": spdxLicense,
			},
		},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: v1.History{Created: created, CreatedBy: "make image"}})
}

// imageFiles returns the root file system of an image.
func imageFiles(bin *binary) []entry {
	return slices.Concat(bin.executables("/bin"), bin.licenseFiles(licenseDir), []entry{
		// OpenShift runs containers as an arbitrary user in group 0.
		{path: imageDataDir, mode: 0o775, isDir: true, uid: imageUser},
		{path: "/tmp", mode: 0o1777, isDir: true},
		{path: imageConfigFile, mode: 0o644, text: []byte(imageConfig)},
		{
			path: "/etc/passwd",
			mode: 0o644,
			text: fmt.Appendf(nil, "root:x:0:0::/:/sbin/nologin\nnobody:x:%d:%[1]d::/:/sbin/nologin\n", imageUser),
		},
		{path: "/etc/group", mode: 0o644, text: fmt.Appendf(nil, "root:x:0:\nnobody:x:%d:\n", imageUser)},
		{path: "/etc/ssl/certs/ca-certificates.crt", mode: 0o644, text: caRoots()},
		{path: "/usr/share/licenses/ca-certificates/NOTICE", mode: 0o644, text: []byte(rootsNotice)},
	})
}

// caRoots returns Mozilla's root certificates as PEM, in the version that go.mod pins. PEM cannot
// say that a root is trusted only for certificates issued before some date. Such roots are kept,
// because receivers may still use those certificates.
func caRoots() []byte {
	var text []byte
	for root := range bundle.Roots() {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
	}
	return text
}

// layoutFiles returns the files of an OCI image layout that contains index under the given name.
func layoutFiles(index v1.ImageIndex, name string) ([]entry, error) {
	dir, err := os.MkdirTemp("", "tocsin-image-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	oci, err := layout.Write(dir, empty.Index)
	if err != nil {
		return nil, err
	}
	// containerd reads the first annotation; skopeo and podman read the second.
	names := map[string]string{"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name}
	if err := oci.AppendIndex(index, layout.WithAnnotations(names)); err != nil {
		return nil, err
	}
	var entries []entry
	files := os.DirFS(dir)
	err = fs.WalkDir(files, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, path)
		entries = append(entries, entry{path: path, mode: 0o644, text: text})
		return err
	})
	return entries, err
}
