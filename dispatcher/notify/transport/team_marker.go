package transport

import (
	"net/http"
	"strings"
)

// teamMarker ends the User-Agent of every request that a team's receiver makes. It is part of that
// header because a configuration cannot set it, and because it is the only header that an OAuth 2.0
// token request inherits.
const teamMarker = "Tocsin-Team"

// IsFromTeam reports whether a team's receiver has sent r. A team chooses the URL and the headers of
// such a request, but the connection comes from a node, so its address must not be trusted. Any
// client can imitate the marker, so it must never grant anything.
func IsFromTeam(r *http.Request) bool { return strings.Contains(r.UserAgent(), teamMarker) }

// WithTeamMarker returns a copy of req for which IsFromTeam is true.
func WithTeamMarker(req *http.Request) *http.Request {
	marked := req.Clone(req.Context())
	marked.Header.Set("User-Agent", strings.TrimSpace(req.UserAgent()+" "+teamMarker))
	return marked
}
