package access

import (
	"context"
	"slices"
)

// Policy says who may call a route, and whether the route needs a quorum. The zero value is the
// strictest policy: it admits only admins of the whole cluster, and writes need a quorum.
type Policy struct {
	// Role is the role that the caller needs. If it is unset, the caller needs Admin, unless the
	// route is Public.
	Role Role
	// Public admits every caller to a route that has no Role.
	Public bool
	// OpenToAnonymous lets anonymous callers keep the operator role, which they have by default
	// because Alertmanager lets anyone create silences. On other routes, they can at most read, and
	// post alerts and heartbeats.
	OpenToAnonymous bool
	// ClosedToAnonymous requires credentials on a route for viewers.
	ClosedToAnonymous bool
	// OpenToLocal admits a pod's sidecar, whatever the role of anonymous callers. A proxy in the pod
	// can make strangers look local, so the route must be harmless.
	OpenToLocal bool
	// OpenToTeams admits callers who have the role only in a team. The handler must restrict what it
	// does to that team; see ScopeOf. Routes for viewers are always open to teams.
	OpenToTeams bool
	// WebUI accepts the session cookie, and offers the sign-in form to a browser that is denied.
	WebUI bool
	// WithoutQuorum lets a write reach the handler although the node has not caught up with the
	// leader. The handler must not decide anything on stale state. Reads need no quorum anyway.
	WithoutQuorum bool
}

// RequiredRole returns the role that the caller needs, with the default filled in.
func (p Policy) RequiredRole() Role {
	if p.Role == None && !p.Public {
		return Admin
	}
	return p.Role
}

// effectiveRole returns the role that a caller with the given role has on this route.
func (p Policy) effectiveRole(role Role, anonymous bool) Role {
	if anonymous && p.ClosedToAnonymous {
		return None
	}
	keepsRole := !anonymous || p.OpenToAnonymous || p.RequiredRole() == Ingest
	if keepsRole {
		return role
	}
	return min(role, Viewer)
}

// isOpenToAll reports whether the route must work whatever is wrong with the caller's credentials.
// That holds for routes that need no role, and for alerts if anonymous requests may post them.
func (p Policy) isOpenToAll(snap *snapshot) bool {
	role := p.RequiredRole()
	return role == None || role == Ingest && snap.configured.anonymousRole().Allows(Ingest)
}

// match reports whether any of the grants has the route's role. If only grants for teams have it,
// match also returns the names of those teams.
func (p Policy) match(grants []grant, anonymous bool) (teams []string, ok bool) {
	if p.RequiredRole() == None {
		return nil, true
	}
	for _, g := range grants {
		switch {
		case !p.effectiveRole(g.role, anonymous).Allows(p.RequiredRole()):
		case g.team == "":
			return nil, true
		case !slices.Contains(teams, g.team):
			teams = append(teams, g.team)
		}
	}
	return teams, len(teams) > 0
}

// MayCall reports whether the caller in ctx may call a route with the given policy. The web UI uses
// it to decide whether a view offers an action.
func MayCall(ctx context.Context, p Policy) bool {
	teams, ok := p.match(callerOf(ctx).grants, Actor(ctx).Name == Anonymous)
	admitsTeams := p.OpenToTeams || p.RequiredRole() == Viewer
	return ok && (len(teams) == 0 || admitsTeams)
}
