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

// Bundle reads a configuration file, the templates that it names and the tocsin.yml beside
// it into a version: the texts and SHA256 are set, the rest is for whoever proposes
// it. Tocsin is nil only if that file is not there.
//
// Templates are named by their path from the file's folder, those outside of
// it by their whole path. A pattern that matches nothing is no error, as in
// Alertmanager. A file that cannot be parsed is bundled without templates: Check
// says what is wrong with it.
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
	// The main file may have that name itself.
	if filepath.Base(path) != ExtensionsFile {
		if v.Tocsin, err = os.ReadFile(ExtensionsPath(path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("read configuration: %w", err)
		}
	}
	v.SHA256 = v.Sum()
	return v, nil
}

// HasRoute reports whether a text has a route: then it is a main file, whatever its name.
func HasRoute(text []byte) bool {
	d, _ := newDocument(MainFile, text)
	return d != nil && lookup(d.root, "route") != nil
}

// ExtensionsPath is where the tocsin.yml of a main file is.
func ExtensionsPath(main string) string { return filepath.Join(filepath.Dir(main), ExtensionsFile) }

// readTemplates reads all files that the globs match, each once, ascending by
// name.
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
			name := templateName(dir, p)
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

// templateName is a path from dir on, or all of it where it leads elsewhere.
func templateName(dir, path string) string {
	rel, err := filepath.Rel(dir, path)
	if err != nil || !filepath.IsLocal(rel) {
		return filepath.ToSlash(filepath.Clean(path))
	}
	return filepath.ToSlash(rel)
}

// Export is a version's YAML as Alertmanager itself loads it, with the keys that
// it does not know turned into ones that it does. A text without such keys comes
// back as it is. The error is Problems if the version is not valid.
func Export(v *model.ConfigVersion) ([]byte, error) {
	c := newCheck(MainFile, v.YAML)
	if ps := c.result(); len(ps) > 0 {
		return nil, ps
	}
	return c.walker.doc.text, nil
}

// TemplateGlobs counts a version's patterns of templates, and lists those that
// find nothing from its file on.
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

// truth is what Alertmanager's parser reads a scalar as; it has more words for
// true than newer ones.
func truth(n *yaml.Node) bool {
	text, err := encode(n)
	if err != nil {
		return false
	}
	var b bool
	return yamlv2.Unmarshal(text, &b) == nil && b
}

// pieces has Alertmanager judge the parts of a configuration that are well by
// themselves: first the global settings, then each integration with them, as if
// it were the only one. So everything that an integration lacks is found, not
// only what the first one lacks.
func (w *walker) pieces() {
	key, global := pair(w.doc.root, "global")
	if global != nil {
		if w.failed[global] {
			return
		}
		if err := judgePiece(global, "", nil); err != nil {
			at := blameFor(w.ctx, global, func(n *yaml.Node) error { return judgePiece(n, "", nil) })
			if at == global {
				at = key
			}
			w.complain(at, "%s", explain(err, place{}))
			w.give(global)
			return
		}
	}
	w.eachIntegration(func(list string, entry *yaml.Node) {
		if w.failed[entry] || isNull(entry) {
			return
		}
		err := judgePiece(global, list, entry)
		if err == nil {
			return
		}
		at := blameFor(w.ctx, entry, func(n *yaml.Node) error { return judgePiece(global, list, n) })
		w.complain(at, "%s", explain(err, place{}))
		w.give(entry)
	})
}

// eachIntegration visits the entries of all receivers' lists.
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

// judgePiece loads a configuration of one receiver with the given global
// settings and one integration, either of which may be nil.
func judgePiece(global *yaml.Node, list string, entry *yaml.Node) error {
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
	_, err = load(text)
	return err
}

// load is Alertmanager's parser. Its panics are errors: it trusts its input in
// places where it should not.
func load(text []byte) (c *amconfig.Config, err error) {
	defer func() {
		if p := recover(); p != nil {
			c, err = nil, fmt.Errorf("the parser of Alertmanager breaks on this, most often because a key is missing that another one needs (%v)", p)
		}
	}()
	return amconfig.Load(string(text))
}

// File is a file that the configuration names and that each node reads for
// itself, such as a password file.
type File struct {
	// Path is where it is read from, Name the way there from the folder of the
	// configuration file, if it lies below that.
	Path, Name string
	// Own: each node may have another, because it is a client's certificate or key.
	Own bool
	// Err says why it could not be read when the version was loaded.
	Err error
}

// MAC is equal for two files of the same name that say the same, white space at their ends
// aside, if key is. Without the key nobody can test guesses against it.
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

// localFiles are all files that a configuration in the folder dir names, ascending by
// path, each once.
func localFiles(c any, dir string) []File {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute // as in setDirectory
	}
	var out []File
	for path, key := range namedFiles(c) {
		f := File{Path: path, Name: templateName(dir, path), Own: key == "cert_file" || key == "key_file"}
		_, f.Err = f.MAC(nil)
		out = append(out, f)
	}
	slices.SortFunc(out, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// namedFiles are the paths that a configuration names, each with its key.
func namedFiles(c any) map[string]string {
	keys := make(map[string]string)
	eachText(reflect.ValueOf(c), "", func(key, text string) {
		if text != "" && namesFile(key) {
			keys[text] = key
		}
	})
	return keys
}

func namesFile(key string) bool { return strings.HasSuffix(key, "_file") || key == "files" }

// eachText visits all texts at and below v, each with the key that it stands under.
func eachText(v reflect.Value, key string, visit func(key, text string)) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			eachText(v.Elem(), key, visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() {
				eachText(v.Field(i), yamlName(f), visit)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			eachText(v.Index(i), key, visit)
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			eachText(it.Key(), "", visit) // those of a payload are templates, too
			eachText(it.Value(), "", visit)
		}
	case reflect.String:
		visit(key, v.String())
	}
}

// setDirectory makes the relative paths of HTTP settings start from dir. As in
// Alertmanager that is all of them but incident.io's; the paths of other files
// start from where the program runs.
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
