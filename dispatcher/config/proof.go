package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"
	"golang.org/x/net/publicsuffix"

	"tocsin/fsm/model"
)

// Proof is what a configuration has that shows who has it.
type Proof struct {
	// Secrets are the values that count: issued by a service, so that nobody can
	// guess them. Sorted, each once, 32 at most.
	Secrets []string
	// Passwords are all other masked values, as one text; "" if there are none, or one
	// cannot be read. People choose them, so they can be guessed: nobody may get
	// anything that they could be tried out on.
	Passwords string
	// Guarded reports whether the configuration has anything that is worth
	// stealing: a masked value other than the address of a webhook without user
	// and query on the internal network.
	Guarded bool
}

// maxProofSecrets bounds what two nodes have to compare.
const maxProofSecrets = 32

// errUnparsed names no detail, because the parser's complaint may quote a secret.
var errUnparsed = errors.New("the configuration cannot be parsed; `tocsin config check` says why")

// ProofOf finds the proof in a version. It reads the files that hold secrets which
// may count; relative paths in HTTP settings start from baseDir. If one of them
// cannot be read, there is an error beside what the rest of the version has.
func ProofOf(v *model.ConfigVersion, baseDir string) (Proof, error) {
	d, problems := newDocument(MainFile, v.YAML)
	if d == nil || len(problems) > 0 {
		return Proof{}, errUnparsed
	}
	c, err := load(d.text)
	if err != nil {
		return Proof{}, errUnparsed
	}
	(&Config{Upstream: c}).setDirectory(baseDir)
	return proofIn(c)
}

func proofIn(c *amconfig.Config) (Proof, error) {
	// What the global settings have counts where a receiver uses it.
	var global, p prover
	global.visit(reflect.ValueOf(c.Global), "global")
	p.guarded = global.guarded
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
	out := Proof{Secrets: secrets[:min(len(secrets), maxProofSecrets)], Guarded: p.guarded}
	if p.err == nil {
		slices.Sort(p.typed)
		out.Passwords = strings.Join(slices.Compact(p.typed), "\x00")
	}
	return out, p.err
}

// prover collects the proof.
type prover struct {
	secrets []string
	typed   []string // masked, and not among secrets
	guarded bool
	err     error // the first
}

// visit looks for secrets at and below v. place is the type of receiver and the keys
// that lead to v, joined by dots.
func (p *prover) visit(v reflect.Value, place string) {
	for v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return
		}
		v = v.Elem()
	}
	switch {
	case isSecret(v.Type()):
		p.secret(place, secretText(v), isSecretURL(v.Type()))
	case v.Type() == reflect.TypeFor[url.Userinfo]():
		p.guarded = true // of a proxy
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			p.visit(v.Index(i), place)
		}
	case v.Kind() == reflect.Map:
		for it := v.MapRange(); it.Next(); {
			p.visit(it.Value(), place)
		}
	case v.Kind() == reflect.Struct:
		p.fields(v, place)
	}
}

func (p *prover) fields(v reflect.Value, place string) {
	if mail, ok := v.Interface().(amconfig.EmailConfig); ok {
		place = domainOf(mail.Smarthost.Host) // who issues its password
	}
	s := cmp.Or(shapeOf(v.Type()), &shape{})
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if !f.IsExported() {
			continue
		}
		name := yamlName(f)
		key, isFile := strings.CutSuffix(name, "_file")
		switch typ := s.typeOf(key); {
		case isFile && typ != nil && isSecret(typ):
			p.file(place+"."+key, v.Field(i).String(), isSecretURL(typ))
		case name == "files": // of HTTP headers
			p.guarded = p.guarded || v.Field(i).Len() > 0
		default:
			p.visit(v.Field(i), place+"."+name)
		}
	}
}

// secretText is the text of a secret.
func secretText(v reflect.Value) string {
	if u, ok := v.Interface().(amcommon.SecretURL); ok {
		if u.URL == nil {
			return ""
		}
		return u.URL.String()
	}
	return v.String()
}

// file is secret for a value in a file.
func (p *prover) file(place, path string, address bool) {
	if path == "" {
		return
	}
	text, err := readSecret(path)
	if err != nil {
		p.guarded = true
		p.err = cmp.Or(p.err, fmt.Errorf("read secret: %w", err))
		return
	}
	p.secret(place, text, address)
}

// longestSecret is how many bytes of a file are read.
const longestSecret = 4096

func readSecret(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, longestSecret))
	if err != nil {
		return "", err
	}
	text := strings.TrimSpace(string(b))
	if text == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return text, nil
}

// secret takes a value in.
func (p *prover) secret(place, text string, address bool) {
	if text == "" {
		return
	}
	found := issuedAt(place, text)
	if address {
		found = issuedInAddress(text)
	}
	switch {
	case found != "":
		p.secrets = append(p.secrets, found)
	case address && internal(text):
		return
	default:
		p.typed = append(p.typed, text)
	}
	p.guarded = true
}

// internal reports whether an address has neither user nor query, and a host that the
// internet does not know.
func internal(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery != "" {
		return false
	}
	host := strings.TrimSuffix(u.Hostname(), ".")
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback() || ip.IsPrivate() || ip.IsLinkLocalUnicast()
	}
	top, known := publicsuffix.PublicSuffix(strings.ToLower(host))
	return !known && !strings.Contains(top, ".")
}

// domainOf is the last two parts of a host's name.
func domainOf(host string) string {
	parts := strings.Split(strings.ToLower(host), ".")
	return strings.Join(parts[max(0, len(parts)-2):], ".")
}
