package access

import (
	"errors"
	"fmt"
)

// Role is a set of permissions.
type Role uint8

// The roles. Ingest and Viewer are disjoint, Operator includes both, and Admin includes every role.
const (
	// None may only check the node's health and sign in.
	None Role = iota
	// Ingest may post alerts and heartbeats.
	Ingest
	// Viewer may read.
	Viewer
	// Operator may also change silences, acknowledgements and notes, reload the configuration file,
	// and read the audit log.
	Operator
	// Admin may also change the configuration, the cluster and the access rules.
	Admin
	// Partner is the role of a partner cluster. It may only read this cluster's partner report.
	Partner
)

// ErrRole is returned for an unknown role name.
var ErrRole = errors.New("not a role")

var roleNames = [...]string{"none", "ingest", "viewer", "operator", "admin", "partner"}

// ParseRole returns the role with the given name.
func ParseRole(s string) (Role, error) {
	for i, name := range roleNames {
		if name == s {
			return Role(i), nil
		}
	}
	return None, fmt.Errorf("%q is %w: use none, ingest, viewer, operator, admin or partner", s, ErrRole)
}

// String returns the name of the role.
func (r Role) String() string {
	if int(r) >= len(roleNames) {
		return "unknown"
	}
	return roleNames[r]
}

// Allows reports whether r includes the permissions of the required role.
func (r Role) Allows(required Role) bool {
	switch required {
	case None:
		return true
	case Partner:
		return r == Partner || r == Admin
	case Ingest, Viewer:
		return r == required || r >= Operator && r <= Admin
	default:
		return r >= required && r <= Admin
	}
}

// MarshalText implements encoding.TextMarshaler.
func (r Role) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Role) UnmarshalText(b []byte) error {
	p, err := ParseRole(string(b))
	if err != nil {
		return err
	}
	*r = p
	return nil
}
