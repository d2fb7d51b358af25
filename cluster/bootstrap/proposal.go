package bootstrap

import (
	"errors"

	"tocsin/fsm/model"
)

// ErrNotReady says that a founder has not heard of the others so far. The next try will do.
var ErrNotReady = errors.New("this node does not see all of the founders yet")

// Proposal is the list of nodes that found a cluster.
type Proposal struct {
	Cluster model.ClusterID `json:"cluster"`
	Voters  []Voter         `json:"voters"` // ascending by ID; the first asks the others
}

// Voter is one of them, with the address of its port between nodes.
type Voter struct {
	ID      model.NodeID `json:"id"`
	Address string       `json:"address"`
}
