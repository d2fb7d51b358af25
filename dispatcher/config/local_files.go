package config

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/notify/render"
)

// File is a file that the configuration refers to, such as a password file. Each node reads its own
// copy.
type File struct {
	// Path is the path to read. Name is the path relative to the configuration's directory, if the
	// file is inside it.
	Path, Name string
	// PerNode is set for client certificates and keys, which may differ between nodes.
	PerNode bool
	// Err is the error from reading the file when the version was loaded.
	Err error

	// team is set if a team's file names the file.
	team *Team
}

// MAC returns an HMAC of the file's name and contents, ignoring leading and trailing white space.
// Nodes compare their files by MAC. Unlike a plain hash, a MAC is useless for guessing the contents
// offline without the key.
func (f File) MAC(key []byte) (string, error) {
	content, err := fileRef{f.Path, f.team}.read()
	if err != nil {
		return "", fmt.Errorf("read file: %w", err)
	}
	h := hmac.New(sha256.New, key)
	h.Write([]byte(f.Name + "\x00"))
	h.Write(bytes.TrimSpace(content))
	return hex.EncodeToString(h.Sum(nil)), nil
}

// localFiles returns the distinct files that c refers to, sorted by path. dir is the
// configuration's directory. team is nil unless c is a team's file.
func localFiles(c any, dir string, team *Team) []File {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute // as in setDirectory
	}
	var out []File
	for path, key := range namedFiles(c) {
		f := File{Path: path, Name: relativeName(dir, path), PerNode: key == "cert_file" || key == "key_file", team: team}
		_, f.Err = f.MAC(nil)
		out = append(out, f)
	}
	slices.SortFunc(out, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// namedFiles returns the file paths in c, each mapped to the YAML key under which it appears.
func namedFiles(c any) map[string]string {
	keys := make(map[string]string)
	eachString(reflect.ValueOf(c), "", func(key string, text reflect.Value) {
		if text.Len() > 0 && namesFile(key) {
			keys[text.String()] = key
		}
	})
	return keys
}

// replaceFiles changes the file paths in c, which must be reached through pointers; see Options.ReplaceFile.
func replaceFiles(c any, replace func(key, path string) string) {
	eachString(reflect.ValueOf(c), "", func(key string, text reflect.Value) {
		if text.Len() > 0 && namesFile(key) {
			text.SetString(replace(key, text.String()))
		}
	})
}

func namesFile(key string) bool { return strings.HasSuffix(key, "_file") || key == "files" }

// eachText visits the strings in v.
func eachText(v any, visit func(text string)) {
	eachString(reflect.ValueOf(v), "", func(_ string, text reflect.Value) { visit(text.String()) })
}

// eachString visits the strings in v, each with its YAML key. It skips fields that are not set.
func eachString(v reflect.Value, key string, visit func(key string, text reflect.Value)) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			eachString(v.Elem(), key, visit)
		}
	case reflect.Struct:
		for f, field := range render.SetFields(v) {
			if f.IsExported() {
				eachString(field, render.YAMLKey(f), visit)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			eachString(v.Index(i), key, visit)
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			eachString(it.Key(), "", visit) // the keys of a payload are templates too
			eachString(it.Value(), "", visit)
		}
	case reflect.String:
		visit(key, v)
	}
}

// setDirectory resolves relative paths in HTTP settings against dir. Like Alertmanager, it skips
// the HTTP settings of incident.io. Those paths, and all paths outside HTTP settings, remain
// relative to the working directory.
func (c *Config) setDirectory(dir string) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return
	}
	c.Upstream.Global.HTTPConfig.SetDirectory(dir)
	for _, r := range c.Upstream.Receivers {
		for in := range integrationsOf(r, nil) {
			if in.kind != "incidentio" {
				setHTTPDirectory(in.conf, dir)
			}
		}
	}
}

// setDirectory resolves the relative paths in tocsin.yml against dir.
func (e *Extensions) setDirectory(dir string) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return
	}
	for _, client := range e.clients() {
		client.SetDirectory(dir)
	}
	e.Slack.AppTokenFile = commoncfg.JoinDir(dir, e.Slack.AppTokenFile)
	e.Access.setDirectory(dir)
	for _, t := range e.Teams {
		t.SecretsDir = commoncfg.JoinDir(dir, t.SecretsDir)
	}
}

func setHTTPDirectory(conf any, dir string) {
	f := reflect.ValueOf(conf).Elem().FieldByName("HTTPConfig")
	if !f.IsValid() {
		return
	}
	if h, ok := f.Interface().(*commoncfg.HTTPClientConfig); ok && h != nil {
		h.SetDirectory(dir)
	}
}

// unreadablePath returns the path in err if err wraps an fs.PathError, or else "".
func unreadablePath(err error) string {
	var pathErr *fs.PathError
	if errors.As(err, &pathErr) {
		return pathErr.Path
	}
	return ""
}

const createFileAdvice = "create the file on every node, readable by the user that tocsin runs as"

// requireFiles reports each unreadable file at its first mention.
func (w *walker) requireFiles(files []File) {
	for _, f := range files {
		if f.Err == nil {
			continue
		}
		at := findValue(w.doc.root, f.Path)
		if at == nil {
			at = w.doc.root
		}
		p := w.doc.problem(at, fmt.Sprintf("%v: %s", f.Err, createFileAdvice))
		p.UnreadableFile = f.Path
		w.problems = append(w.problems, p)
	}
}
