package lifecycle

import (
	"net"
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// Pod holds what the rules for --raft.auto-recover need to know about a node. They assume that each
// name belongs to one node at a time, and that --cluster.peer resolves to that node, as in a
// Kubernetes StatefulSet.
type Pod struct {
	// Cluster is View.Cluster.
	Cluster model.ClusterID `json:"cluster,omitempty"`
	// LastTerm and LastIndex identify the newest entry of the Raft log. They are 0 if it is empty.
	LastTerm  uint64 `json:"last_term,omitempty"`
	LastIndex uint64 `json:"last_index,omitempty"`
	// RaftDown is set if Raft is not running, so that the end of the log is unknown.
	RaftDown bool `json:"raft_down,omitempty"`
	// Peers holds the values of --cluster.peer, and PeerAddresses the addresses that they resolve to.
	Peers         []string `json:"peers,omitempty"`
	PeerAddresses []string `json:"peer_addresses,omitempty"`
	// FewerPeers is set if the node had more Peers when it last had a quorum.
	FewerPeers bool `json:"fewer_peers,omitempty"`
	// Survivors is the result of [View.Survivors] on that node.
	Survivors []model.NodeID `json:"survivors,omitempty"`
}

// hasLog reports whether the pod's Raft log has any entry.
func (p *Pod) hasLog() bool { return p.LastIndex > 0 }

// isPod reports whether a peer's response counts as evidence for the rules.
func isPod(p Peer) bool { return p.Trusted && p.Node.Pod != nil }

// AddressesOfPods returns the addresses that the pods among peers list. A pod that still runs with the
// arguments from before a scale-up learns of the further pods this way.
func AddressesOfPods(peers []Peer) (addresses []string) {
	for _, p := range peers {
		if isPod(p) {
			addresses = append(addresses, p.Node.Pod.PeerAddresses...)
		}
	}
	return addresses
}

// currentPeers returns the responders that this node or another pod lists. Any other responder may be
// a deleted pod.
func (v View) currentPeers() []Peer {
	addresses := AddressesOfPods(v.Peers)
	further := slices.DeleteFunc(slices.Clone(v.Others), func(p Peer) bool { return !slices.Contains(addresses, p.Address) })
	return responders(slices.Concat(v.Peers, further))
}

// otherPods returns the pods among currentPeers.
func (v View) otherPods() (pods []Node) {
	for _, p := range v.currentPeers() {
		if isPod(p) {
			pods = append(pods, p.Node)
		}
	}
	return pods
}

// allPods returns otherPods and this node.
func (v View) allPods() []Node { return append(v.otherPods(), v.Self) }

// Survivors returns the other pods that have a Raft log. It reads only Peers and Others.
func (v View) Survivors() (ids []model.NodeID) {
	for _, n := range v.otherPods() {
		if n.Pod.hasLog() {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// NamesExactly reports whether each value of --cluster.peer refers to one of the named nodes, and
// each node is referred to.
func NamesExactly(peers, names []string) bool {
	for _, peer := range peers {
		if !slices.ContainsFunc(names, func(name string) bool { return namesNode(peer, name) }) {
			return false
		}
	}
	return !slices.ContainsFunc(names, func(name string) bool { return !lists(peers, name) })
}

// lists reports whether one of peers refers to the named node.
func lists(peers []string, name string) bool {
	return slices.ContainsFunc(peers, func(peer string) bool { return namesNode(peer, name) })
}

// namesNode reports whether a value of --cluster.peer refers to the node with the given name. That
// is the case if the host is the name, or the name followed by a domain.
func namesNode(peer, name string) bool {
	host, _, _ := net.SplitHostPort(peer)
	return name != "" && (host == name || strings.HasPrefix(host, name+"."))
}
