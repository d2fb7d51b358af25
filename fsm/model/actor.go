package model

// ActorLocal is the [Actor] name for a request that has no token and comes from the node's own
// machine.
const ActorLocal = "local"

// Actor identifies who requested a change.
type Actor struct {
	// Name is "token:<name>", "user:<name>", "unix:<uid>", ActorLocal or "anonymous". It is empty
	// if Tocsin made the change on its own.
	Name string `cbor:"1,keyasint,omitempty"`
	// Address is the client's host, or empty for the node's own machine.
	Address string `cbor:"2,keyasint,omitempty"`
}
