package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// What a node says of itself and of its cluster. The JSON is that of the API: a field
// that the API must not show has the tag "-", and is empty where an answer was read.

// Status is a node and its cluster, as that node sees them.
type Status struct {
	Node    NodeStatus    `json:"node"`
	Cluster ClusterStatus `json:"cluster"`
	// Partner is nil unless the configuration names a partner cluster.
	Partner *PartnerStatus `json:"partner,omitempty"`
	// Peers are all members and all nodes that gossip sees, this one included, by name.
	Peers []Peer `json:"peers"`
	// OtherClusterNodes are nodes of other clusters that gossip meets.
	OtherClusterNodes []OtherClusterNode `json:"other_cluster_nodes,omitempty"`
	// DuplicateNodes are members whose ID a second process uses.
	DuplicateNodes []DuplicateNode `json:"duplicate_nodes,omitempty"`
	Build          Build           `json:"build"`
	// RefusedNodes want to join the cluster, and may not. AbsentPeers say of peers that
	// this node was given that no node was found there.
	RefusedNodes []RefusedNode `json:"-"`
	AbsentPeers  []string      `json:"-"`
}

// NodeStatus is the node that answers.
type NodeStatus struct {
	ID    NodeID    `json:"id"`
	Name  string    `json:"name"`
	State NodeState `json:"state"`
	// Ready: it is a member, and has applied the state that it joined with.
	Ready bool `json:"ready"`
	// Waiting says in a sentence what a node that is no member waits for, and Next what a
	// person can do about it.
	Waiting string `json:"waiting,omitempty"`
	Next    string `json:"-"`
	// Joining: a member that is still to get its vote, or the state that the leader had
	// when this node started. HearsCluster: a waiting node knows of a cluster.
	Joining      bool `json:"-"`
	HearsCluster bool `json:"-"`
	// NoCluster says by what a node without a cluster notifies, and what it waits for.
	NoCluster string `json:"no_cluster,omitempty"`
	// Storage says what is wrong with its disk, Warnings what else is, a sentence each.
	Storage  string   `json:"storage_error,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	Started  Time     `json:"started"`
	// DegradedSince is when it began to notify without a quorum.
	DegradedSince Time `json:"degraded_since,omitzero"`
	// PausedUntil is until when it holds all notifications back on purpose, Paused why.
	PausedUntil Time   `json:"paused_until,omitzero"`
	Paused      string `json:"paused,omitempty"`
	Term        uint64 `json:"term"`
	// LastIndex, Committed and Applied are log indexes. Applied is the newest entry that
	// changed the state, StateHash the hash of the state there.
	LastIndex uint64 `json:"-"`
	Committed uint64 `json:"committed_index"`
	Applied   uint64 `json:"applied_index"`
	StateHash string `json:"state_hash"`
	// ConfigRev is the active version of the configuration; 0 before the first.
	ConfigRev uint64 `json:"config_rev"`
	// PendingDeliveries counts notifications under way or waiting on this node,
	// PendingOverlays those sent without a quorum and not merged yet.
	PendingDeliveries int `json:"pending_deliveries"`
	PendingOverlays   int `json:"pending_overlays"`
}

// NodeState is how a node stands in its cluster.
type NodeState string

// The states.
const (
	StateWaiting    NodeState = "waiting"        // not a member yet
	StateLeader     NodeState = "leader"         //
	StateFollower   NodeState = "follower"       // with a leader
	StateCandidate  NodeState = "candidate"      // a member without a leader
	StateRemoved    NodeState = "removed"        // was a member
	StateLeftBehind NodeState = "left-behind"    // its cluster was recovered without it
	StateStorage    NodeState = "storage-failed" // its disk is out of use
	StateStopped    NodeState = "stopped"
)

// ClusterStatus is the cluster.
type ClusterStatus struct {
	ID ClusterID `json:"id"` // empty while the node waits
	// Enabled is false for a node that is configured to run alone.
	Enabled bool `json:"enabled"`
	// Status is Alertmanager's word: "ready", "settling" or "disabled".
	Status string `json:"status"`
	// Leader is nil if none is known.
	Leader *Peer  `json:"leader"`
	Quorum Quorum `json:"quorum"`
	// Incarnation is nil for the first.
	Incarnation *Incarnation `json:"line,omitempty"`
	// SplitClusterNodes have this cluster's ID, and belong to a second cluster.
	SplitClusterNodes []SplitClusterNode `json:"split_cluster_nodes,omitempty"`
	// Divergence is nil unless this node has found members with different states.
	Divergence *Divergence `json:"divergence,omitempty"`
}

// LeaderName is the leader's name, "" if none is known.
func (c *ClusterStatus) LeaderName() string {
	if c.Leader == nil {
		return ""
	}
	return c.Leader.DisplayName()
}

// Peer is a node of the cluster, as Raft and gossip see it.
type Peer struct {
	ID   NodeID `json:"id"`
	Name string `json:"name"`
	Role Role   `json:"role"`
	Self bool   `json:"self"`
	// Alive: gossip sees it, or it is this node.
	Alive bool `json:"alive"`
	// Gossip, Raft and API are host:port.
	Gossip  string `json:"gossip_address"`
	Raft    string `json:"raft_address"`
	API     string `json:"api_address,omitempty"`
	Version string `json:"version,omitempty"`
	// ConfigRev is the version of the configuration that it runs; 0 if not known.
	ConfigRev uint64 `json:"config_rev,omitempty"`
	// Degraded, that it has no quorum, StorageFailed and Draining, that it is stopping, are
	// as the node says itself. So is Waiting, that it is in no cluster.
	Degraded      bool `json:"degraded,omitempty"`
	StorageFailed bool `json:"storage_failed,omitempty"`
	Waiting       bool `json:"-"`
	Voter         bool `json:"voter,omitempty"`
	// Unanswering: a voter that does not answer the leader, and does not count for the quorum.
	Unanswering bool `json:"unanswering,omitempty"`
	// Silent: it takes no turns yet.
	Silent   bool `json:"silent,omitempty"`
	Draining bool `json:"draining,omitempty"`
	// Applied is its newest log entry, as it said at Contact; Lag is by how many entries a
	// member is behind the newest that is known of any living member. Zero and nil if not known.
	Applied uint64 `json:"applied_index,omitempty"`
	Lag     *int64 `json:"lag,omitempty"`
	Contact Time   `json:"last_contact,omitzero"`
	// Commands is the newest command version that it knows.
	Commands uint32 `json:"command_version,omitempty"`
	// LastSeen is when it last showed that it is there. In a Status it is zero for a node
	// that is there now.
	LastSeen Time `json:"last_seen,omitzero"`
	// ClockSkew is by how many seconds its wall clock is ahead of most clocks; nil if not known.
	// ClockCorrected: it uses their time.
	ClockSkew      *float64 `json:"clock_skew_seconds,omitempty"`
	ClockCorrected bool     `json:"clock_corrected,omitempty"`
}

// DisplayName is the node for people: its name, or else its ID.
func (p *Peer) DisplayName() string { return cmp.Or(p.Name, string(p.ID)) }

// Member reports whether the node is in the Raft configuration.
func (p *Peer) Member() bool { return p.Role != RoleOutside }

// Role is a node's part in the cluster.
type Role string

// The roles.
const (
	RoleLeader  Role = "leader"
	RoleVoter   Role = "voter"
	RoleLearner Role = "learner" // a member without a vote
	RoleOutside Role = "outside" // gossip sees it, and it is no member
)

// Incarnation is how a generation of a cluster began.
type Incarnation struct {
	Number uint64 `json:"number"` // from 1, which began with the cluster
	Begun  Time   `json:"begun,omitzero"`
	// By is the node that was made the only voter, or that a cluster was founded on from a
	// backup.
	By         string `json:"by,omitempty"`
	FromBackup bool   `json:"from_backup,omitempty"`
}

// SplitClusterNode is a node with the same cluster ID that belongs to a second cluster.
type SplitClusterNode struct {
	ID   NodeID `json:"id"`
	Name string `json:"name,omitempty"`
	// Address is that of its port between nodes, as far as it is known.
	Address     string      `json:"address,omitempty"`
	Incarnation Incarnation `json:"line"`
	// Relation is what its generation is to this node's; GenerationSame where it has a
	// quorum of its own.
	Relation Relation `json:"relation"`
	Quorum   bool     `json:"quorum,omitempty"`
}

// Relation is how another generation relates to one.
type Relation string

// The relations.
const (
	IncarnationSame      Relation = "same"
	IncarnationNewer     Relation = "newer" // it follows the one
	IncarnationOlder     Relation = "older" // the one follows it
	IncarnationUnrelated Relation = "apart" // neither follows the other
)

// OtherClusterNode is a node of another cluster.
type OtherClusterNode struct {
	// ID, Name and Cluster are empty if its gossip cannot be read.
	ID      NodeID    `json:"id,omitempty"`
	Name    string    `json:"name,omitempty"`
	Cluster ClusterID `json:"cluster,omitempty"`
	Address string    `json:"address"` // of its gossip
	// Peer: it is one of the peers that this node was given.
	Peer bool `json:"peer"`
}

// DuplicateNode is a member whose ID a second process uses, usually on a copy of its data directory.
type DuplicateNode struct {
	ID   NodeID `json:"id"`
	Name string `json:"name"`
	// Address is the member's gossip address as the reporting node knows it, and OtherAddress that
	// of the second process.
	Address      string `json:"address"`
	OtherAddress string `json:"other_address"`
}

// RefusedNode is a node that wants to join the cluster, and may not.
type RefusedNode struct {
	// Address is where the node says that it is, IP:port, or else the IP that it called from.
	Address string `json:"address"`
	// Reason is why, Next what to do about it. Neither has a word of the stranger's.
	Reason string `json:"reason"`
	Next   string `json:"next,omitempty"`
}

// Build says what program a node runs, in Alertmanager's words.
type Build struct {
	Version   string `json:"version"`
	Revision  string `json:"revision"`
	Branch    string `json:"branch"`
	BuildUser string `json:"buildUser"`
	BuildDate string `json:"buildDate"`
	GoVersion string `json:"goVersion"`
}

// Time is a time that JSON has in UTC and to the millisecond. Leave the zero time out
// with omitzero.
type Time struct{ time.Time }

// At is t as a Time.
func At(t time.Time) Time { return Time{t} }

// MillisOf returns t, rounded down to milliseconds.
func MillisOf(t time.Time) Millis { return Millis(t.UnixMilli()) }

// Time returns m in UTC. 0 gives the Unix epoch; use AtMillis where 0 means "not set".
func (m Millis) Time() time.Time { return time.UnixMilli(int64(m)).UTC() }

// AtMillis is m as a Time; 0 is the zero time.
func AtMillis(m Millis) Time {
	if m == 0 {
		return Time{}
	}
	return Time{time.UnixMilli(int64(m))}
}

// String is the time as JSON has it.
func (t Time) String() string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// MarshalJSON implements json.Marshaler.
func (t Time) MarshalJSON() ([]byte, error) { return []byte(`"` + t.String() + `"`), nil }

// Seconds is a duration as JSON has it.
type Seconds float64

// Duration is the same as a time.Duration.
func (s Seconds) Duration() time.Duration { return time.Duration(float64(s) * float64(time.Second)) }

// Heartbeats is what a cluster waits for, and what it sends so that others can wait for it.
type Heartbeats struct {
	Heartbeats []Heartbeat `json:"heartbeats"`
	Pings      []Ping      `json:"pings"`
}

// Heartbeat is one source of a heartbeat.
type Heartbeat struct {
	Name string `json:"name"`
	// Labels tell the sources of one heartbeat apart.
	Labels map[string]string `json:"labels,omitempty"`
	// After is for how long it may be silent.
	After Seconds `json:"after_seconds"`
	// Last is when it was last heard, and From from where; zero if never.
	Last Time   `json:"last,omitzero"`
	From string `json:"from,omitempty"`
	Lost bool   `json:"lost"`
}

// Source is the name with the labels, as `tocsin heartbeat forget` takes them.
func (h Heartbeat) Source() string {
	text := h.Name
	for _, name := range slices.Sorted(maps.Keys(h.Labels)) {
		text += " " + name + "=" + h.Labels[name]
	}
	return text
}

// State says in a word or two how it stands.
func (h Heartbeat) State() string {
	switch {
	case h.Lost:
		return "lost"
	case h.Last.IsZero():
		return "not heard yet"
	default:
		return "ok"
	}
}

// Ping is a receiver that is notified regularly, so that it can page when that stops.
type Ping struct {
	Receiver string  `json:"receiver"`
	Every    Seconds `json:"every_seconds"`
	// Last is when the last ping arrived; zero if none did. Failing: a try has failed since.
	Last    Time `json:"last,omitzero"`
	Failing bool `json:"failing,omitempty"`
	// Held says why no ping is sent; empty if they are.
	Held string `json:"held,omitempty"`
}

// State says in a few words how it stands.
func (p Ping) State() string {
	switch {
	case p.Held != "":
		return "held: " + p.Held
	case p.Failing:
		return "failing"
	case p.Last.IsZero():
		return "not sent yet"
	default:
		return "ok"
	}
}

// PingName is the alertname of pings, PingGroup their group in the ledger.
const (
	PingName  = "TocsinPing"
	PingGroup = `{alertname="` + PingName + `"}:{alertname="` + PingName + `"}`
)

const partnerPrefix = "partner/"

// PartnerOrigin is the origin of the overlays that say what a partner cluster has sent.
func PartnerOrigin(c ClusterID) NodeID { return partnerPrefix + NodeID(c) }

// IsPartner reports whether it is the origin of a partner cluster, and no node.
func (id NodeID) IsPartner() bool { return strings.HasPrefix(string(id), partnerPrefix) }

// PartnerStatus is the partner cluster, as one node sees it.
type PartnerStatus struct {
	Name string `json:"name"`
	// Heard is when it last answered; zero if it has not since this node started. Error is why
	// the last exchange failed.
	Heard Time   `json:"heard,omitzero"`
	Error string `json:"error,omitempty"`
	// Groups counts the groups that are not at home here. TakenOver: the partner was not heard
	// for so long that they do not wait for it.
	Groups    int  `json:"groups"`
	TakenOver bool `json:"taken_over"`
	// ClockAhead is how far its clock is ahead, in seconds; 0 if that is three or less.
	ClockAhead float64 `json:"clock_ahead_seconds,omitempty"`
}

// String is one line for people.
func (p *PartnerStatus) String() string {
	text := p.Name + " is connected"
	switch {
	case p.Heard.IsZero():
		text = p.Name + " was not heard since this node started"
	case p.Error != "" || p.TakenOver:
		text = p.Name + " was last heard " + p.Heard.UTC().Format("2006-01-02 15:04:05 UTC")
	}
	if p.TakenOver {
		return fmt.Sprintf("%s; groups taken over from it: %d", text, p.Groups)
	}
	return fmt.Sprintf("%s; groups left to it: %d", text, p.Groups)
}
