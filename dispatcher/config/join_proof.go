package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/notify/email"
	"golang.org/x/net/publicsuffix"

	"tocsin/fsm/model"
)

// Proof holds the secrets with which a joining node proves that it has the same configuration as
// the cluster.
type Proof struct {
	// Secrets are the values that a service issued, and that therefore cannot be guessed. They are
	// sorted and distinct, and there are at most 32. See issuedFormats.
	Secrets []string
	// Passwords is the concatenation of all other masked values. People may have chosen these
	// values, so they must not be exposed to offline guessing. Passwords is "" if there are no such
	// values, or if a secret file cannot be read.
	Passwords string
	// Sensitive is set if the configuration contains any credential, even one that is too weak for
	// Secrets. Every masked value counts as a credential, with one exception: a webhook URL that
	// has an internal host and neither a user nor a query.
	Sensitive bool
}

// maxProofSecrets limits the number of secrets that two nodes compare.
const maxProofSecrets = 32

// errUnparsed has no details, because the parser's error may quote a secret.
var errUnparsed = errors.New("the configuration cannot be parsed; run `tocsin config check` to see why")

// ProofOf extracts the proof from the files that every node has: the main file and tocsin.yml. It
// normally uses only the secret fields of the main file. If that leaves the proof empty, it falls
// back to the secrets in tocsin.yml and those embedded in other values, and treats them as
// passwords.
//
// ProofOf reads secret files, resolving relative paths in HTTP settings against baseDir. If a file
// cannot be read, it returns an error along with the proof from the rest of the version.
func ProofOf(v *model.ConfigVersion, baseDir string) (Proof, error) {
	d, problems := newDocument(MainFile, v.YAML)
	if d == nil || len(problems) > 0 {
		return Proof{}, errUnparsed
	}
	c, err := parseUpstream(d.text)
	if err != nil {
		return Proof{}, errUnparsed
	}
	(&Config{Upstream: c}).setDirectory(baseDir)
	proof, err := proofIn(c)
	embedded := sensitiveValues(d, configType)
	if extensions, _ := newDocument(ExtensionsFile, v.Tocsin); extensions != nil {
		embedded = append(embedded, sensitiveValues(extensions, extensionsType)...)
	}
	if len(embedded) > 0 {
		proof.Sensitive = true
		if err == nil && len(proof.Secrets) == 0 && proof.Passwords == "" {
			slices.Sort(embedded)
			proof.Passwords = strings.Join(slices.Compact(embedded), "\x00")
		}
	}
	return proof, err
}

// HasSecrets reports whether a file contains any credential, as defined by Proof.Sensitive. name is
// MainFile, ExtensionsFile or the name of a team's file. It returns true for a file that cannot be
// parsed, and reads no other files.
func HasSecrets(name string, text []byte) bool {
	if isBlank(text) {
		return false
	}
	typ := configType
	if name == ExtensionsFile {
		typ = extensionsType
	}
	d, _ := newDocument(name, text)
	return d == nil || len(sensitiveValues(d, typ)) > 0
}

// sensitiveValues returns the secrets written in a document, except the URLs of internal webhooks.
func sensitiveValues(d *document, typ reflect.Type) (texts []string) {
	_, all := mask(d.root, typ)
	for _, s := range all {
		if !s.isURL || !isInternalURL(s.text) {
			texts = append(texts, s.text)
		}
	}
	return texts
}

func proofIn(c *amconfig.Config) (Proof, error) {
	// A global secret enters the proof only through the receivers that inherit it. An unused one
	// still makes the configuration sensitive.
	var global, p proofCollector
	global.visit(reflect.ValueOf(c.Global), "global")
	p.sensitive = global.sensitive
	for _, r := range c.Receivers {
		v := reflect.ValueOf(r)
		for i := range v.NumField() {
			if name, ok := integrationKey(yamlName(v.Type().Field(i))); ok {
				p.visit(v.Field(i), name)
			}
		}
	}
	slices.Sort(p.secrets)
	secrets := slices.Compact(p.secrets)
	out := Proof{Secrets: secrets[:min(len(secrets), maxProofSecrets)], Sensitive: p.sensitive}
	if p.err == nil {
		slices.Sort(p.passwords)
		out.Passwords = strings.Join(slices.Compact(p.passwords), "\x00")
	}
	return out, p.err
}

// proofCollector collects a Proof.
type proofCollector struct {
	secrets   []string
	passwords []string // masked values that are not in secrets
	sensitive bool
	err       error // the first error
}

// visit collects the secrets in v. keyPath is the integration type and the keys leading to v,
// joined by dots.
func (p *proofCollector) visit(v reflect.Value, keyPath string) {
	for v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return
		}
		v = v.Elem()
	}
	switch {
	case isSecret(v.Type()):
		p.addSecret(keyPath, secretText(v), isSecretURL(v.Type()))
	case v.Type() == reflect.TypeFor[url.Userinfo]():
		p.sensitive = true // a proxy's credentials
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			p.visit(v.Index(i), keyPath)
		}
	case v.Kind() == reflect.Map:
		for it := v.MapRange(); it.Next(); {
			p.visit(it.Value(), keyPath)
		}
	case v.Kind() == reflect.Struct:
		p.fields(v, keyPath)
	}
}

func (p *proofCollector) fields(v reflect.Value, keyPath string) {
	if mail, ok := v.Interface().(email.EmailConfig); ok {
		keyPath = domainOf(mail.Smarthost.Host) // the provider that issued the password
	}
	s := cmp.Or(schemaOf(v.Type()), &schema{})
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if !f.IsExported() {
			continue
		}
		name := yamlName(f)
		key, isFile := strings.CutSuffix(name, "_file")
		switch typ := s.typeOf(key); {
		case isFile && typ != nil && isSecret(typ):
			p.addFile(keyPath+"."+key, v.Field(i).String(), isSecretURL(typ))
		case name == "files": // files that hold the values of HTTP headers
			p.sensitive = p.sensitive || v.Field(i).Len() > 0
		default:
			p.visit(v.Field(i), keyPath+"."+name)
		}
	}
}

// secretText returns the value of a secret.
func secretText(v reflect.Value) string {
	if u, ok := v.Interface().(amcommon.SecretURL); ok {
		if u.URL == nil {
			return ""
		}
		return u.URL.String()
	}
	return v.String()
}

// addFile is like addSecret, for a value in a file.
func (p *proofCollector) addFile(keyPath, path string, isAddress bool) {
	if path == "" {
		return
	}
	text, err := readSecret(path)
	if err != nil {
		p.sensitive = true
		p.err = cmp.Or(p.err, fmt.Errorf("read secret: %w", err))
		return
	}
	p.addSecret(keyPath, text, isAddress)
}

// maxSecretBytes limits how much of a secret file is used.
const maxSecretBytes = 4096

func readSecret(path string) (string, error) {
	b, err := readNamedFile(path)
	if err != nil {
		return "", err
	}
	text := strings.TrimSpace(string(b[:min(len(b), maxSecretBytes)]))
	if text == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return text, nil
}

// addSecret classifies a value as an issued secret or a password.
func (p *proofCollector) addSecret(keyPath, text string, isAddress bool) {
	if text == "" {
		return
	}
	found := issuedAt(keyPath, text)
	if isAddress {
		found = issuedInURL(text)
	}
	switch {
	case found != "":
		p.secrets = append(p.secrets, found)
	case isAddress && isInternalURL(text):
		return
	default:
		p.passwords = append(p.passwords, text)
	}
	p.sensitive = true
}

// isInternalURL reports whether a URL points to a host outside the public internet, and has neither
// a user nor a query.
func isInternalURL(rawURL string) bool {
	u, err := url.Parse(rawURL)
	if err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery != "" {
		return false
	}
	host := strings.TrimSuffix(u.Hostname(), ".")
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback() || ip.IsPrivate() || ip.IsLinkLocalUnicast()
	}
	suffix, isICANN := publicsuffix.PublicSuffix(strings.ToLower(host))
	return !isICANN && !strings.Contains(suffix, ".")
}

// domainOf returns the last two labels of a host name.
func domainOf(host string) string {
	parts := strings.Split(strings.ToLower(host), ".")
	return strings.Join(parts[max(0, len(parts)-2):], ".")
}
