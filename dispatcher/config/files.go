package config

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	commoncfg "github.com/prometheus/common/config"
)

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

// Mark is equal for two files of the same name that say the same, white space at
// their ends aside, if key is. Who does not know the key cannot try guesses against
// it.
func (f File) Mark(key []byte) (string, error) {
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
		_, f.Err = f.Mark(nil)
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
