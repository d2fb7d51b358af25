package lifecycle

import (
	"cmp"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// State is a node's relation to a cluster. A quorum, a working disk and a pending import are
// conditions, not states.
type State int

// The states.
const (
	// Empty means that the node has never been a member under its current ID.
	Empty State = iota
	// Member means that the node is in its Raft configuration.
	Member
	// Removed means that the node was a member, and has learned of its removal.
	Removed
)

// Node is a node's description of itself, in response to a discovery request.
type Node struct {
	ID   model.NodeID `json:"id"`
	Name string       `json:"name,omitempty"`
	// Address is the node's advertised address.
	Address string `json:"address"`
	// Cluster is the cluster that the node is a member of, if any, and Members is its size.
	Cluster model.ClusterID `json:"cluster,omitempty"`
	Members int             `json:"members,omitempty"`
	Quorum  bool            `json:"quorum,omitempty"`
	// Origins lists the clusters from which the node's state was forked, newest first.
	Origins []Origin `json:"origins,omitempty"`
	// Empty is set if the node has neither a Raft log nor a state, so that it can bootstrap a cluster.
	Empty bool `json:"empty,omitempty"`
	// Peers lists the node's own ID and the IDs of those configured peers that responded to it. It
	// is nil before the node's first poll.
	Peers []model.NodeID `json:"peers,omitempty"`
	// RefusesAddress is set if the node has not compared secrets with the asking node, because it does
	// not list or cannot reach the address which that node advertises.
	RefusesAddress bool `json:"refuses_address,omitempty"`
	// RequiresToken is set if the node compares no secrets, because only a join token admits a node.
	RequiresToken bool `json:"requires_token,omitempty"`
	// Commands is the newest command version that the node supports.
	Commands uint32 `json:"commands,omitempty"`
	// Pod is nil unless the node recovers automatically.
	Pod *Pod `json:"pod,omitempty"`
}

// Origin is a cluster from whose state another cluster began.
type Origin struct {
	Cluster model.ClusterID `json:"cluster"`
	// Recovered is set if it was forked because it had lost its quorum.
	Recovered bool `json:"recovered,omitempty"`
	// Settings is what View.Settings was at the time.
	Settings string `json:"settings,omitempty"`
}

func (n Node) descendsFrom(cluster model.ClusterID) bool {
	return slices.ContainsFunc(n.Origins, func(o Origin) bool { return o.Cluster == cluster })
}

func (n Node) wasRecoveredFrom(cluster model.ClusterID) bool {
	return slices.ContainsFunc(n.Origins, func(o Origin) bool { return o.Cluster == cluster && o.Recovered })
}

// Peer is the result of querying one address.
type Peer struct {
	// Address is the resolved address, or the configured name if it did not resolve.
	Address string
	// Node is the response. If there was none, its ID is empty and Err may hold the reason.
	Node Node
	Err  error
	// Trusted is set if the peer has given all the proof that this node would demand of an applicant.
	Trusted bool
	// IsClone is set if another machine has responded with this node's ID. Node is then empty.
	IsClone bool
}

// View holds everything on which a node bases its next step.
type View struct {
	State State
	Self  Node
	// Cluster is the cluster whose log or state this node has. Unlike Self.Cluster, it is set even if
	// the node is not a member.
	Cluster model.ClusterID
	// KeyCluster is the cluster whose key this node has.
	KeyCluster model.ClusterID
	// Settings is a checksum of the part of the state that a move would lose; see backup.SettingsSum.
	Settings string
	// Servers is the last Raft configuration in this node's log.
	Servers          []Server
	WithoutQuorumFor time.Duration

	// Peers holds the results for --cluster.peer, without this node's own addresses. Others holds the
	// results for all other known addresses, such as those of members.
	Peers, Others []Peer
	// Request is the node that `tocsin raft join` names, or nil.
	Request *Peer

	// Auto is --raft.auto-recover.
	Auto bool
	// Expect is the configured number of initial members. Zero means all peers and this node.
	Expect int
	// BootstrapsAlone is set if the node begins its cluster without peers.
	BootstrapsAlone bool
	// Committed is set if the node must join KeyCluster, because it was sent there.
	Committed bool
	// Called is set if a node of another cluster has called during this node's open period.
	Called bool
	// StartedRemoved is set if the node was removed before its process started.
	StartedRemoved bool
	// EnoughFor and BothAloneFor are how long Step.Enough and Step.BothAlone have been set.
	EnoughFor, BothAloneFor time.Duration
	// RequiredProof describes the proof that peers must give. ProofAdvice tells the operator what
	// to do about a peer that fails to give it.
	RequiredProof, ProofAdvice string
}

// Server is a node in the Raft configuration. Its name is empty if it is unknown.
type Server struct {
	ID    model.NodeID
	Name  string
	Voter bool
}

// responders returns the peers that responded, ordered by ID. A node with two addresses appears once.
func responders(peers []Peer) []Peer {
	out := slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return p.Node.ID == "" })
	slices.SortStableFunc(out, func(a, b Peer) int { return cmp.Compare(a.Node.ID, b.Node.ID) })
	return slices.CompactFunc(out, func(a, b Peer) bool { return a.Node.ID == b.Node.ID })
}

// members returns the responders that are members of any cluster, with the best cluster first.
func (v View) members() []Peer {
	out := slices.DeleteFunc(responders(slices.Concat(v.Peers, v.Others)), func(p Peer) bool { return p.Node.Cluster == "" })
	slices.SortStableFunc(out, func(a, b Peer) int {
		return cmp.Or(model.TrueFirst(a.Trusted, b.Trusted), model.TrueFirst(a.Node.Quorum, b.Node.Quorum), compareClusters(a.Node, b.Node))
	})
	return out
}

// membersOf returns the responders that are members of the given cluster.
func (v View) membersOf(cluster model.ClusterID) []Peer {
	return slices.DeleteFunc(v.members(), func(p Peer) bool { return p.Node.Cluster != cluster })
}

// compareClusters orders nodes by how much their cluster deserves to be kept. The largest cluster
// comes first. Among equals the lowest name does, because pod 0 outlives every change of scale.
func compareClusters(a, b Node) int {
	return cmp.Or(cmp.Compare(b.Members, a.Members), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Cluster, b.Cluster))
}

func hasQuorum(p Peer) bool { return p.Node.Quorum }
