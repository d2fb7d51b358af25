package config

import (
	"net/netip"
	"regexp"
	"slices"
	"time"

	commoncfg "github.com/prometheus/common/config"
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

var tokenName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]*$`)

// IsTokenName reports whether an API token can have the given name.
func IsTokenName(name string) bool { return len(name) <= 64 && tokenName.MatchString(name) }
