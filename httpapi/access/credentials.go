package access

import (
	"net/http"
	"os"
	"strings"

	"gopkg.in/yaml.v3"
)

// TokenHeader carries a token if the Authorization header is used for something else.
const TokenHeader = "X-Tocsin-Token"

// credential holds the credentials of a request.
type credential struct {
	// secret is the token secret that was presented, or empty.
	secret string
	// user is a basic-auth user whose password exporter-toolkit has checked, or empty.
	user string
}

// credentialOf returns the credentials of r. With basic authentication the password is taken as a
// token, whatever the user name, unless the name is a user of the web configuration.
func (g *Gate) credentialOf(r *http.Request) credential {
	var c credential
	scheme, value, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case strings.EqualFold(scheme, "Bearer"):
		c.secret = strings.TrimSpace(value)
	case strings.EqualFold(scheme, "Basic"):
		user, password, ok := r.BasicAuth()
		switch {
		case !ok:
		case g.basicAuth.has(user):
			c.user = user
		default:
			c.secret = password
		}
	}
	if headerToken := r.Header.Get(TokenHeader); headerToken != "" {
		c.secret = headerToken
	}
	return c
}

// basicAuthUsers looks up users in exporter-toolkit's configuration file. The toolkit has already
// checked the password. As in the toolkit, the file is read on each request, so it can change while
// the node runs.
type basicAuthUsers struct{ file string }

func (u basicAuthUsers) has(name string) bool {
	if u.file == "" || name == "" {
		return false
	}
	text, err := os.ReadFile(u.file)
	if err != nil {
		return false
	}
	var web struct {
		Users map[string]string `yaml:"basic_auth_users"`
	}
	if yaml.Unmarshal(text, &web) != nil {
		return false
	}
	_, ok := web.Users[name]
	return ok
}
