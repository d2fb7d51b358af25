package model

import "strings"

// ActorLocal is the [Actor] name for a change that the node's own machine causes without credentials,
// such as a reload.
const ActorLocal = "local"

// UserPrefix begins the [Actor] name of a person or a basic-auth user.
const UserPrefix = "user:"

// MaxGroupsBytes limits [Actor.Groups].
const MaxGroupsBytes = 2048

// Actor identifies who requested a change.
type Actor struct {
	// Name is "token:<name>", "user:<name>", "unix:<uid>", ActorLocal or "anonymous". For a button,
	// it is "slack:<id> <name>", "telegram:<id> <name>" or "link:<receiver>". It is empty if Tocsin
	// made the change on its own.
	Name string `cbor:"1,keyasint,omitempty"`
	// Address is the client's host, or empty for the admin socket and a local reload.
	Address string `cbor:"2,keyasint,omitempty"`
	// Person is set if the sign-in provider or the trusted proxy identified the actor.
	Person bool `cbor:"3,keyasint,omitempty"`
	// Groups lists the person's groups that a grant names, one per line. With them, another node
	// can authorize a change that was made without a quorum.
	Groups string `cbor:"4,keyasint,omitempty"`
	// Teams names the teams in which the actor needs its role for this change of a silence, an
	// acknowledgement or a note. It is empty if the actor used a role in the whole cluster.
	Teams TeamSet `cbor:"5,keyasint,omitempty"`
}

// Author returns the author to show for the actor's change. A person cannot claim another name.
func (a Actor) Author(claimed string) string {
	if a.Person {
		return strings.TrimPrefix(a.Name, UserPrefix)
	}
	return claimed
}

// ConfigAuthor returns the author to record for a version of the configuration: the name that the
// client claims, followed by its authenticated identity. The identity is omitted for a client on the
// node's own machine, because it does not name a person.
func (a Actor) ConfigAuthor(claimed string) string {
	isLocal := a.Name == "" || a.Name == ActorLocal || strings.HasPrefix(a.Name, "unix")
	if IsFileAuthor(claimed + " ") {
		claimed = `"` + claimed + `"` // otherwise the version could pass for the result of a reload
	}
	switch {
	case claimed == "":
		return a.Name
	case isLocal:
		return claimed
	default:
		return claimed + " (" + a.Name + ")"
	}
}
