package config

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	commoncfg "github.com/prometheus/common/config"
	yamlv2 "gopkg.in/yaml.v2"
	"gopkg.in/yaml.v3"

	"tocsin/fsm/model"
)

// Bundle reads a configuration file, the templates that it names, and the tocsin.yml next to it. It
// sets the texts and SHA256 of the version, and leaves the other fields to the caller. Tocsin is
// nil only if that file does not exist.
//
// Templates are named by their path relative to the file's directory, or by their full path if they
// are outside it. As in Alertmanager, a pattern that matches nothing is not an error. A file that
// cannot be parsed is bundled without templates; use Check to find out why.
func Bundle(path string) (*model.ConfigVersion, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	v := &model.ConfigVersion{YAML: text}
	if d, _ := newDocument(path, text); d != nil {
		if v.Templates, err = readTemplates(filepath.Dir(path), globsOf(d.root)); err != nil {
			return nil, err
		}
	}
	// The main file may itself be named tocsin.yml.
	if filepath.Base(path) != ExtensionsFile {
		if v.Tocsin, err = os.ReadFile(ExtensionsPath(path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("read configuration: %w", err)
		}
	}
	v.SHA256 = v.Sum()
	return v, nil
}

// HasRoute reports whether text has a top-level route, which identifies a main file regardless of
// its name.
func HasRoute(text []byte) bool {
	d, _ := newDocument(MainFile, text)
	return d != nil && lookup(d.root, "route") != nil
}

// ExtensionsPath returns the path of the tocsin.yml that belongs to the main file at main.
func ExtensionsPath(main string) string { return filepath.Join(filepath.Dir(main), ExtensionsFile) }

// readTemplates reads each file that matches any of the globs, and returns them sorted by name.
func readTemplates(dir string, globs []string) ([]model.ConfigFile, error) {
	var files []model.ConfigFile
	seen := make(map[string]bool)
	for _, g := range globs {
		if !filepath.IsAbs(g) {
			g = filepath.Join(dir, g)
		}
		paths, err := filepath.Glob(g)
		if err != nil {
			return nil, fmt.Errorf("find templates %s: %w", g, err)
		}
		for _, p := range paths {
			name := relativeName(dir, p)
			if seen[name] {
				continue
			}
			seen[name] = true
			text, err := os.ReadFile(p)
			if err != nil {
				return nil, fmt.Errorf("read template: %w", err)
			}
			files = append(files, model.ConfigFile{Name: name, Text: text})
		}
	}
	slices.SortFunc(files, func(a, b model.ConfigFile) int { return strings.Compare(a.Name, b.Name) })
	return files, nil
}

// relativeName returns path relative to dir, or the full path if it is outside dir.
func relativeName(dir, path string) string {
	rel, err := filepath.Rel(dir, path)
	if err != nil || !filepath.IsLocal(rel) {
		return filepath.ToSlash(filepath.Clean(path))
	}
	return filepath.ToSlash(rel)
}

// TemplateGlobs returns the number of template patterns in v, and the patterns that match no file.
// path is the location of the main file.
func TemplateGlobs(path string, v *model.ConfigVersion) (count int, empty []string) {
	d, _ := newDocument(path, v.YAML)
	if d == nil {
		return 0, nil
	}
	globs := globsOf(d.root)
	for _, g := range globs {
		if found, err := readTemplates(filepath.Dir(path), []string{g}); err != nil || len(found) == 0 {
			empty = append(empty, g)
		}
	}
	return len(globs), empty
}

var boolType = reflect.TypeFor[bool]()

// parseBool returns the value of a scalar as Alertmanager's parser reads it. That parser accepts
// more spellings of true than yaml.v3.
func parseBool(n *yaml.Node) bool {
	text, err := encode(n)
	if err != nil {
		return false
	}
	var b bool
	return yamlv2.Unmarshal(text, &b) == nil && b
}

// checkIntegrations runs Alertmanager's parser on the global settings, and then on each integration
// together with them. Parsing the integrations one at a time finds the problems of all of them, not
// only of the first. Parts that already have a problem are skipped.
func (w *walker) checkIntegrations() {
	key, global := pair(w.doc.root, "global")
	if global != nil {
		if w.failed[global] {
			return
		}
		if err := parseIntegration(global, "", nil); err != nil {
			at := findCulprit(w.ctx, global, func(n *yaml.Node) error { return parseIntegration(n, "", nil) })
			if at == global {
				at = key
			}
			w.report(at, "%s", explain(err, place{}))
			w.discard(global)
			return
		}
	}
	w.eachIntegration(func(list string, entry *yaml.Node) {
		if w.failed[entry] || isNull(entry) {
			return
		}
		err := parseIntegration(global, list, entry)
		if err == nil {
			return
		}
		at := findCulprit(w.ctx, entry, func(n *yaml.Node) error { return parseIntegration(global, list, n) })
		w.report(at, "%s", explain(err, place{}))
		w.discard(entry)
	})
}

// eachIntegration visits every integration of every receiver.
func (w *walker) eachIntegration(visit func(list string, entry *yaml.Node)) {
	for _, r := range elements(lookup(w.doc.root, "receivers")) {
		if r.Kind != yaml.MappingNode {
			continue
		}
		for i := 0; i+1 < len(r.Content); i += 2 {
			if _, ok := integrationKey(r.Content[i].Value); !ok || w.failed[r.Content[i]] {
				continue
			}
			for _, entry := range elements(r.Content[i+1]) {
				visit(r.Content[i].Value, entry)
			}
		}
	}
}

// parseIntegration parses a minimal configuration with the given global settings and one
// integration. Either may be nil.
func parseIntegration(global *yaml.Node, list string, entry *yaml.Node) error {
	at := &yaml.Node{Line: 1, Column: 1}
	key := func(k string) *yaml.Node { return textNode(at, k) }
	receiver := mappingNode(at, key("name"), key("r"))
	if entry != nil {
		receiver.Content = append(receiver.Content, key(list), listNode(at, entry))
	}
	doc := mappingNode(at,
		key("route"), mappingNode(at, key("receiver"), key("r")),
		key("receivers"), listNode(at, receiver))
	if global != nil {
		doc.Content = append(doc.Content, key("global"), global)
	}
	text, err := encode(doc)
	if err != nil {
		return err
	}
	_, err = parseUpstream(text)
	return err
}

// parseUpstream calls Alertmanager's parser. That parser panics on some invalid input, so
// parseUpstream converts panics to errors.
func parseUpstream(text []byte) (c *amconfig.Config, err error) {
	defer func() {
		if p := recover(); p != nil {
			c, err = nil, fmt.Errorf("the parser of Alertmanager breaks on this, most often because a key is missing that another one needs (%v)", p)
		}
	}()
	return amconfig.Load(string(text))
}

// File is a file, such as a password file, that the configuration refers to and that each node
// reads locally.
type File struct {
	// Path is the path to read. Name is the path relative to the configuration's directory, if the
	// file is inside it.
	Path, Name string
	// PerNode is set for client certificates and keys, which may differ between nodes.
	PerNode bool
	// Err is the error from reading the file when the version was loaded.
	Err error
}

// MAC returns an HMAC of the file's name and contents, ignoring leading and trailing white space.
// Nodes can compare files this way without enabling offline guessing by anyone who lacks the key.
func (f File) MAC(key []byte) (string, error) {
	content, err := os.ReadFile(f.Path)
	if err != nil {
		return "", fmt.Errorf("read file: %w", err)
	}
	h := hmac.New(sha256.New, key)
	h.Write([]byte(f.Name + "\x00"))
	h.Write(bytes.TrimSpace(content))
	return hex.EncodeToString(h.Sum(nil)), nil
}

// localFiles returns the distinct files that c refers to, sorted by path. dir is the
// configuration's directory.
func localFiles(c any, dir string) []File {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute // as in setDirectory
	}
	var out []File
	for path, key := range namedFiles(c) {
		f := File{Path: path, Name: relativeName(dir, path), PerNode: key == "cert_file" || key == "key_file"}
		_, f.Err = f.MAC(nil)
		out = append(out, f)
	}
	slices.SortFunc(out, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// namedFiles maps each path that c refers to to its YAML key.
func namedFiles(c any) map[string]string {
	keys := make(map[string]string)
	eachString(reflect.ValueOf(c), "", func(key, text string) {
		if text != "" && namesFile(key) {
			keys[text] = key
		}
	})
	return keys
}

func namesFile(key string) bool { return strings.HasSuffix(key, "_file") || key == "files" }

// eachString visits all strings in v, each with its YAML key.
func eachString(v reflect.Value, key string, visit func(key, text string)) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			eachString(v.Elem(), key, visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() {
				eachString(v.Field(i), yamlName(f), visit)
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
		visit(key, v.String())
	}
}

// setDirectory resolves relative paths in HTTP settings against dir. As in Alertmanager,
// incident.io's are excluded, and all other paths remain relative to the working directory.
func (c *Config) setDirectory(dir string) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return
	}
	for _, client := range c.Extensions.clients() {
		client.SetDirectory(dir)
	}
	c.Upstream.Global.HTTPConfig.SetDirectory(dir)
	for _, r := range c.Upstream.Receivers {
		v := reflect.ValueOf(r)
		for i := range v.NumField() {
			key, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("yaml"), ",")
			if name, ok := integrationKey(key); ok && name != "incidentio" {
				setDirectories(v.Field(i), dir)
			}
		}
	}
}

func setDirectories(list reflect.Value, dir string) {
	for i := range list.Len() {
		f := list.Index(i).Elem().FieldByName("HTTPConfig")
		if !f.IsValid() {
			continue
		}
		if h, ok := f.Interface().(*commoncfg.HTTPClientConfig); ok && h != nil {
			h.SetDirectory(dir)
		}
	}
}
