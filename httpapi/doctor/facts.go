package doctor

import (
	"cmp"
	"time"

	"tocsin/fsm/model"
)

// Facts describes one node: its state, its machine, and the peers and receivers that it can reach.
type Facts struct {
	// Node, Cluster and Self are taken from the node's model.Status. Self is the node's own entry
	// in the list of peers.
	Node    model.NodeStatus    `json:"node"`
	Cluster model.ClusterStatus `json:"cluster"`
	Self    model.Peer          `json:"self"`
	Version string              `json:"version"`
	// Time is the node's wall clock when it collected the facts.
	Time time.Time `json:"time"`
	// Next is the suggested fix for a node that is not a member, if one is known.
	Next string `json:"next,omitempty"`
	// JoinWarnings describes weak join policies, and members that joined without proving that they
	// belong to the cluster.
	JoinWarnings []string `json:"join_warnings,omitempty"`
	// RefusedNodes have asked to join the cluster and were refused.
	RefusedNodes []model.RefusedNode `json:"refused_nodes,omitempty"`
	// TLSProblem is set if --cluster.tls-config cannot be used.
	TLSProblem string `json:"tls_problem,omitempty"`
	// OwnAddresses are the IP addresses of the node's machine.
	OwnAddresses []string `json:"own_addresses,omitempty"`

	Peers []PeerProbe `json:"peers,omitempty"`
	// AbsentPeers describes each --cluster.peer at which no node was found.
	AbsentPeers []string `json:"absent_peers,omitempty"`
	// OtherClusterNodes gossip with this node but belong to another cluster.
	OtherClusterNodes []model.OtherClusterNode `json:"other_cluster_nodes,omitempty"`
	// DuplicateNodes are members whose ID a second process uses.
	DuplicateNodes []model.DuplicateNode `json:"duplicate_nodes,omitempty"`
	Receivers      []Target              `json:"receivers,omitempty"`
	// Forwards are the addresses to which the node forwards alerts. Looped counts the forwarded
	// alerts that it dropped because they were in a loop.
	Forwards []Forward `json:"forwards,omitempty"`
	Looped   int       `json:"forwards_looped,omitempty"`
	// Partner is nil if no partner cluster is configured.
	Partner *Partner `json:"partner,omitempty"`
	// Round identifies the diagnosis for which the digests in Files were computed. Each diagnosis
	// uses a new key, so only digests with the same Round can be compared.
	Round   string      `json:"round,omitempty"`
	Files   []LocalFile `json:"files,omitempty"`
	Sources []Source    `json:"sources,omitempty"`
	// Rejected lists the senders whose alerts the node rejected in the last five minutes, newest
	// first.
	Rejected []RejectedSender `json:"rejected_senders,omitempty"`
	// Losses are the posted alerts that the node dropped or repaired in the last hour.
	Losses        []model.Loss   `json:"alerts_dropped,omitempty"`
	ReplicaLabels []ReplicaLabel `json:"replica_labels,omitempty"`
	Machine       Machine        `json:"machine"`
	Config        ConfigFile     `json:"config_file"`
	// Failing lists the integrations whose recent notifications have failed.
	Failing []FailingIntegration `json:"failing,omitempty"`
	// SlowSends lists the integrations that are slow to respond to this node.
	SlowSends []SlowSend `json:"slow_sends,omitempty"`
	// ApplyP99 is a lower limit for the 99th percentile of the time to apply a batch of log
	// entries, in seconds. It is 0 if there are too few samples.
	ApplyP99 float64 `json:"apply_p99_seconds,omitempty"`
	// CertificateExpiry is the earliest expiry of the node's certificates, and LastBackup is the
	// time of its last successful backup. Each is nil if there is none.
	CertificateExpiry *time.Time `json:"certificate_expiry,omitempty"`
	LastBackup        *time.Time `json:"last_backup,omitempty"`
}

// name returns the node's name, or its ID if it has no name.
func (f *Facts) name() string { return cmp.Or(f.Node.Name, string(f.Node.ID)) }

// PeerProbe is the result of probing another member's ports. An empty error means that the probe
// succeeded.
type PeerProbe struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Alive is set if gossip sees the peer.
	Alive     bool   `json:"alive"`
	Raft      string `json:"raft_address"`
	Gossip    string `json:"gossip_address"`
	RaftTCP   string `json:"raft_tcp_error,omitempty"`
	GossipTCP string `json:"gossip_tcp_error,omitempty"`
	GossipUDP string `json:"gossip_udp_error,omitempty"`
}

// Target is the result of connecting to the address of an integration.
type Target struct {
	Receiver    string `json:"receiver"`
	Integration string `json:"integration"`
	// Address is host:port.
	Address string `json:"address,omitempty"`
	TLS     bool   `json:"tls,omitempty"`
	// Proxy is set if Address is the address of a proxy.
	Proxy bool   `json:"proxy,omitempty"`
	Error string `json:"error,omitempty"`
}

// Source is a Prometheus, or another client, that posts alerts to the node.
type Source struct {
	// Name is the host of the alerts' generator URLs.
	Name  string    `json:"name"`
	Posts uint64    `json:"posts"`
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}

// ReplicaLabel is a label that makes the replicas of a Prometheus send the same alert under
// different identities.
type ReplicaLabel struct {
	Label string `json:"label"`
	// Values holds some of the label's values, sorted. Alerts is the number of duplicates that the
	// label causes.
	Values  []string `json:"values"`
	Alerts  int      `json:"alerts"`
	Example string   `json:"example"`
}

// Machine describes the host of a node.
type Machine struct {
	DataDir string      `json:"data_dir"`
	Disks   []Disk      `json:"disks,omitempty"`
	Sync    SyncLatency `json:"sync"`
	// Modes lists the files and directories that other users can access.
	Modes []FileMode `json:"modes,omitempty"`
	// OpenFiles is the number of files that the process has open, and FilesLimit is its limit. Each
	// is 0 if unknown.
	OpenFiles  int    `json:"open_files,omitempty"`
	FilesLimit uint64 `json:"files_limit,omitempty"`
}

// Disk describes the file system that holds Path.
type Disk struct {
	Path       string `json:"path"`
	Free       uint64 `json:"free_bytes"`
	Size       uint64 `json:"size_bytes"`
	InodesFree uint64 `json:"inodes_free"`
	Inodes     uint64 `json:"inodes"`
	Error      string `json:"error,omitempty"`
}

// SyncLatency is the duration of a small write followed by fsync, in seconds.
type SyncLatency struct {
	Median float64 `json:"median_seconds"`
	Worst  float64 `json:"worst_seconds"`
	Writes int     `json:"writes"`
	Error  string  `json:"error,omitempty"`
}

// FileMode holds the actual and the recommended permissions of a path, in octal.
type FileMode struct {
	Path string `json:"path"`
	Mode string `json:"mode"`
	Want string `json:"want"`
}

// ConfigFile compares a node's configuration file with the active version.
type ConfigFile struct {
	Path string `json:"path"`
	// LeftOut describes the team files of the active version that do not load.
	LeftOut []string `json:"teams_left_out,omitempty"`
	// Differs is set if the file differs from the active version.
	Differs bool `json:"differs"`
	// Invalid is set if the file differs and a reload would reject it.
	Invalid bool   `json:"invalid,omitempty"`
	Error   string `json:"error,omitempty"`
}

// Response holds the facts of one node, or the error that prevented collecting them.
type Response struct {
	ID   string `json:"id,omitempty"`
	Name string `json:"name,omitempty"`
	// Facts is nil if Error is set.
	Facts *Facts `json:"facts,omitempty"`
	Error string `json:"error,omitempty"`
	// TimedOut is set if the node did not respond in time. Removed is set if it is still running
	// but is no longer a member.
	TimedOut bool `json:"timed_out,omitempty"`
	Removed  bool `json:"removed,omitempty"`
}
