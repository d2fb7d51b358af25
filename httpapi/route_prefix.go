package httpapi

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/labstack/echo/v4"
)

// trimRoutePrefix returns path without prefix, or "" if path is not below prefix.
func trimRoutePrefix(prefix, path string) string {
	rest, ok := strings.CutPrefix(path, prefix)
	if !ok || rest != "" && rest[0] != '/' {
		return ""
	}
	return rest
}

// withPrefix returns a handler that adds prefix to the paths that lack it.
func withPrefix(prefix string, h http.Handler) http.Handler {
	if prefix == "" {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if trimRoutePrefix(prefix, r.URL.Path) == "" {
			r = withPath(r, func(path string) string { return prefix + path })
		}
		h.ServeHTTP(w, r)
	})
}

// withPath returns a shallow copy of r whose path has been passed through the given function.
func withPath(r *http.Request, change func(string) string) *http.Request {
	clone, u := *r, *r.URL
	u.Path = change(u.Path)
	if u.RawPath != "" {
		u.RawPath = change(u.RawPath)
	}
	clone.URL = &u
	return &clone
}

var repeatedSlashes = regexp.MustCompile("//+")

// withCleanPath returns a handler that removes repeated and trailing slashes from the path. For
// example, a client whose base URL ends in a slash posts alerts to //api/v2/alerts. Alertmanager
// responds with a redirect, but some clients do not follow it. Index pages keep their trailing
// slash, because their links are relative to it.
func withCleanPath(prefix string, h http.Handler) http.Handler {
	clean := func(path string) string {
		path = repeatedSlashes.ReplaceAllString(path, "/")
		switch trimmed := strings.TrimSuffix(path, "/"); trimmed {
		case "", prefix, prefix + "/debug/pprof":
			return path
		default:
			return trimmed
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path := r.URL.Path; strings.HasSuffix(path, "/") || strings.Contains(path, "//") {
			r = withPath(r, clean)
		}
		h.ServeHTTP(w, r)
	})
}

// redirectTrailingSlash is the middleware that moves a browser from /cluster/ to /cluster, because the links
// of the web UI are relative. So is the redirect: a proxy may add a path that the node does not know.
func (s *Server) redirectTrailingSlash(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		r := c.Request()
		sent, _, _ := strings.Cut(r.RequestURI, "?")
		slashes := len(sent) - len(strings.TrimRight(sent, "/"))
		if slashes == 0 || r.Method != http.MethodGet || strings.HasSuffix(r.URL.Path, "/") {
			return next(c)
		}
		if policy, _ := s.router.PolicyOf(c); !policy.WebUI {
			return next(c)
		}
		clean := r.URL.EscapedPath()
		to := strings.Repeat("../", slashes) + clean[strings.LastIndexByte(clean, '/')+1:]
		return redirectWithQuery(c, http.StatusFound, to)
	}
}

// redirectWithQuery redirects to a path, and keeps the query of the request.
func redirectWithQuery(c echo.Context, status int, path string) error {
	return c.Redirect(status, strings.TrimSuffix(path+"?"+c.Request().URL.RawQuery, "?"))
}
