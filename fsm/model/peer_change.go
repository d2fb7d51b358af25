package model

// PeerChange is an operator's request to change one member of the cluster.
type PeerChange struct {
	// Verb is "remove", "promote", "demote" or "address".
	Verb string
	// Address is the new address, if Verb is "address".
	Address string
	// Force makes the change even if the cluster loses its quorum.
	Force bool
}
