package app

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"

	"tocsin/httpapi/doctor"
)

// externalURL parses rawURL. If rawURL is empty, the URL is built from the host name and
// listenAddr's port. The path of the result has no trailing slash.
func externalURL(rawURL, listenAddr string) (*url.URL, error) {
	if rawURL == "" {
		host, err := os.Hostname()
		if err != nil {
			return nil, fmt.Errorf("find host name for --web.external-url: %w", err)
		}
		rawURL = "http://" + host + "/"
		if _, port, err := net.SplitHostPort(listenAddr); err == nil {
			rawURL = "http://" + net.JoinHostPort(host, port) + "/"
		}
	}
	u, err := url.Parse(rawURL)
	if err != nil {
		return nil, fmt.Errorf("%w: --web.external-url: %w", ErrSettings, err)
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("%w: --web.external-url %q must begin with http:// or https://", ErrSettings, rawURL)
	}
	u.Path = cleanPrefix(u.Path)
	return u, nil
}

func cleanPrefix(path string) string {
	path = strings.Trim(path, "/")
	if path == "" {
		return ""
	}
	return "/" + path
}

// selfURLMatcher returns a function that reports whether a URL points to this node, as far as that
// can be determined without network access. URLs of the other nodes are caught too, because every
// voter runs the same check on a new configuration.
func selfURLMatcher(external *url.URL, listeners []net.Listener) func(*url.URL) bool {
	return func(u *url.URL) bool {
		if u.Host == external.Host && strings.Trim(u.Path, "/") == strings.Trim(external.Path, "/") {
			return true
		}
		return slices.ContainsFunc(listeners, func(l net.Listener) bool { return listensAt(l, u) })
	}
}

func listensAt(l net.Listener, u *url.URL) bool {
	host, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil || port != cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]) {
		return false
	}
	names := []string{host}
	if net.ParseIP(host).IsUnspecified() {
		machine, _ := os.Hostname() // if this fails, only the IP addresses are compared
		names = append(doctor.OwnAddresses(), machine)
	}
	if slices.Contains(names, "127.0.0.1") {
		names = append(names, "localhost")
	}
	return slices.Contains(names, u.Hostname())
}
