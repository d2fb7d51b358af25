package model

// SenderName returns the name of the node that made an attempt to notify, or its ID if it is no longer
// among peers. It returns "" if the cluster has only one node, because the name would tell nothing.
func SenderName(peers []Peer, id NodeID) string {
	if len(peers) <= 1 {
		return ""
	}
	for i := range peers {
		if peers[i].ID == id {
			return peers[i].DisplayName()
		}
	}
	return string(id)
}

// FailedNodes tells whether failed attempts were all made by one node, which may then be the cause.
// The zero value has no attempts.
type FailedNodes struct {
	// Last is the node of the last attempt, and At its time. Several is set if other nodes may have failed too.
	Last    NodeID
	At      Millis
	Several bool
}

// NodesOf returns the nodes of the attempts that d stands for. Without a quorum, each node records its own.
func NodesOf(d *Delivery) FailedNodes { return FailedNodes{d.Node, d.At, d.IsMerged() && !d.Degraded} }

// Add adds other attempts to f.
func (f *FailedNodes) Add(other FailedNodes) {
	f.Several = f.Several || other.Several || f.Last != "" && f.Last != other.Last
	if other.At >= f.At {
		f.Last, f.At = other.Last, other.At
	}
}

// Describe returns the words that follow "failed": " on node3", or ", last on node3" if other nodes may
// have failed too. It returns "" if the cluster has only one node.
func (f FailedNodes) Describe(peers []Peer) string {
	switch name := SenderName(peers, f.Last); {
	case name == "":
		return ""
	case f.Several:
		return ", last on " + name
	default:
		return " on " + name
	}
}
