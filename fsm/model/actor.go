package model

// ActorLocal is the name of an [Actor] on the node's own machine that has presented no token.
const ActorLocal = "local"

// Actor identifies who requested a change.
type Actor struct {
	// Name is "token:<name>", "user:<name>", "unix:<uid>", ActorLocal or "anonymous". It is empty
	// if Tocsin made the change on its own.
	Name string `cbor:"1,keyasint,omitempty"`
	// Address is the client's host, or empty for the node's own machine.
	Address string `cbor:"2,keyasint,omitempty"`
}
