package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// entry is a file, directory or symbolic link in an archive. Its group is always root.
type entry struct {
	path string
	// mode holds the Unix permission bits.
	mode  uint32
	isDir bool
	uid   int
	text  []byte
	// link is the target of a symbolic link.
	link string
}

// normalize returns entries sorted by path, with relative paths and with all parent directories.
func normalize(entries []entry) []entry {
	byPath := map[string]entry{}
	for _, e := range entries {
		e.path = strings.TrimPrefix(e.path, "/")
		byPath[e.path] = e
		for dir := path.Dir(e.path); dir != "." && !byPath[dir].isDir; dir = path.Dir(dir) {
			byPath[dir] = entry{path: dir, mode: 0o755, isDir: true}
		}
	}
	return slices.SortedFunc(maps.Values(byPath), func(a, b entry) int { return strings.Compare(a.path, b.path) })
}

// writeTar writes entries to w as a tar archive. The result depends only on the arguments.
func writeTar(w io.Writer, entries []entry, date time.Time) error {
	archive := tar.NewWriter(w)
	for _, e := range normalize(entries) {
		h := &tar.Header{Typeflag: tar.TypeReg, Name: e.path, Mode: int64(e.mode), Uid: e.uid, Size: int64(len(e.text)), ModTime: date}
		switch {
		case e.isDir:
			h.Typeflag, h.Name = tar.TypeDir, e.path+"/"
		case e.link != "":
			h.Typeflag, h.Linkname = tar.TypeSymlink, e.link
		}
		if err := archive.WriteHeader(h); err != nil {
			return err
		}
		if _, err := archive.Write(e.text); err != nil {
			return err
		}
	}
	return archive.Close()
}

// tarGz returns entries as a compressed tar archive.
func tarGz(entries []entry, date time.Time) ([]byte, error) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	err := errors.Join(writeTar(w, entries, date), w.Close())
	return b.Bytes(), err
}

// zipFiles returns entries, which must be regular files, as a zip archive.
func zipFiles(entries []entry, date time.Time) ([]byte, error) {
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	for _, e := range entries {
		h := &zip.FileHeader{Name: e.path, Method: zip.Deflate, Modified: date}
		h.SetMode(fs.FileMode(e.mode))
		w, err := archive.CreateHeader(h)
		if err != nil {
			return nil, err
		}
		if _, err := w.Write(e.text); err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return b.Bytes(), err
}

// executables returns the binary as the file tocsin in dir. On Linux it adds links with the names
// of Alertmanager's binaries, which deployment tools call.
func (b *binary) executables(dir string) []entry {
	name := "tocsin"
	if b.os == "windows" {
		name += ".exe"
	}
	entries := []entry{{path: path.Join(dir, name), mode: 0o755, text: b.text}}
	if b.os == "linux" {
		for _, alias := range []string{"alertmanager", "amtool"} {
			entries = append(entries, entry{path: path.Join(dir, alias), mode: 0o777, link: name})
		}
	}
	return entries
}
