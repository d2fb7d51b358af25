package httpapi

import (
	"net/http"
	"regexp"
	"strings"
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
