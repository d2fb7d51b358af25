package httpapi_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/labstack/echo/v4"
	"github.com/rogpeppe/go-internal/diff"

	"tocsin/dispatcher/config"
	"tocsin/httpapi"
	"tocsin/httpapi/access"
	"tocsin/httpapi/backend"
)

var update = flag.Bool("update", false, "rewrite the golden files")

const policyLegend = `# The policy of every route, as TestRoutePolicies observes it: the required role, and these words.
#
#   anonymous     admits anonymous requests, unless the access block restricts them
#   local         admits requests from the node's pod, whatever the access block says
#   teams         admits a team's token
#   cookie        identifies the caller by the session cookie
#   cross-origin  is a write that is exempt from the check for cross-site request forgery
#   quorum        first catches up with the leader, and fails if it cannot
#   consistent    does so only with consistent=true, or while the node is joining
#   joining       does so only while the node is joining

`

// TestRoutePolicies makes every change to the policy of a route visible in a golden file. It sends
// requests instead of reading the declarations, so it also covers the code that enforces them.
func TestRoutePolicies(t *testing.T) {
	t.Parallel()
	var got strings.Builder
	got.WriteString(policyLegend)
	policies := make(map[string]string)
	for _, prefix := range []string{"", "/am"} {
		if prefix != "" {
			fmt.Fprintf(&got, "\n# What differs with the route prefix %s.\n\n", prefix)
		}
		p := newPolicyProbe(t, prefix)
		routes := p.server.Routes()
		slices.SortFunc(routes, func(a, b *echo.Route) int {
			return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Method, b.Method))
		})
		for _, r := range routes {
			key := r.Method + " " + strings.TrimPrefix(r.Path, prefix)
			if policy := p.describe(r); policy != policies[key] {
				policies[key] = policy
				fmt.Fprintf(&got, "%-6s %-40s %s\n", r.Method, r.Path, policy)
			}
		}
	}
	got.WriteString("\n# Requests that match no route need neither a role nor a quorum.\n\n")
	got.WriteString(describeUnrouted(t))

	const golden = "testdata/route_policies.txt"
	if *update {
		if err := os.WriteFile(golden, []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Errorf("the policies differ; -update accepts them:\n%s", diff.Diff(golden, want, "got", []byte(got.String())))
	}
}

// A form of the web UI must not allow more than the API route for the same action.
func TestFormsHaveThePolicyOfTheirAPIRoute(t *testing.T) {
	const admin = "/api/tocsin/v1"
	apiRoutes := map[string]string{
		"/ack": admin + "/acks", "/ack-end": admin + "/acks/:id",
		"/note": admin + "/notes", "/note-remove": admin + "/notes/:id",
		"/override": admin + "/overrides", "/override-end": admin + "/overrides/:id",
		"/receiver-test": admin + "/receivers/:name/test", "/resend": admin + "/resends",
		"/silences": "/api/v2/silences", "/silence-extend": "/api/v2/silences", "/silence-renew": "/api/v2/silences",
		"/silence-skip": "/api/v2/silences", "/silence-restore": "/api/v2/silences", "/silence-expire": "/api/v2/silence/:silenceID",
	}
	golden, err := os.ReadFile("testdata/route_policies.txt")
	if err != nil {
		t.Fatal(err)
	}
	writes := make(map[string][]string) // the words of each policy, by path
	for line := range strings.Lines(string(golden)) {
		words := strings.Fields(strings.Replace(line, "cross-origin", "", 1))
		if len(words) > 2 && (words[0] == "POST" || words[0] == "DELETE") {
			writes[words[1]] = words[2:]
		}
	}
	for path, policy := range writes {
		i := slices.Index(policy, "cookie")
		if i < 0 || policy[0] == "none" {
			continue
		}
		if want := writes[apiRoutes[path]]; !slices.Equal(slices.Concat(policy[:i], policy[i+1:]), want) {
			t.Errorf("the form %s has the policy %q, but the API route %q has %q", path, policy, apiRoutes[path], want)
		}
	}
}

// policyProbe is a node whose handlers only record that a request has reached them.
type policyProbe struct {
	*node
	// secrets has a token for each role.
	secrets    map[access.Role]string
	teamSecret string
	cookie     *http.Cookie
	isJoining  bool
	last       probeResult
}

// probeResult is what became of one request.
type probeResult struct {
	admitted bool
	caughtUp bool
	actor    string
}

// tokenRoles lists each role before the roles that include it.
var tokenRoles = []access.Role{access.Ingest, access.Viewer, access.Partner, access.Operator, access.Admin}

func newPolicyProbe(t *testing.T, prefix string) *policyProbe {
	t.Helper()
	p := &policyProbe{secrets: make(map[access.Role]string)}
	p.node = newNode(t, func(o *httpapi.Options) {
		o.Web.Pprof, o.Web.HasSidecar = true, true
		o.Web.RoutePrefix = prefix
		o.Services.Config = func() *backend.Config { return &backend.Config{Teams: config.Teams{"db": {Name: "db"}}} }
		o.Services.LacksState = func() bool { return p.isJoining }
		o.Services.CatchUp = func(context.Context) error {
			p.last.caughtUp = true
			return nil
		}
	})
	for _, role := range tokenRoles {
		p.secrets[role] = p.token(t, role.String(), role, 0)
	}
	var err error
	_, p.teamSecret, err = p.accessStore.Create(t.Context(), access.TokenSpec{Name: "db", Role: access.Admin, Team: "db"})
	if err != nil {
		t.Fatal(err)
	}
	form := url.Values{"token": {p.secrets[access.Admin]}}.Encode()
	w := p.do(http.MethodPost, prefix+"/sign-in", form, "Content-Type", "application/x-www-form-urlencoded")
	cookies := w.Result().Cookies()
	if len(cookies) == 0 {
		t.Fatalf("POST /sign-in = %d without a cookie", w.Code)
	}
	p.cookie = cookies[0]
	p.server.ReplaceHandlers(func(c echo.Context) error {
		p.last.admitted = true
		p.last.actor = access.Actor(c.Request().Context()).Name
		return nil
	})
	return p
}

// send requests a route while anonymous requests have the given role.
func (p *policyProbe) send(r *echo.Route, anonymous access.Role, changes ...func(*http.Request)) probeResult {
	p.extensions = []byte("access: {anonymous: " + anonymous.String() + "}")
	p.last = probeResult{}
	p.statusOf(r.Method, r.Path, func(req *http.Request) {
		for _, change := range changes {
			change(req)
		}
	})
	return p.last
}

// describe returns the policy of a route in the words of policyLegend.
func (p *policyProbe) describe(r *echo.Route) string {
	asAdmin := bearer(p.secrets[access.Admin])
	withCookie := func(req *http.Request) { req.AddCookie(p.cookie) }
	crossSite := func(req *http.Request) { req.Header.Set("Sec-Fetch-Site", "cross-site") }
	isWrite := r.Method != http.MethodGet && r.Method != http.MethodHead

	words := []string{fmt.Sprintf("%-8s", p.lowestRole(r))}
	if p.send(r, access.Operator).admitted {
		words = append(words, "anonymous")
	}
	if p.send(r, access.None, loopback).admitted {
		words = append(words, "local")
	}
	if p.send(r, access.None, bearer(p.teamSecret)).admitted {
		words = append(words, "teams")
	}
	if p.send(r, access.None, withCookie).actor == "token:admin" {
		words = append(words, "cookie")
	}
	if isWrite && p.send(r, access.None, asAdmin, crossSite).admitted {
		words = append(words, "cross-origin")
	}
	words = append(words, p.catchUpRule(r))
	return strings.TrimSpace(strings.Join(words, " "))
}

func (p *policyProbe) lowestRole(r *echo.Route) string {
	if p.send(r, access.None).admitted {
		return access.None.String()
	}
	for _, role := range tokenRoles {
		if p.send(r, access.None, bearer(p.secrets[role])).admitted {
			return role.String()
		}
	}
	return "nobody"
}

// catchUpRule returns the word for when a route catches up with the leader, or "" if it never does.
func (p *policyProbe) catchUpRule(r *echo.Route) string {
	asAdmin := bearer(p.secrets[access.Admin])
	if p.send(r, access.None, asAdmin).caughtUp {
		return "quorum"
	}
	consistent := func(req *http.Request) { req.URL.RawQuery = "consistent=true" }
	if p.send(r, access.None, asAdmin, consistent).caughtUp {
		return "consistent"
	}
	p.isJoining = true
	defer func() { p.isJoining = false }()
	if p.send(r, access.None, asAdmin).caughtUp {
		return "joining"
	}
	return ""
}

// describeUnrouted returns the responses to anonymous requests with an unknown path or method.
func describeUnrouted(t *testing.T) string {
	t.Helper()
	n := newNode(t, func(o *httpapi.Options) {
		o.Services.CatchUp = func(context.Context) error {
			t.Error("a request without a route made the node catch up")
			return nil
		}
	})
	n.token(t, "admin", access.Admin, 0)
	n.extensions = []byte("access: {anonymous: none}")
	var out strings.Builder
	for _, path := range []string{"/nothing", "/silences", "/api/v1/nothing", "/api/v2/nothing", "/api/v2/silences", "/api/tocsin/v1/nothing", "/api/tocsin/v1/acks"} {
		for _, method := range []string{http.MethodHead, http.MethodPut, http.MethodOptions} {
			w := n.do(method, path, "")
			fmt.Fprintf(&out, "%s %s: %d, allows %q\n", method, path, w.Code, w.Header().Get("Allow"))
		}
	}
	return out.String()
}
