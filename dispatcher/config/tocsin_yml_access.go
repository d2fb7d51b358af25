package config

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	commoncfg "github.com/prometheus/common/config"
	"golang.org/x/net/http/httpguts"
	"gopkg.in/yaml.v3"
)

// Access is the access block of tocsin.yml. Its roles and teams exist, and its paths are absolute.
type Access struct {
	// Anonymous is the role of anonymous requests. It may be unset; see AnonymousRole.
	Anonymous string        `yaml:"anonymous"`
	Tokens    []AccessToken `yaml:"tokens"`
	// Grants give roles to the people identified by Proxy or OIDC.
	Grants []Grant      `yaml:"grants"`
	Proxy  *AccessProxy `yaml:"proxy"`
	OIDC   *OIDC        `yaml:"oidc"`
}

// AnonymousRole returns the role of anonymous requests, with the default filled in. a may be nil.
//
// The default grants what Alertmanager grants to everyone, unless people get their roles by signing
// in. Only alerts are accepted then, because Prometheus may have no token.
func (a *Access) AnonymousRole() string {
	switch {
	case a != nil && a.Anonymous != "":
		return a.Anonymous
	case a != nil && len(a.Grants) > 0:
		return "ingest"
	default:
		return "operator"
	}
}

// IsOpenedByOmissionIn reports whether a closes the API, and next changes the role of anonymous requests
// without setting it. Either may be nil.
func (a *Access) IsOpenedByOmissionIn(next *Access) bool {
	return a.IsClosed() && (next == nil || next.Anonymous == "") && next.AnonymousRole() != a.AnonymousRole()
}

// IsClosed reports whether anonymous requests may do less than by default. a may be nil.
func (a *Access) IsClosed() bool { return a.AnonymousRole() != "operator" }

// AccessToken is an API token whose secret each node reads from a file.
type AccessToken struct {
	Name       string `yaml:"name"`
	Role       string `yaml:"role"`
	Team       string `yaml:"team"`
	SecretFile string `yaml:"secret_file"`
}

// Grant gives a role to the members of any of its groups.
type Grant struct {
	// Groups is empty if the grant applies to everyone who has signed in.
	Groups []string `yaml:"groups"`
	Role   string   `yaml:"role"`
	// Team, if set, restricts the role to that team.
	Team string `yaml:"team"`
}

// AccessProxy is a reverse proxy that authenticates people and names them in request headers.
type AccessProxy struct {
	// From lists the proxy's addresses and networks.
	From       []string `yaml:"from"`
	UserHeader string   `yaml:"user_header"`
	// GroupsHeader holds a comma-separated list. It may be empty.
	GroupsHeader string `yaml:"groups_header"`

	networks []netip.Prefix
}

// Trusts reports whether a connection from address comes from the proxy.
func (p *AccessProxy) Trusts(address netip.Addr) bool {
	address = address.Unmap().WithZone("")
	return slices.ContainsFunc(p.networks, func(n netip.Prefix) bool { return n.Contains(address) })
}

// OIDC is an OpenID Connect provider, and Tocsin's registration with it.
type OIDC struct {
	Issuer           string `yaml:"issuer"`
	ClientID         string `yaml:"client_id"`
	ClientSecretFile string `yaml:"client_secret_file"`
	// Scopes includes openid, unless it is empty. The default depends on the provider.
	Scopes []string `yaml:"scopes"`
	// Audiences are accepted in bearer JWTs. If there are none, all bearer JWTs are rejected.
	Audiences   []string `yaml:"audiences"`
	UserClaim   string   `yaml:"user_claim"`
	GroupsClaim string   `yaml:"groups_claim"`
	// Valid is the lifetime of a browser session. The default is 12h.
	Valid time.Duration `yaml:"valid"`
	// HTTPConfig is never nil.
	HTTPConfig *commoncfg.HTTPClientConfig `yaml:"http_config"`
}

// Defaults and limits of the access block.
const (
	defaultSessionValid = 12 * time.Hour
	maxAccessTokens     = 100
	maxAccessText       = 256
	minAccessSecret     = 16
)

// The roles that each part of the access block can name.
var (
	anonymousRoles = []string{"none", "ingest", "viewer", "operator"}
	grantRoles     = []string{"ingest", "viewer", "operator", "admin"}
	tokenRoles     = []string{"ingest", "viewer", "operator", "admin", "partner"}
)

// TokenName matches the valid names of API tokens.
var TokenName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

// ParseAccess returns the access block of a tocsin.yml, or nil if there is none. Relative paths
// start at dir. It ignores problems in other blocks, so that they cannot lift the restrictions. It
// reads no files. Its error has type Problems; an interruption by ctx is one of them.
func ParseAccess(ctx context.Context, text []byte, dir string) (*Access, error) {
	if isBlank(text) {
		return nil, nil
	}
	d, problems := newDocument(ExtensionsFile, text)
	if d == nil {
		if !bytes.Contains(text, []byte("access")) {
			return nil, nil
		}
		return nil, problems
	}
	n := lookup(d.root, "access")
	if n == nil {
		return nil, nil
	}
	r := extensionsReader{w: newWalker(ctx, d)}
	r.w.decodeAs = decodeAs
	r.w.findSecrets(extensionsType)
	r.w.visit(position{node: n, key: "access", typ: reflect.TypeFor[*Access]()})
	a := r.access(d.root)
	if err := (&checker{extWalker: r.w}).result().Err(); err != nil {
		return nil, err
	}
	if absolute, err := filepath.Abs(dir); err == nil {
		a.setDirectory(absolute)
	}
	return a, nil
}

// access reads the access block. It returns nil if there is none.
func (r *extensionsReader) access(root *yaml.Node) *Access {
	n := r.optional(root, "access")
	if n == nil {
		return nil
	}
	a := &Access{
		Anonymous: r.role(r.filled(n, "anonymous"), anonymousRoles...),
	}
	var names []*yaml.Node
	for _, e := range r.items(n, "tokens", maxAccessTokens) {
		a.Tokens = append(a.Tokens, r.accessToken(e))
		names = append(names, r.optional(e, "name"))
	}
	r.checkUnique(names)
	for _, e := range r.items(n, "grants", maxEntries) {
		a.Grants = append(a.Grants, Grant{
			Groups: r.texts(e, "groups", maxEntries), Team: r.team(r.filled(e, "team")),
			Role: r.role(r.required(e, "role", "viewer"), grantRoles...),
		})
	}
	if at := r.optional(n, "proxy"); at != nil {
		a.Proxy = r.accessProxy(at)
	}
	if at := r.optional(n, "oidc"); at != nil {
		a.OIDC = r.oidc(at)
	}
	hasSignIn := a.Proxy != nil || a.OIDC != nil
	if hasSignIn && len(elements(lookup(n, "grants"))) == 0 && !r.w.failed[n] {
		r.w.report(n, "people who sign in would have no role; add grants, as in grants: [{groups: [sre], role: operator}]")
	}
	return a
}

// filled is like the optional method, but reports a key that has no value. An unset variable in a
// generated file would otherwise widen a grant to every group or team.
func (r *extensionsReader) filled(n *yaml.Node, key string) *yaml.Node {
	k, v := pair(n, key)
	if v != nil && !r.w.discarded[v] && isEmptyNode(v) {
		r.w.report(k, "%s is empty; fill it in or remove it", key)
		return nil
	}
	return r.optional(n, key)
}

func isEmptyNode(n *yaml.Node) bool {
	return isNull(n) || n.Value == "" && len(n.Content) == 0
}

// text returns the string at n, or "" if n is nil.
func (r *extensionsReader) text(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	isEmpty := isNull(n) || n.Value == ""
	if isEmpty || len(n.Value) > maxAccessText || strings.ContainsFunc(n.Value, unicode.IsControl) {
		r.w.report(n, "write a value of 1 to %d bytes on one line", maxAccessText)
	}
	return n.Value
}

// texts returns the list of strings under key, which must not be empty if it is present.
func (r *extensionsReader) texts(n *yaml.Node, key string, limit int) []string {
	r.filled(n, key)
	var all []string
	for _, e := range r.items(n, key, limit) {
		all = append(all, r.text(e))
	}
	return all
}

// role returns the role at n, which must be one of the allowed roles. n may be nil.
func (r *extensionsReader) role(n *yaml.Node, allowed ...string) string {
	if n == nil {
		return ""
	}
	if !slices.Contains(allowed, n.Value) {
		r.w.report(n, "%q is not a role that can be used here; write one of %s", n.Value, strings.Join(allowed, ", "))
	}
	return n.Value
}

// team returns the name at n, and checks that the teams block defines it. n may be nil.
func (r *extensionsReader) team(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	if teams := lookup(r.w.doc.root, "teams"); lookup(teams, n.Value) == nil {
		var names []string
		for i := 0; teams != nil && i < len(teams.Content); i += 2 {
			names = append(names, teams.Content[i].Value)
		}
		r.w.report(n, "there is no team %q%s", n.Value, cmp.Or(DidYouMean(n.Value, names), "; add it under teams"))
	}
	return n.Value
}

func (r *extensionsReader) accessToken(n *yaml.Node) AccessToken {
	t := AccessToken{
		Role: r.role(r.required(n, "role", "ingest"), tokenRoles...),
		Team: r.team(r.filled(n, "team")), SecretFile: r.text(r.required(n, "secret_file", "prometheus.token")),
	}
	if at := r.required(n, "name", "prometheus"); at != nil {
		t.Name = at.Value
		if !TokenName.MatchString(t.Name) {
			r.w.report(at, "write a name of at most 64 letters, digits, dots, @, - and _ that begins with a letter or a digit")
		}
	}
	if t.Role == "partner" && t.Team != "" {
		r.w.report(lookup(n, "team"), "a partner token reads the data of all teams; remove team")
	}
	return t
}

func (r *extensionsReader) accessProxy(n *yaml.Node) *AccessProxy {
	p := &AccessProxy{
		UserHeader:   r.header(r.required(n, "user_header", "X-Forwarded-Email")),
		GroupsHeader: r.header(r.filled(n, "groups_header")),
	}
	if list := r.required(n, "from", "[127.0.0.1/32]"); list != nil && len(list.Content) == 0 {
		r.w.report(list, "from is empty; add the address of the proxy, such as 127.0.0.1/32")
	}
	for _, e := range r.items(n, "from", maxEntries) {
		network, err := netip.ParsePrefix(e.Value)
		if address, addressErr := netip.ParseAddr(e.Value); addressErr == nil {
			network, err = address.Prefix(address.BitLen())
		}
		switch {
		case err != nil || network.Addr().Is4In6():
			r.w.report(e, "%q is not an IP address or a network; write it as in 10.0.0.5 or 10.0.0.0/28", e.Value)
		case network.Bits() == 0:
			r.w.report(e, "with %s, anyone could claim to be any user; list only the addresses of the proxy", e.Value)
		case network != network.Masked():
			r.w.report(e, "write %s for one address, or %s for the whole network", network.Addr(), network.Masked())
		}
		p.From, p.networks = append(p.From, e.Value), append(p.networks, network)
	}
	return p
}

// header returns the name of an HTTP header. n may be nil.
func (r *extensionsReader) header(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	if !httpguts.ValidHeaderFieldName(n.Value) {
		r.w.report(n, "%q is not the name of an HTTP header; write a name such as X-Forwarded-Email", n.Value)
	}
	return n.Value
}

func (r *extensionsReader) oidc(n *yaml.Node) *OIDC {
	const example = "https://id.example.com"
	o := &OIDC{
		ClientID:         r.text(r.required(n, "client_id", "tocsin")),
		ClientSecretFile: r.text(r.required(n, "client_secret_file", "oidc.secret")),
		Scopes:           r.texts(n, "scopes", maxLabels),
		Audiences:        r.texts(n, "audiences", maxLabels),
		UserClaim:        cmp.Or(r.text(r.filled(n, "user_claim")), "email"),
		GroupsClaim:      cmp.Or(r.text(r.filled(n, "groups_claim")), "groups"),
		Valid:            r.duration(r.optional(n, "valid"), defaultSessionValid),
		HTTPConfig:       r.client(n),
	}
	if len(o.Scopes) > 0 && !slices.Contains(o.Scopes, "openid") {
		o.Scopes = slices.Insert(o.Scopes, 0, "openid")
	}
	if at := r.required(n, "issuer", example); at != nil {
		o.Issuer = at.Value
		switch u, err := url.Parse(o.Issuer); {
		case err != nil || !isHTTPURL(u):
			r.w.report(at, "write a URL such as %s", example)
		case u.User != nil || strings.ContainsAny(o.Issuer, "?#"):
			r.w.report(at, "write the URL without a user, ? and #")
		case strings.Contains(u.Path, "/.well-known/"):
			r.w.report(at, "write the URL without /.well-known/openid-configuration")
		}
	}
	return o
}

// setDirectory resolves relative paths against dir. a may be nil.
func (a *Access) setDirectory(dir string) {
	if a == nil {
		return
	}
	for i := range a.Tokens {
		a.Tokens[i].SecretFile = commoncfg.JoinDir(dir, a.Tokens[i].SecretFile)
	}
	if o := a.OIDC; o != nil {
		o.ClientSecretFile = commoncfg.JoinDir(dir, o.ClientSecretFile)
		o.HTTPConfig.SetDirectory(dir)
	}
}

// ReadAccessSecret returns the secret in a file that the access block names, without the white
// space around it. It returns an error if the file is unreadable or the secret is unusable. The
// error does not contain the secret.
func ReadAccessSecret(path string) (string, error) {
	secret, err := readSecret(path)
	switch {
	case err != nil:
		return "", err
	case len(secret) < minAccessSecret:
		return "", fmt.Errorf("the secret in %s is shorter than %d characters", path, minAccessSecret)
	case strings.ContainsFunc(secret, unicode.IsControl):
		return "", fmt.Errorf("the secret in %s is not a single line of text", path)
	}
	return secret, nil
}

// checkAccessFiles runs the node-specific checks on the access block, which may be nil. Its problems
// are never mere defects, because a node would then reject Prometheus while it looks healthy.
func (w *walker) checkAccessFiles(a *Access, o Options) {
	if a == nil {
		return
	}
	n := lookup(w.doc.root, "access")
	if a.OIDC != nil {
		if _, err := commoncfg.NewClientFromConfig(*a.OIDC.HTTPConfig, "check"); err != nil && unreadablePath(err) == "" {
			w.report(lookup(n, "oidc"), "http_config: %v", err)
		}
	}
	if !o.NeedFiles {
		return
	}
	w.requireFiles(localFiles(a, o.extensionsDir()))
	owners := make(map[string]string)
	check := func(at *yaml.Node, path, owner, fix string) {
		switch secret, err := ReadAccessSecret(path); {
		case unreadablePath(err) != "":
		case err != nil:
			w.report(at, "%v; %s", err, fix)
		case owners[secret] != "":
			w.report(at, "this secret is also that of %s; %s", owners[secret], fix)
		default:
			owners[secret] = owner
		}
	}
	for i, t := range a.Tokens {
		check(lookup(entry(n, "tokens", i), "secret_file"), t.SecretFile, "the token "+t.Name, "create a new secret with `openssl rand -hex 32`")
	}
	if a.OIDC != nil {
		check(lookup(lookup(n, "oidc"), "client_secret_file"), a.OIDC.ClientSecretFile, "the client", "have the provider issue a new, random client secret")
	}
}

// IssuerProblem returns a problem at the position of access.oidc.issuer in a tocsin.yml.
func IssuerProblem(text []byte, message string) Problem {
	if d, _ := newDocument(ExtensionsFile, text); d != nil {
		return d.problem(cmp.Or(lookup(lookup(lookup(d.root, "access"), "oidc"), "issuer"), d.root), message)
	}
	return Problem{File: ExtensionsFile, Message: message}
}
