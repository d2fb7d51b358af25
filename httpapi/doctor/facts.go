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
	// JoinWarnings has a warning if the join policy is weak, and one for each member that recently
	// joined without proving that it belongs to the cluster.
	JoinWarnings []string `json:"join_warnings,omitempty"`
	// RefusedNodes lists the nodes that asked to join the cluster and were refused.
	RefusedNodes []model.RefusedNode `json:"refused_nodes,omitempty"`
	// RefusedImports lists the items that the node recently failed to bring from another cluster.
	RefusedImports []model.RefusedImport `json:"refused_imports,omitempty"`
	// TLSProblem describes why --cluster.tls-config cannot be used. It is empty if there is no
	// problem.
	TLSProblem string `json:"tls_problem,omitempty"`
	// OwnAddresses are the IP addresses of the node's machine.
	OwnAddresses []string `json:"own_addresses,omitempty"`

	Peers []PeerProbe `json:"peers,omitempty"`
	// AbsentPeers describes each --cluster.peer at which no node was found.
	AbsentPeers []string `json:"absent_peers,omitempty"`
	// AlertmanagerPeers lists the addresses of the peers that run Alertmanager.
	AlertmanagerPeers []string `json:"alertmanager_peers,omitempty"`
	// OtherClusterNodes lists the nodes that gossip with this node but belong to another cluster.
	OtherClusterNodes []model.OtherClusterNode `json:"other_cluster_nodes,omitempty"`
	// DuplicateNodes lists the members whose ID is also in use by a second process.
	DuplicateNodes []model.DuplicateNode `json:"duplicate_nodes,omitempty"`
	Receivers      []Target              `json:"receivers,omitempty"`
	// Forwards holds the result of probing each forwarding target.
	Forwards []Forward `json:"forwards,omitempty"`
	// Looped counts the forwarded alerts that the node dropped because they were in a forwarding
	// loop.
	Looped int `json:"forwards_looped,omitempty"`
	// Partner is nil if no partner cluster is configured.
	Partner *Partner `json:"partner,omitempty"`
	// SignIn is nil if no sign-in provider is configured.
	SignIn *SignIn `json:"sign_in,omitempty"`
	// Round identifies the run of `tocsin doctor` that computed the digests in Files. Each run uses
	// a new hash key, so digests are comparable only within one Round.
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
	// PageGuardError says why the node can't protect itself against a hung volume.
	PageGuardError string `json:"page_guard_error,omitempty"`
	// Failing lists the integrations whose recent notifications have failed.
	Failing []FailingIntegration `json:"failing,omitempty"`
	// FailingGroups lists some groups whose due notification has failed, and MoreFailingGroups counts the rest.
	FailingGroups     []FailingGroup `json:"failing_groups,omitempty"`
	MoreFailingGroups int            `json:"more_failing_groups,omitempty"`
	// BrokenNodes lists the members that cannot notify an integration, according to the delivery history.
	BrokenNodes []BrokenNode `json:"broken_nodes,omitempty"`
	// SlowSends lists the integrations that are slow to respond to this node.
	SlowSends []SlowSend `json:"slow_sends,omitempty"`
	// BroadSilences lists the active silences that mute nearly everything.
	BroadSilences []BroadSilence `json:"broad_silences,omitempty"`
	// Heartbeats counts the watched sources of heartbeats. LostHeartbeats lists those that are lost.
	Heartbeats     int               `json:"heartbeats,omitempty"`
	LostHeartbeats []model.Heartbeat `json:"lost_heartbeats,omitempty"`
	Pings          []model.Ping      `json:"pings,omitempty"`
	// ApplyP99 is the 99th percentile of the time to apply a batch of log entries, in seconds,
	// rounded down to a histogram bucket. It is 0 if there are too few samples.
	ApplyP99 float64 `json:"apply_p99_seconds,omitempty"`
	// CertificateExpiry is the expiry of the operator's certificate, and LastBackup is the
	// time of its last successful backup. Each is nil if there is none.
	CertificateExpiry *time.Time `json:"certificate_expiry,omitempty"`
	LastBackup        *time.Time `json:"last_backup,omitempty"`
	// BackupError is set if the last scheduled backup failed, and BackupDirError if the node cannot write one now.
	BackupError    string `json:"backup_error,omitempty"`
	BackupDirError string `json:"backup_dir_error,omitempty"`
	Archive
}

// name returns the node's name, or its ID if it has no name.
func (f *Facts) name() string { return cmp.Or(f.Node.Name, string(f.Node.ID)) }

// PeerProbe is the result of probing another member's cluster port. An empty error means that the probe
// succeeded.
type PeerProbe struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Alive is set if the gossip protocol considers the peer alive.
	Alive  bool   `json:"alive"`
	Raft   string `json:"raft_address"`
	Gossip string `json:"gossip_address"`
	TCP    string `json:"tcp_error,omitempty"`
	UDP    string `json:"udp_error,omitempty"`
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
	// DNSFailed is set if no name server gave an answer. If Error is empty, the last known address works.
	DNSFailed bool `json:"dns_failed,omitempty"`
}

// Source is a Prometheus, or another client, that posts alerts to the node.
type Source struct {
	// Name is the host of the alerts' generator URLs. It is empty for all clients that send none.
	Name  string    `json:"name"`
	Posts uint64    `json:"posts"`
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}

// ReplicaLabel is a label that differs between the replicas of a Prometheus server. Because of it,
// the same alert from two replicas counts as two alerts.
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
	// Modes lists the files and directories under DataDir that other users can access.
	Modes []FileMode `json:"modes,omitempty"`
	// OpenFiles is the number of files that the process has open, and FilesLimit is the number that
	// it may open. Each is 0 if unknown.
	OpenFiles  int    `json:"open_files,omitempty"`
	FilesLimit uint64 `json:"files_limit,omitempty"`
	// Alertmanagers lists the systemd services of Alertmanager that are enabled beside the node's.
	Alertmanagers []string `json:"enabled_alertmanagers,omitempty"`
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
	// Dir is the node's configuration directory.
	Dir string `json:"dir,omitempty"`
	// Unloadable is the cluster's version if the node cannot load it and runs no other, or else 0.
	Unloadable uint64 `json:"unloadable,omitempty"`
	// NotifiesNoOne is set if no active receiver of the running configuration has an integration or forwards.
	NotifiesNoOne bool `json:"notifies_no_one,omitempty"`
	// LeftOut describes the team files that were skipped because they failed to load.
	LeftOut []string `json:"teams_left_out,omitempty"`
	// Defects describes the broken parts of the running configuration.
	Defects []string `json:"defects,omitempty"`
	// Leftovers describes the files that are left out, although they may be meant to apply.
	Leftovers []Leftover `json:"leftovers,omitempty"`
	// FailedReload is set if the node's last reload, or its start, did not apply the files.
	FailedReload *FailedReload `json:"failed_reload,omitempty"`
	// Differs is set if the file has a change that has not been applied.
	Differs bool `json:"differs"`
	// Outdated is set if the file lacks a change to the cluster's copy.
	Outdated bool `json:"outdated,omitempty"`
	// Invalid is set if the file differs and a reload would reject it.
	Invalid bool   `json:"invalid,omitempty"`
	Error   string `json:"error,omitempty"`
}

// Leftover says why a file is left out, and what to do about it.
type Leftover struct {
	Problem string `json:"problem"`
	Next    string `json:"next"`
}

// FailedReload says why the files were not applied, and what to do about it.
type FailedReload struct {
	Problem string `json:"problem"`
	Next    string `json:"next"`
}

// Response holds the facts of one node, or the error that prevented collecting them.
type Response struct {
	ID   string `json:"id,omitempty"`
	Name string `json:"name,omitempty"`
	// Facts is nil if Error is set.
	Facts *Facts `json:"facts,omitempty"`
	Error string `json:"error,omitempty"`
	// TimedOut is set if the node did not respond in time.
	TimedOut bool `json:"timed_out,omitempty"`
	// Removed is set if the node is still running but is no longer a member.
	Removed bool `json:"removed,omitempty"`
}
