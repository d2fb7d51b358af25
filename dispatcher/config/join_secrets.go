package config

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	commoncfg "github.com/prometheus/common/config"
	"golang.org/x/net/publicsuffix"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/text/textfile"
	"tocsin/fsm/model"
)

// ErrUnparsed has no details, because the parser's error may quote a secret.
var ErrUnparsed = errors.New("the configuration cannot be parsed; run `tocsin config check` to see why")

// Secrets returns the secrets with which a node proves that it has a configuration, by their place in
// it. They are the masked values of the main file and tocsin.yml in v, and the contents of the files
// that these name. If a file cannot be read, Secrets returns an error along with the other secrets.
func (p Paths) Secrets(v *model.ConfigVersion) (secrets map[string]string, err error) {
	dirs := p.Options(Options{})
	secrets = make(map[string]string)
	for _, file := range []struct {
		name, dir string
		text      []byte
	}{{MainFile, dirs.BaseDir, v.YAML}, {ExtensionsFile, dirs.ExtensionsDir, v.Tocsin}} {
		o := outlineOf(file.name, file.text)
		if o.unparsed {
			return secrets, ErrUnparsed
		}
		for _, s := range o.secrets {
			secrets[file.name+":"+s.path] += s.text // a URL may hold several
		}
		for place, path := range o.secretFiles {
			text, readErr := readSecret(secretPath(file.name, file.dir, place, path))
			if readErr != nil {
				err = cmp.Or(err, fmt.Errorf("read secret: %w", readErr))
			} else if !isPublicURL(file.name, place, text) {
				secrets[file.name+":"+place] = text
			}
		}
	}
	return secrets, err
}

// ContentDigest returns a digest of a YAML file that does not depend on its comments, layout or order
// of keys. It covers the secrets in the file, so it must not be displayed.
func ContentDigest(text []byte) string {
	var content any
	if yaml.Unmarshal(text, &content) == nil {
		text = fmt.Appendf(nil, "%#v", content) // prints maps in the order of their keys
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// HasSecrets reports whether a secret is written in a file. name is MainFile, ExtensionsFile or the
// name of a team's file. It returns true for a file that cannot be parsed, and reads no other files.
func HasSecrets(name string, text []byte) bool {
	o, ok := outlines.Peek(outlineKey{name, sha256.Sum256(text)})
	if !ok {
		o = newOutline(name, text) // many teams would overflow the cache
	}
	return o.unparsed || len(o.secrets) > 0
}

// writtenSecrets returns the masked values of the named document, except those that anyone can
// guess: the placeholder of a masked secret, and those that isPublicURL.
func writtenSecrets(name string, d *document) []secret {
	typ := configType
	if name == ExtensionsFile {
		typ = extensionsType
	}
	all := secretsOf(d.root, typ)
	return slices.DeleteFunc(all, func(s secret) bool { return s.text == secretMark || s.isURL && isPublicURL(name, s.path, s.text) })
}

// isPublicURL reports whether a value is only the address of an internal webhook. Alertmanager masks
// it, but it protects nothing. Elsewhere, such as at an internal chat server, the path is the secret.
func isPublicURL(file, place, text string) bool {
	return (file == ExtensionsFile || strings.Contains(place, ".webhook_configs[")) && isInternalURL(text)
}

// secretFiles returns the paths in the *_file keys and header files below n, by their place. It omits
// the files that differ between nodes by design: TLS keys, and the tokens of Kubernetes pods.
func secretFiles(n *yaml.Node, place string) map[string]string {
	files := make(map[string]string)
	isFileKey := strings.HasSuffix(place, "_file") || strings.HasSuffix(strings.TrimRight(place, "[0123456789]"), ".files")
	if isFileKey && isNonEmptyScalar(n) && !strings.Contains(n.Value, "/serviceaccount/") {
		files[place] = n.Value
	}
	for i, e := range elements(n) {
		name := strconv.Itoa(i)
		if named := lookup(e, "name"); named != nil {
			name = cmp.Or(named.Value, name)
		}
		maps.Copy(files, secretFiles(e, place+"["+name+"]"))
	}
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		if key := n.Content[i].Value; !strings.HasSuffix(key, "tls_config") && !holdsUserKeys[key] {
			maps.Copy(files, secretFiles(n.Content[i+1], place+"."+key))
		}
	}
	return files
}

// holdsUserKeys lists the keys below which users choose the names, so that log_file names no secret.
var holdsUserKeys = map[string]bool{
	"route": true, "inhibit_rules": true, "labels": true, "details": true, "fields": true, "custom_fields": true,
	"payload": true, "attributes": true, "headers": true, "metadata": true, "endpoint_params": true, "claims": true,
}

// secretPath resolves a relative path as the notifiers do; see Config.setDirectory.
func secretPath(file, dir, place, path string) string {
	if file == ExtensionsFile || strings.Contains(place, ".http_config.") && !strings.Contains(place, ".incidentio_configs[") {
		return commoncfg.JoinDir(dir, path)
	}
	return path
}

// maxSecretBytes limits how much of a secret file is used.
const maxSecretBytes = 4096

func readSecret(path string) (string, error) {
	b, err := readNamedFile(path)
	if err != nil {
		return "", err
	}
	text := textfile.Secret(b[:min(len(b), maxSecretBytes)])
	if text == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return text, nil
}

// isInternalURL reports whether a URL points to a host outside the public internet, and has neither
// a user nor a query.
func isInternalURL(rawURL string) bool {
	u, err := url.Parse(rawURL)
	hasHost := err == nil && u.Hostname() != ""
	if !hasHost || u.User != nil || u.RawQuery != "" {
		return false
	}
	host := strings.TrimSuffix(u.Hostname(), ".")
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback() || ip.IsPrivate() || ip.IsLinkLocalUnicast()
	}
	suffix, isICANN := publicsuffix.PublicSuffix(strings.ToLower(host))
	return !isICANN && !strings.Contains(suffix, ".")
}
