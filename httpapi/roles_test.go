package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/httpapi"
	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
)

// matrixCaller is a caller in the role matrix.
type matrixCaller struct {
	name string
	// roles lists the required roles that the caller satisfies on Alertmanager's routes and on the
	// routes for acknowledgements and notes. adminAPIRoles lists them for the rest of Tocsin's API.
	roles, adminAPIRoles []access.Role
	// prepare makes a request look as if it came from this caller.
	prepare func(*http.Request)
}

const (
	roleNone, roleIngest, roleViewer, roleOperator, roleAdmin = access.None, access.Ingest, access.Viewer, access.Operator, access.Admin
)

var pathParameter = regexp.MustCompile(`:[A-Za-z]+`)

// statusOf sends one request to a route, and returns the status of the response.
func (n *node) statusOf(method, path string, prepare func(*http.Request)) int {
	path = pathParameter.ReplaceAllString(path, "x")
	path = strings.ReplaceAll(path, "*", "heap")
	var req *http.Request
	if method == http.MethodGet || method == http.MethodHead {
		req = httptest.NewRequest(method, path, nil)
	} else {
		req = httptest.NewRequest(method, path, strings.NewReader("{}"))
		req.Header.Set("Content-Type", "application/json")
	}
	if strings.Contains(path, "/pprof/") {
		// Profiling blocks until the request is canceled.
		ctx, cancel := context.WithCancel(req.Context())
		cancel()
		req = req.WithContext(ctx)
	}
	prepare(req)
	w := httptest.NewRecorder()
	n.server.Handler().ServeHTTP(w, req)
	return w.Code
}

func bearer(secret string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+secret) }
}

func loopback(r *http.Request) { r.RemoteAddr, r.Host = "127.0.0.1:4242", "localhost:9093" }

func socket(r *http.Request) {
	r.RemoteAddr = "@"
	*r = *r.WithContext(access.WithPeer(r.Context(), access.Peer{UID: 1000}))
}

func (n *node) token(t *testing.T, name string, role access.Role, ttl time.Duration) string {
	t.Helper()
	_, secret, err := n.accessStore.Create(context.Background(), access.TokenSpec{Name: name, Role: role, TTL: ttl})
	if err != nil {
		t.Fatal(err)
	}
	return secret
}

// TestRoleMatrix requests every route as every kind of caller.
func TestRoleMatrix(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) { o.Web.Pprof = true })
	anonymous := func(*http.Request) {}
	publicOnly := []access.Role{roleNone}
	viewerRoles := []access.Role{roleNone, roleViewer}
	ingestRoles := []access.Role{roleNone, roleIngest}
	operatorRoles := []access.Role{roleNone, roleIngest, roleViewer, roleOperator}
	allRoles := append(slices.Clone(operatorRoles), roleAdmin, access.Partner)
	partnerRoles := []access.Role{roleNone, access.Partner}
	callers := []matrixCaller{
		{"anonymous, before there are tokens", operatorRoles, []access.Role{roleNone, roleViewer}, anonymous},
		{"loopback, before there are tokens", operatorRoles, viewerRoles, loopback},
	}
	n.checkMatrix(t, callers)

	callers = []matrixCaller{
		{"an ingest token", ingestRoles, ingestRoles, bearer(n.token(t, "i", roleIngest, 0))},
		{"a viewer token", viewerRoles, viewerRoles, bearer(n.token(t, "v", roleViewer, 0))},
		{"an operator token", operatorRoles, operatorRoles, bearer(n.token(t, "o", roleOperator, 0))},
		{"a partner token", partnerRoles, partnerRoles, bearer(n.token(t, "p", access.Partner, 0))},
		{"an admin token", allRoles, allRoles, bearer(n.token(t, "a", roleAdmin, time.Hour))},
		{"a wrong token", ingestRoles, publicOnly, bearer("tocsin_000000000000_" + strings.Repeat("x", 43))},
		{"anonymous", operatorRoles, []access.Role{roleNone, roleViewer}, anonymous},
		{"loopback", operatorRoles, viewerRoles, loopback},
		{"the admin socket", allRoles, allRoles, socket},
		{"a viewer token on loopback", viewerRoles, viewerRoles, func(r *http.Request) {
			loopback(r)
			bearer(n.token(t, fmt.Sprint(time.Now().UnixNano()), roleViewer, 0))(r)
		}},
		{"a proxy on loopback", operatorRoles, []access.Role{roleNone, roleViewer}, func(r *http.Request) { loopback(r); r.Header.Set("X-Forwarded-For", "10.9.9.9") }},
	}
	n.checkMatrix(t, callers)

	permanentToken := n.token(t, "b", roleAdmin, 0)
	for role, roles := range map[access.Role][]access.Role{roleNone: publicOnly, roleIngest: ingestRoles, roleViewer: viewerRoles, roleOperator: operatorRoles} {
		n.extensions = []byte("access: {anonymous: " + role.String() + "}")
		adminAPIRoles := slices.DeleteFunc(slices.Clone(roles), func(r access.Role) bool { return r == roleOperator })
		badTokenRoles := publicOnly
		if slices.Contains(roles, roleIngest) {
			badTokenRoles = ingestRoles // an invalid token must not cause alerts to be lost
		}
		n.checkMatrix(t, []matrixCaller{
			{"anonymous with the role " + role.String(), roles, adminAPIRoles, anonymous},
			{"loopback, where anonymous is " + role.String(), roles, adminAPIRoles, loopback},
			{"the admin socket, where anonymous is " + role.String(), allRoles, allRoles, socket},
			{"a wrong token, where anonymous is " + role.String(), badTokenRoles, publicOnly, bearer("tocsin_wrong")},
			{"an admin token on loopback", allRoles, allRoles, func(r *http.Request) {
				loopback(r)
				bearer(permanentToken)(r)
			}},
		})
	}
}

// checkMatrix requests every route as each of the callers, and checks which requests are refused.
func (n *node) checkMatrix(t *testing.T, callers []matrixCaller) {
	t.Helper()
	requests := 0
	for _, route := range n.server.Routes() {
		need := n.server.RequiredRole(route)
		for _, c := range callers {
			roles := c.roles
			if need != access.Ingest && strings.HasPrefix(route.Path, admin.Path) && !isOpenLikeSilences(route.Path) || route.Path == "/receiver-test" || route.Path == "/messages" {
				roles = c.adminAPIRoles
			}
			status := n.statusOf(route.Method, route.Path, c.prepare)
			refused := status == 401 || status == 403 || status == 429
			isAnonymous := strings.Contains(c.name, "anonymous") && !strings.Contains(c.name, "socket") || strings.Contains(c.name, "loopback") && !strings.Contains(c.name, "token on")
			needsToken := route.Path == admin.Path+"/config/plan" || route.Path == admin.Path+"/silences/plan" && !slices.Contains(c.roles, access.Operator)
			if want := !slices.Contains(roles, need) || isAnonymous && needsToken; refused != want {
				t.Errorf("%s: %s %s (requires %v) = %d, want refused: %v", c.name, route.Method, route.Path, need, status, want)
			}
			requests++
		}
	}
	if requests < 60*len(callers) {
		t.Errorf("sent only %d requests, want at least 60 per caller", requests)
	}
}

// isOpenLikeSilences reports whether a route of Tocsin's API has the same access rules as silences.
func isOpenLikeSilences(path string) bool {
	return path == admin.Path+"/silences" || path == admin.Path+"/resends" || strings.HasPrefix(path, admin.Path+"/acks") || strings.HasPrefix(path, admin.Path+"/notes") || strings.HasPrefix(path, admin.Path+"/overrides")
}

// No route that changes anything is open to viewers.
func TestViewersCannotWrite(t *testing.T) {
	n := newNode(t, nil)
	for _, r := range n.server.Routes() {
		need := n.server.RequiredRole(r)
		isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
		isIngest := strings.HasSuffix(strings.TrimSuffix(r.Path, "/"), "/alerts") || r.Path == admin.Path+"/heartbeats/:name"
		isSignInOrOut := strings.HasPrefix(r.Path, "/sign-") // signing in or out changes nothing on the node
		isSignedLink := r.Path == "/tap"                     // its token is the credential
		isPlan := strings.HasSuffix(r.Path, "/plan")         // it changes nothing
		if !isRead && !isPlan && !isIngest && !isSignInOrOut && !isSignedLink && need != roleOperator && need != roleAdmin {
			t.Errorf("%s %s requires %v, want operator or admin", r.Method, r.Path, need)
		}
		// These routes check a configuration, handle acknowledgements, overrides, notes or heartbeats,
		// or send a test notification.
		harmless := isPlan || strings.HasPrefix(r.Path, admin.Path+"/config/") || isOpenLikeSilences(r.Path) ||
			r.Path == admin.Path+"/receivers/:name/test" || strings.HasPrefix(r.Path, admin.Path+"/heartbeats/")
		if !isRead && strings.HasPrefix(r.Path, admin.Path) && need != roleAdmin && !harmless {
			t.Errorf("%s %s changes the cluster but requires %v, want admin", r.Method, r.Path, need)
		}
	}
}
