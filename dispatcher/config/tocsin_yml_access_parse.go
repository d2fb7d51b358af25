package config

import (
	"bytes"
	"cmp"
	"context"
	"net/netip"
	"net/url"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
	"gopkg.in/yaml.v3"
)

// ParseAccess returns the access block of a tocsin.yml, or nil if there is none. Relative paths
// start at dir. It ignores problems in other blocks, so that they cannot lift the restrictions. It
// reads no files. Its error has type Problems; an interruption by ctx is one of them.
func ParseAccess(ctx context.Context, text []byte, dir string) (*Access, error) {
	if isBlank(text) {
		return nil, nil
	}
	d, problems := newLimitedDocument(ExtensionsFile, text, ownLimits)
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
		if !IsTokenName(t.Name) {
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
		p.From = append(p.From, e.Value)
		p.networks = append(p.networks, network)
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

// IssuerProblem returns a problem at the position of access.oidc.issuer in a tocsin.yml.
func IssuerProblem(text []byte, message string) Problem {
	if d, _ := newLimitedDocument(ExtensionsFile, text, ownLimits); d != nil {
		return d.problem(cmp.Or(lookup(lookup(lookup(d.root, "access"), "oidc"), "issuer"), d.root), message)
	}
	return Problem{File: ExtensionsFile, Message: message}
}
