package lifecycle

import (
	"errors"

	"tocsin/fsm/model"
)

// ErrNotReady means that a node has not discovered all proposed members yet. The proposer should
// retry.
var ErrNotReady = errors.New("this node has not discovered all initial members yet")

// Proposal names a new cluster and its initial members.
type Proposal struct {
	Cluster model.ClusterID `json:"cluster"`
	Voters  []Voter         `json:"voters"` // ordered by ID; the first is the proposer
}

// Voter is an initial member and its advertised address.
type Voter struct {
	ID      model.NodeID `json:"id"`
	Address string       `json:"address"`
}
