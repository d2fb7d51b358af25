package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Status describes a node and its cluster, as seen by that node. Its JSON encoding is the API's
// format, so fields tagged "-" are empty in a decoded response.
type Status struct {
	Node    NodeStatus    `json:"node"`
	Cluster ClusterStatus `json:"cluster"`
	// Partner is nil unless the configuration names a partner cluster.
	Partner *PartnerStatus `json:"partner,omitempty"`
	// Peers lists all members and all nodes known through gossip, including this one, sorted by
	// name.
	Peers []Peer `json:"peers"`
	// OtherClusterNodes lists the nodes of other clusters that gossip has encountered.
	OtherClusterNodes []OtherClusterNode `json:"other_cluster_nodes,omitempty"`
	// DuplicateNodes lists the members whose ID is also used by a second process.
	DuplicateNodes []DuplicateNode `json:"duplicate_nodes,omitempty"`
	Build          Build           `json:"build"`
	// RefusedNodes lists the nodes whose requests to join were denied. AbsentPeers describes the
	// configured peers at which no node was found.
	RefusedNodes []RefusedNode `json:"-"`
	AbsentPeers  []string      `json:"-"`
}

// NodeStatus describes the responding node.
type NodeStatus struct {
	ID    NodeID    `json:"id"`
	Name  string    `json:"name"`
	State NodeState `json:"state"`
	// Ready is set once the node is a member and has applied the state that it joined with.
	Ready bool `json:"ready"`
	// Waiting describes what a node that is not a member is waiting for, and Next what the operator
	// can do.
	Waiting string `json:"waiting,omitempty"`
	Next    string `json:"-"`
	// Joining is set if the node is a member but still lacks its vote, or the state that the leader
	// had when the node started. SeesCluster is set if a waiting node has discovered a cluster.
	Joining     bool `json:"-"`
	SeesCluster bool `json:"-"`
	// NoCluster describes how a node without a cluster sends notifications, and what it is waiting
	// for.
	NoCluster string `json:"no_cluster,omitempty"`
	// Storage describes a disk failure. Warnings describes other problems, in one sentence each.
	Storage  string   `json:"storage_error,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	Started  Time     `json:"started"`
	// DegradedSince is when the node started to notify without a quorum.
	DegradedSince Time `json:"degraded_since,omitzero"`
	// PausedUntil is set while the node deliberately holds back all notifications, and Paused gives
	// the reason.
	PausedUntil Time   `json:"paused_until,omitzero"`
	Paused      string `json:"paused,omitempty"`
	Term        uint64 `json:"term"`
	// LastIndex, Committed and Applied are log indexes. Applied is the last entry that changed the
	// state, and StateHash the hash of the state at that index.
	LastIndex uint64 `json:"-"`
	Committed uint64 `json:"committed_index"`
	Applied   uint64 `json:"applied_index"`
	StateHash string `json:"state_hash"`
	// ConfigRev is the active configuration version, or 0 if there is none.
	ConfigRev uint64 `json:"config_rev"`
	// PendingDeliveries is the number of notifications in progress or queued on this node.
	// PendingOverlays is the number that were sent without a quorum and are not merged yet.
	PendingDeliveries int `json:"pending_deliveries"`
	PendingOverlays   int `json:"pending_overlays"`
}

// NodeState is the state of a node within its cluster.
type NodeState string

// The states.
const (
	StateWaiting    NodeState = "waiting"        // not a member yet
	StateLeader     NodeState = "leader"         // the Raft leader
	StateFollower   NodeState = "follower"       // a member with a leader
	StateCandidate  NodeState = "candidate"      // a member without a leader
	StateRemoved    NodeState = "removed"        // a former member
	StateLeftBehind NodeState = "left-behind"    // its cluster was recovered without it
	StateStorage    NodeState = "storage-failed" // its disk has failed
	StateStopped    NodeState = "stopped"
)

// ClusterStatus describes the cluster.
type ClusterStatus struct {
	ID ClusterID `json:"id"` // empty while the node is waiting
	// Enabled is false for a node that is configured to run alone.
	Enabled bool `json:"enabled"`
	// Status is Alertmanager's cluster status: "ready", "settling" or "disabled".
	Status string `json:"status"`
	// Leader is nil if none is known.
	Leader *Peer  `json:"leader"`
	Quorum Quorum `json:"quorum"`
	// Incarnation is nil for the first incarnation.
	Incarnation *Incarnation `json:"line,omitempty"`
	// SplitClusterNodes lists the nodes that have this cluster's ID but belong to a separate
	// cluster.
	SplitClusterNodes []SplitClusterNode `json:"split_cluster_nodes,omitempty"`
	// Divergence is nil unless this node has found members with different states.
	Divergence *Divergence `json:"divergence,omitempty"`
}

// LeaderName returns the leader's name, or "" if no leader is known.
func (c *ClusterStatus) LeaderName() string {
	if c.Leader == nil {
		return ""
	}
	return c.Leader.DisplayName()
}

// Peer describes a node as seen through Raft and gossip.
type Peer struct {
	ID   NodeID `json:"id"`
	Name string `json:"name"`
	Role Role   `json:"role"`
	Self bool   `json:"self"`
	// Alive is set if gossip can reach the node, or if it is this node.
	Alive bool `json:"alive"`
	// Gossip, Raft and API are host:port.
	Gossip  string `json:"gossip_address"`
	Raft    string `json:"raft_address"`
	API     string `json:"api_address,omitempty"`
	Version string `json:"version,omitempty"`
	// ConfigRev is the configuration version that it runs, or 0 if unknown.
	ConfigRev uint64 `json:"config_rev,omitempty"`
	// Degraded (it has no quorum), StorageFailed, Waiting (it has no cluster) and Draining (it is
	// shutting down) are reported by the node itself.
	Degraded      bool `json:"degraded,omitempty"`
	StorageFailed bool `json:"storage_failed,omitempty"`
	Waiting       bool `json:"-"`
	Voter         bool `json:"voter,omitempty"`
	// Unanswering is set for a voter that does not respond to the leader, and so does not count
	// toward the quorum.
	Unanswering bool `json:"unanswering,omitempty"`
	// Silent is set if the node does not send notifications yet.
	Silent   bool `json:"silent,omitempty"`
	Draining bool `json:"draining,omitempty"`
	// Applied is the last applied index that it reported, at time Contact. Lag is the number of
	// entries by which it trails the most advanced live member. They are zero and nil if unknown.
	Applied uint64 `json:"applied_index,omitempty"`
	Lag     *int64 `json:"lag,omitempty"`
	Contact Time   `json:"last_contact,omitzero"`
	// Commands is the newest command version that it supports.
	Commands uint32 `json:"command_version,omitempty"`
	// LastSeen is when it was last known to be alive. In a Status, it is zero for a live node.
	LastSeen Time `json:"last_seen,omitzero"`
	// ClockSkew is the number of seconds by which its clock is ahead of the majority's, or nil if
	// unknown. ClockCorrected is set if it uses the majority's time instead of its own.
	ClockSkew      *float64 `json:"clock_skew_seconds,omitempty"`
	ClockCorrected bool     `json:"clock_corrected,omitempty"`
}

// DisplayName returns the node's name, or its ID if it has none.
func (p *Peer) DisplayName() string { return cmp.Or(p.Name, string(p.ID)) }

// IsMember reports whether the node is in the Raft configuration.
func (p *Peer) IsMember() bool { return p.Role != RoleOutside }

// Role is a node's role in Raft.
type Role string

// The roles.
const (
	RoleLeader  Role = "leader"
	RoleVoter   Role = "voter"
	RoleLearner Role = "learner" // a member without a vote
	RoleOutside Role = "outside" // known through gossip, but not a member
)

// Incarnation describes how the current incarnation of a cluster began. Each recovery starts a new
// one.
type Incarnation struct {
	Number uint64 `json:"number"` // 1 for the original cluster
	Begun  Time   `json:"begun,omitzero"`
	// By is the node that became the only voter, or on which the backup was restored.
	By         string `json:"by,omitempty"`
	FromBackup bool   `json:"from_backup,omitempty"`
}

// SplitClusterNode is a node that has this cluster's ID but belongs to a separate cluster.
type SplitClusterNode struct {
	ID   NodeID `json:"id"`
	Name string `json:"name,omitempty"`
	// Address is the node's cluster address, if known.
	Address     string      `json:"address,omitempty"`
	Incarnation Incarnation `json:"line"`
	// Relation compares its incarnation with this node's. It is IncarnationSame if the node has a
	// separate quorum within the same incarnation.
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

// OtherClusterNode is a node of another cluster.
type OtherClusterNode struct {
	// ID, Name and Cluster are empty if its gossip cannot be decrypted or decoded.
	ID      NodeID    `json:"id,omitempty"`
	Name    string    `json:"name,omitempty"`
	Cluster ClusterID `json:"cluster,omitempty"`
	Address string    `json:"address"` // its gossip address
	// Peer is set if it is one of this node's configured peers.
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

// RefusedNode is a node whose request to join was denied.
type RefusedNode struct {
	// Address is the IP:port that the node advertised, or else the IP that it connected from.
	Address string `json:"address"`
	// Reason explains the denial, and Next suggests a fix. Neither contains text supplied by the
	// node.
	Reason string `json:"reason"`
	Next   string `json:"next,omitempty"`
}

// Build describes a node's binary, with Alertmanager's field names.
type Build struct {
	Version   string `json:"version"`
	Revision  string `json:"revision"`
	Branch    string `json:"branch"`
	BuildUser string `json:"buildUser"`
	BuildDate string `json:"buildDate"`
	GoVersion string `json:"goVersion"`
}

// Time is a time that is encoded in JSON in UTC, with millisecond precision. Tag optional fields
// with omitzero.
type Time struct{ time.Time }

// At converts t to a Time.
func At(t time.Time) Time { return Time{t} }

// MillisOf returns t, rounded down to milliseconds.
func MillisOf(t time.Time) Millis { return Millis(t.UnixMilli()) }

// Time returns m in UTC. 0 gives the Unix epoch; use AtMillis where 0 means "not set".
func (m Millis) Time() time.Time { return time.UnixMilli(int64(m)).UTC() }

// AtMillis converts m to a Time. 0 becomes the zero Time.
func AtMillis(m Millis) Time {
	if m == 0 {
		return Time{}
	}
	return Time{time.UnixMilli(int64(m))}
}

// String formats t as in JSON.
func (t Time) String() string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// MarshalJSON implements json.Marshaler.
func (t Time) MarshalJSON() ([]byte, error) { return []byte(`"` + t.String() + `"`), nil }

// Seconds is a duration that is encoded in JSON as a number of seconds.
type Seconds float64

// Duration converts s to a time.Duration.
func (s Seconds) Duration() time.Duration { return time.Duration(float64(s) * float64(time.Second)) }

// Heartbeats lists the heartbeats that a cluster expects and the pings that it sends.
type Heartbeats struct {
	Heartbeats []Heartbeat `json:"heartbeats"`
	Pings      []Ping      `json:"pings"`
}

// Heartbeat is one source of a heartbeat.
type Heartbeat struct {
	Name string `json:"name"`
	// Labels distinguishes the sources of one heartbeat.
	Labels map[string]string `json:"labels,omitempty"`
	// After is how long the source may be silent before it counts as lost.
	After Seconds `json:"after_seconds"`
	// Last is when the last beat was received, or zero, and From is its sender.
	Last Time   `json:"last,omitzero"`
	From string `json:"from,omitempty"`
	Lost bool   `json:"lost"`
}

// Source returns the name and labels in the form that `tocsin heartbeat forget` accepts.
func (h Heartbeat) Source() string {
	text := h.Name
	for _, name := range slices.Sorted(maps.Keys(h.Labels)) {
		text += " " + name + "=" + h.Labels[name]
	}
	return text
}

// State returns a short description of the heartbeat's state.
func (h Heartbeat) State() string {
	switch {
	case h.Lost:
		return "lost"
	case h.Last.IsZero():
		return "not received yet"
	default:
		return "ok"
	}
}

// Ping describes a receiver that is notified at regular intervals, so that it can raise an alarm
// when the notifications stop.
type Ping struct {
	Receiver string  `json:"receiver"`
	Every    Seconds `json:"every_seconds"`
	// Last is when the last ping was delivered, or zero. Failing is set if an attempt has failed
	// since.
	Last    Time `json:"last,omitzero"`
	Failing bool `json:"failing,omitempty"`
	// Held is the reason why no pings are being sent, if any.
	Held string `json:"held,omitempty"`
}

// State returns a short description of the ping's state.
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

// PingName is the alertname of pings, and PingGroup their group key in the ledger.
const (
	PingName  = "TocsinPing"
	PingGroup = `{alertname="` + PingName + `"}:{alertname="` + PingName + `"}`
)

const partnerPrefix = "partner/"

// PartnerOrigin returns the origin of the overlays that record what partner cluster c has sent.
func PartnerOrigin(c ClusterID) NodeID { return partnerPrefix + NodeID(c) }

// IsPartner reports whether id stands for a partner cluster rather than a node.
func (id NodeID) IsPartner() bool { return strings.HasPrefix(string(id), partnerPrefix) }

// PartnerStatus describes the partner cluster, as seen by one node.
type PartnerStatus struct {
	Name string `json:"name"`
	// LastContact is when the partner last responded, or zero if it has not since this node
	// started. Error is the reason why the last exchange failed.
	LastContact Time   `json:"heard,omitzero"`
	Error       string `json:"error,omitempty"`
	// Groups is the number of groups that the partner normally notifies for. TakenOver is set if it
	// has been unreachable for so long that these groups no longer wait for it.
	Groups    int  `json:"groups"`
	TakenOver bool `json:"taken_over"`
	// ClockAhead is the number of seconds by which its clock is ahead, or 0 if that is at most
	// three.
	ClockAhead float64 `json:"clock_ahead_seconds,omitempty"`
}

// String returns a one-line summary.
func (p *PartnerStatus) String() string {
	text := p.Name + " is connected"
	switch {
	case p.LastContact.IsZero():
		text = p.Name + " has not responded since this node started"
	case p.Error != "" || p.TakenOver:
		text = p.Name + " last responded at " + p.LastContact.UTC().Format("2006-01-02 15:04:05 UTC")
	}
	if p.TakenOver {
		return fmt.Sprintf("%s; groups taken over from it: %d", text, p.Groups)
	}
	return fmt.Sprintf("%s; groups left to it: %d", text, p.Groups)
}
