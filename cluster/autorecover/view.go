package autorecover

import (
	"cmp"
	"net"
	"slices"
	"strings"
	"time"

	"tocsin/fsm/model"
)

// Report is a node's description of itself, in response to a discovery request.
type Report struct {
	ID      model.NodeID    `json:"id"`
	Name    string          `json:"name"`
	Cluster model.ClusterID `json:"cluster,omitempty"`
	// Incarnation is the incarnation of the node's state, in hexadecimal.
	Incarnation string `json:"incarnation,omitempty"`
	// LastTerm and LastIndex identify the newest entry of the Raft log. They are 0 if it is empty.
	LastTerm  uint64 `json:"last_term,omitempty"`
	LastIndex uint64 `json:"last_index,omitempty"`
	// RaftDown is set if Raft is not running, so that the end of the log is unknown.
	RaftDown bool `json:"raft_down,omitempty"`
	// Member is set if the node has joined its cluster, and does not know of its own removal.
	Member bool `json:"member,omitempty"`
	Quorum bool `json:"quorum,omitempty"`

	// Peers holds the values of --cluster.peer, and PeerAddresses the addresses that they resolve to.
	Peers         []string `json:"peers,omitempty"`
	PeerAddresses []string `json:"peer_addresses,omitempty"`
	// FewerPeers is set if the node had more Peers when it last had a quorum.
	FewerPeers bool `json:"fewer_peers,omitempty"`
	// Survivors lists the other nodes with a Raft log that respond at PeerAddresses.
	Survivors []model.NodeID `json:"survivors,omitempty"`
}

// HasLog reports whether the node's Raft log has any entry.
func (r Report) HasLog() bool { return r.LastIndex > 0 }

// compareLogs orders nodes by how well they are suited to recover the cluster, best last.
func compareLogs(a, b Report) int {
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.LastIndex, b.LastIndex), compareMembership(a, b), cmp.Compare(b.ID, a.ID))
}

func compareMembership(a, b Report) int {
	switch {
	case a.Member == b.Member:
		return 0
	case a.Member:
		return 1
	default:
		return -1
	}
}

// namesNode reports whether a value of --cluster.peer refers to the node with the given name. That
// is the case if the host is the name, or the name followed by a domain.
func namesNode(peer, name string) bool {
	host, _, _ := net.SplitHostPort(peer)
	return name != "" && (host == name || strings.HasPrefix(host, name+"."))
}

// Member is a node in the Raft configuration. Its name is empty if it is unknown.
type Member struct {
	ID    model.NodeID
	Name  string
	Voter bool
}

// View holds everything that a node without a quorum knows about its cluster.
type View struct {
	Self Report
	// Address is this node's advertised gossip address.
	Address          string
	WithoutQuorumFor time.Duration
	// StartedRemoved is set if this node was removed from its cluster before its process started.
	StartedRemoved bool
	// Members is the last Raft configuration in this node's log.
	Members []Member
	// Others holds one report for each node that responded at an address of --cluster.peer, and
	// proved that it has the same configuration or token.
	Others []Report
	// Undecided lists the addresses of the nodes that responded without a proof or without a report.
	Undecided []string
}

// responders returns the reports of this node and the others.
func (v View) responders() []Report { return append(slices.Clone(v.Others), v.Self) }

// survivors returns the responders that have a Raft log.
func (v View) survivors() []Report {
	return slices.DeleteFunc(v.responders(), func(r Report) bool { return !r.HasLog() })
}

func (v View) responds(id model.NodeID) bool {
	return slices.ContainsFunc(v.responders(), func(r Report) bool { return r.ID == id })
}

func (v View) isVoter(id model.NodeID) bool {
	return slices.ContainsFunc(v.Members, func(m Member) bool { return m.ID == id && m.Voter })
}
