package model

import "cmp"

// Origin describes how a cluster began from the state of another cluster.
type Origin struct {
	Cluster ClusterID  `json:"cluster_id"`
	Reason  ForkReason `json:"reason"`
	At      Time       `json:"at"`
	// By names the node whose state it was. It is empty for a backup.
	By string `json:"by,omitempty"`
}

// Describe completes the sentence "the cluster …".
func (o *Origin) Describe() string {
	by := cmp.Or(o.By, "a node")
	switch o.Reason {
	case ForkBackup:
		return "was bootstrapped from a backup"
	case ForkAutoRecovered:
		return "recovered automatically, with " + by + " as its only member"
	case ForkRecovered:
		return "was recovered by hand, with " + by + " as its only member"
	default:
		return "continued with " + by + " as its only member"
	}
}

// ForkReason says why a cluster began from the state of another.
type ForkReason string

// The reasons.
const (
	ForkRecovered     ForkReason = "recovered"      // an operator ran `tocsin raft recover`
	ForkAutoRecovered ForkReason = "auto-recovered" // by --raft.auto-recover
	ForkAlone         ForkReason = "alone"          // a member was started without a cluster port
	ForkBackup        ForkReason = "backup"         // a backup was restored to an empty directory
)

// IsRecovery reports whether the other cluster had lost its quorum.
func (r ForkReason) IsRecovery() bool { return r == ForkRecovered || r == ForkAutoRecovered }
