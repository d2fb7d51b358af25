package model

// Incarnation describes how the current incarnation of a cluster began. Each recovery starts a new
// one.
type Incarnation struct {
	Number uint64 `json:"number"` // 1 for the original cluster
	Begun  Time   `json:"begun,omitzero"`
	// By is the node that started the incarnation, by becoming the only voter or by restoring a
	// backup.
	By         string `json:"by,omitempty"`
	FromBackup bool   `json:"from_backup,omitempty"`
	// Automatic is set if that node recovered the cluster without an operator.
	Automatic bool `json:"automatic,omitempty"`
}

// SplitClusterNode is a node on the other side of a split: it has the same cluster ID as this node,
// but is in a different Raft group.
type SplitClusterNode struct {
	ID   NodeID `json:"id"`
	Name string `json:"name,omitempty"`
	// Address is the node's cluster address, if known.
	Address     string      `json:"address,omitempty"`
	Incarnation Incarnation `json:"incarnation"`
	// Relation compares the other node's incarnation with this node's. IncarnationSame means that a
	// single incarnation has split into separate quorums.
	Relation Relation `json:"relation"`
	Quorum   bool     `json:"quorum,omitempty"`
}

// Relation describes how another incarnation relates to this one.
type Relation string

// The relations.
const (
	IncarnationSame      Relation = "same"
	IncarnationNewer     Relation = "newer" // it descends from this one
	IncarnationOlder     Relation = "older" // this one descends from it
	IncarnationUnrelated Relation = "apart" // neither descends from the other
)
