package model

// NodeID is the permanent identity of a node. It is random and stored in the data directory, so it
// survives a change of address.
type NodeID string

// ClusterID is the permanent identity of a cluster. Nodes, snapshots and gossip messages with
// another ID are rejected.
type ClusterID string
