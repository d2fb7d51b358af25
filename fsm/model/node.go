package model

// Node is the replicated record of a member. It complements the member's entry in the Raft
// configuration.
type Node struct {
	ID   NodeID `cbor:"1,keyasint,omitempty"`
	Name string `cbor:"2,keyasint,omitempty"`
	// API, Raft and Gossip are the advertised host:port addresses.
	API    string `cbor:"3,keyasint,omitempty"`
	Raft   string `cbor:"4,keyasint,omitempty"`
	Gossip string `cbor:"5,keyasint,omitempty"`
	// Version is the node's Tocsin release, and Commands the newest command version that it
	// supports.
	Version  string `cbor:"6,keyasint,omitempty"`
	Commands uint32 `cbor:"7,keyasint,omitempty"`
}
