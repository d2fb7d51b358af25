package model

// Condition is the most serious thing that is known about a node. All commands and views take it from
// Peer.Condition, so that they agree.
type Condition string

// The conditions, worst first. A node is up from ConditionBehind on.
const (
	ConditionGone         Condition = "gone"
	ConditionOutdated     Condition = "outdated"
	ConditionStorage      Condition = "storage-failed"
	ConditionUnresponsive Condition = "not-responding" // to the leader, or to this node
	ConditionBehind       Condition = "behind"
	ConditionNoQuorum     Condition = "no-quorum"
	ConditionStopping     Condition = "stopping"
	ConditionAlive        Condition = "alive"
)

// Condition returns the condition of a node of a Status.
func (p *Peer) Condition() Condition {
	switch {
	case !p.Alive:
		return ConditionGone
	case p.Outdated:
		return ConditionOutdated
	case p.StorageFailed:
		return ConditionStorage
	case !p.IsUp():
		return ConditionUnresponsive
	case p.Behind:
		return ConditionBehind
	case p.Degraded:
		return ConditionNoQuorum
	case p.Draining:
		return ConditionStopping
	default:
		return ConditionAlive
	}
}

// IsUp reports whether a node of a Status can take part in the cluster.
func (p *Peer) IsUp() bool {
	return p.Alive && p.LastSeen.IsZero() && !p.Unanswering && !p.StorageFailed
}

// CountVoters sets Reachable and Behind from the nodes of a Status.
func (q *Quorum) CountVoters(peers []Peer) {
	q.Reachable, q.Behind = 0, 0
	for i := range peers {
		if p := &peers[i]; p.Voter && p.IsUp() {
			q.Reachable++
			if p.Behind {
				q.Behind++
			}
		}
	}
}

// Spare returns how many voters may fail without a loss of the quorum. Those that are behind do not
// count, because no write could be committed until they have caught up.
func (q Quorum) Spare() int { return max(0, q.Reachable-q.Behind-q.Voters/2-1) }
