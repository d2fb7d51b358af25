package model

import "time"

// Requirement is what a node without a certificate must present to join.
type Requirement string

const (
	// RequireToken requires a join token.
	RequireToken Requirement = "token"
	// RequireConfiguration requires a join token, or the secrets of the cluster's configuration.
	RequireConfiguration Requirement = "configuration"
	// RequireNothing admits any node that can reach the cluster port.
	RequireNothing Requirement = "nothing"
)

// JoinPolicy determines which nodes may join.
type JoinPolicy struct {
	Require Requirement `json:"require"`
	// OpenUntil is the end of the open period, or zero if there is none. During this period, nodes
	// may join from any address. It is needed because a node that bootstraps without peers does not
	// know which addresses to expect. The period ends early once the cluster has enough members.
	OpenUntil time.Time `json:"open_until,omitzero"`
	// ClosedIn is the number of the incarnation in which the open period ended because the cluster
	// had enough members. A cluster that is bootstrapped from a backup has a higher incarnation
	// number, and so is open again.
	ClosedIn uint64 `json:"closed_in,omitempty"`
	// Admitted lists the addresses that an operator has admitted.
	Admitted []Admitted `json:"admitted,omitempty"`
	// Unproven lists the nodes that joined during the open period without credentials.
	Unproven []Unproven `json:"unproven,omitempty"`
}

// Admitted is an address from which one node may join.
type Admitted struct {
	Address string    `json:"address"`
	Until   time.Time `json:"until"`
	By      string    `json:"by,omitempty"`
	// Node is the node that has joined from the address, if any. That node may retry its join
	// request.
	Node NodeID `json:"node,omitempty"`
}

// Unproven is a node that joined without credentials.
type Unproven struct {
	Node    NodeID    `json:"node"`
	Name    string    `json:"name,omitempty"`
	Address string    `json:"address"`
	At      time.Time `json:"at"`
}
