package access

import (
	"net/http"
	"os"
	"strings"

	"gopkg.in/yaml.v3"
)

// TokenHeader is an alternative header for the token, for clients that need the Authorization
// header for something else, such as a proxy.
const TokenHeader = "X-Tocsin-Token"

// credential holds the credentials of a request.
type credential struct {
	// secret is the token secret that was presented, or empty.
	secret string
	// mayBeForProxy is set if secret is from the Authorization header, which proxies pass on.
	mayBeForProxy bool
	// isBearer is set if secret is a bearer token.
	isBearer bool
	// user is the name of a basic-auth user, or empty. The password has been checked by
	// exporter-toolkit.
	user string
}

// credentialOf returns the credentials of r. Basic authentication has two uses. If the user is
// listed in the web configuration file, the request comes from that user. With any other user name,
// the password may be a token.
func (g *Gate) credentialOf(r *http.Request) credential {
	var c credential
	scheme, value, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case strings.EqualFold(scheme, "Bearer"):
		c = credential{secret: strings.TrimSpace(value), mayBeForProxy: true, isBearer: true}
	case strings.EqualFold(scheme, "Basic"):
		user, password, ok := r.BasicAuth()
		switch {
		case !ok:
		case g.basicAuth.has(user):
			c.user = user
		default:
			c = credential{secret: password, mayBeForProxy: true}
		}
	}
	if headerToken := r.Header.Get(TokenHeader); headerToken != "" {
		return credential{secret: headerToken, user: c.user}
	}
	return c
}

// basicAuthUsers looks up users in exporter-toolkit's configuration file. The toolkit has already
// checked the password. As in the toolkit, the file is read on each request, so it can change while
// the node runs.
type basicAuthUsers struct{ file string }

func (u basicAuthUsers) has(name string) bool {
	if name == "" {
		return false
	}
	_, ok := readWebConfig(u.file).Users[name]
	return ok
}

// webConfig is the part of exporter-toolkit's configuration file that restricts access.
type webConfig struct {
	Users map[string]string `yaml:"basic_auth_users"`
	TLS   struct {
		ClientAuth string `yaml:"client_auth_type"`
	} `yaml:"tls_server_config"`
}

// readWebConfig returns the zero webConfig if there is no usable file. The toolkit reports the error.
func readWebConfig(file string) (web webConfig) {
	if file == "" {
		return web
	}
	if text, err := os.ReadFile(file); err != nil || yaml.Unmarshal(text, &web) != nil {
		return webConfig{}
	}
	return web
}

// RequiresLogin reports whether exporter-toolkit's configuration file, which may be "", demands a
// password or a client certificate.
func RequiresLogin(webConfigFile string) bool {
	web := readWebConfig(webConfigFile)
	return len(web.Users) > 0 || strings.HasPrefix(web.TLS.ClientAuth, "Require")
}
