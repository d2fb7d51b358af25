package backup_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"testing"
)

// withManifestEdit returns a backup with a modified manifest and matching checksums.
func withManifestEdit(t *testing.T, file []byte, oldText, newText string) []byte {
	t.Helper()
	zip, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	in := tar.NewReader(zip)
	var out bytes.Buffer
	zipped := gzip.NewWriter(&out)
	tarOut := tar.NewWriter(zipped)
	var oldSum, newSum string
	for h, err := in.Next(); err == nil; h, err = in.Next() {
		b, err := io.ReadAll(in)
		if err != nil {
			t.Fatal(err)
		}
		if h.Name == "manifest.json" {
			oldSum = fmt.Sprintf("%x", sha256.Sum256(b))
			if !bytes.Contains(b, []byte(oldText)) {
				t.Fatalf("the manifest has no %s: %s", oldText, b)
			}
			b = bytes.Replace(b, []byte(oldText), []byte(newText), 1)
			newSum = fmt.Sprintf("%x", sha256.Sum256(b))
		}
		if h.Name == "SHA256SUMS" {
			b = []byte(strings.Replace(string(b), oldSum, newSum, 1))
		}
		h.Size = int64(len(b))
		if err := tarOut.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := tarOut.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	if tarOut.Close() != nil || zipped.Close() != nil {
		t.Fatal("failed to close the rewritten archive")
	}
	return out.Bytes()
}
