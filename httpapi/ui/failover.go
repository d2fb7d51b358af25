package ui

import (
	"net"
	"regexp"
	"strconv"
	"strings"

	"tocsin/fsm/model"
)

// maxNodes limits the other nodes that a page lists for failover.
const maxNodes = 8

// hostPattern matches a host name or an IPv4 address. These are the only hosts that a content
// security policy can list.
var hostPattern = regexp.MustCompile(`^[A-Za-z0-9.-]+$`)

// otherNodes returns the advertised API addresses, as host:port, of the members that a browser can
// fail over to.
func otherNodes(s *model.Status) []string {
	var out []string
	for i := range s.Peers {
		p := &s.Peers[i]
		host, port, _ := net.SplitHostPort(p.API)
		_, err := strconv.ParseUint(port, 10, 16)
		if !p.Self && p.IsMember() && err == nil && hostPattern.MatchString(host) && len(out) < maxNodes {
			out = append(out, p.API)
		}
	}
	return out
}

// contentSecurityPolicy restricts a page to its own origin and inline images, plus health checks of
// the given nodes.
func contentSecurityPolicy(nodes []string) string {
	return "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; connect-src " +
		strings.Join(append([]string{"'self'"}, nodes...), " ") + "; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
}
