package config

import (
	"crypto/sha256"
	"slices"

	lru "github.com/hashicorp/golang-lru/v2"
)

// outline is what a node needs from a file's text to watch its templates and secrets. It depends on
// the text alone, so the files that it names must be read each time. It is immutable.
type outline struct {
	// unparsed is set if the text is neither blank nor a valid YAML mapping.
	unparsed        bool
	hasIntegrations bool
	isExtensions    bool
	globs           []string
	secrets         []secret
	// secretFiles has the paths of the files with secrets, by their place.
	secretFiles map[string]string
}

type outlineKey struct {
	name string
	sum  [sha256.Size]byte
}

// maxOutlines leaves room for the main file and tocsin.yml: active, on disk, and proposed.
const maxOutlines = 8

// outlines saves parsing the same texts every minute.
var outlines, _ = lru.New[outlineKey, outline](maxOutlines) // fails only for a size below 1

// outlineOf returns the outline of a file. name is MainFile or ExtensionsFile.
func outlineOf(name string, text []byte) outline {
	key := outlineKey{name, sha256.Sum256(text)}
	o, ok := outlines.Get(key)
	if !ok {
		o = newOutline(name, text)
		outlines.Add(key, o)
	}
	return o
}

func newOutline(name string, text []byte) outline {
	d, _ := newDocument(name, text)
	if d == nil {
		return outline{unparsed: !isBlank(text)}
	}
	return outline{
		hasIntegrations: slices.ContainsFunc(elements(lookup(d.root, "receivers")), hasIntegrations),
		isExtensions:    lookup(d.root, "route") == nil && hasExtensionsKey(d.root),
		globs:           globsOf(d.root),
		secrets:         writtenSecrets(name, d),
		secretFiles:     secretFiles(d.root, ""),
	}
}

// HasIntegrations reports whether a receiver in a main file has an integration. It returns true for a
// file that cannot be parsed, because a check gives the better error.
func HasIntegrations(text []byte) bool {
	o := outlineOf(MainFile, text)
	return o.unparsed || o.hasIntegrations
}
