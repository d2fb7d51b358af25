package model

import "time"

// Quorum is a node's current view of its cluster's quorum.
type Quorum struct {
	// Held is set if the node has had contact with a leader within the election timeout, or is
	// itself the leader with a valid lease.
	Held bool `json:"held"`
	// LostAt is the last time at which the quorum certainly existed, slightly before Held became
	// false. It is zero while Held is set.
	LostAt Time `json:"lost_at,omitzero"`
	// Reachable is the number of voters known to be alive, including this node if it votes. Voters
	// is the total.
	Reachable int `json:"reachable"`
	Voters    int `json:"voters"`
	// Behind is the number of Reachable voters that are behind. Only a Status has it.
	Behind int `json:"behind,omitempty"`
	// NonVoter is set if this node is not one of the Voters.
	NonVoter bool `json:"-"`
	// InTouch is set if the network is evidently sound: every other voter has responded to all
	// probes of the last six seconds, and this node has applied the silences and acknowledgements
	// that they had at the last probe. It is never set before this process has caught up with a
	// leader.
	InTouch bool `json:"-"`
	// Elsewhere is set if other nodes have a quorum: a majority of the voters, not counting this
	// node, is reachable and reports having a leader. A node that has not joined yet may know no
	// voters. For such a node, one member's report is enough.
	Elsewhere bool `json:"-"`
	// ElsewhereAt is the time of the last such report, or zero. Callers need it to judge how fresh
	// Elsewhere is, because it takes several seconds to notice that a node has become unreachable.
	ElsewhereAt time.Time `json:"-"`
	// MemberSeenAt is when a member among the configured peers last responded, with or without a
	// quorum. It is zero if none has, or if this node has ever had a cluster's state.
	MemberSeenAt time.Time `json:"-"`
}

// electionGracePeriod is how long after a node starts or loses its leader the quorum can be expected
// to return by itself.
const electionGracePeriod = 5 * time.Second

// IsJustLost reports whether the quorum has been missing for no longer than an election takes.
func (q Quorum) IsJustLost(now time.Time) bool {
	return !q.Held && now.Sub(q.LostAt.Time) < electionGracePeriod
}

// ReachesMajority reports whether enough voters are alive to elect a leader.
func (q Quorum) ReachesMajority() bool { return q.Reachable > q.Voters/2 }
