package doctor

import (
	"cmp"
	"time"

	"tocsin/fsm/model"
)

// Facts are what one node knows of itself and of what it reaches.
type Facts struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Version string    `json:"version"`
	Time    time.Time `json:"time"`
	Started time.Time `json:"started"`
	// State is its standing in a word; Waiting says what it waits for, and Next what to do
	// about it, if more is known than that the others have to be there.
	State   model.NodeState `json:"state"`
	Waiting string          `json:"waiting,omitempty"`
	Next    string          `json:"next,omitempty"`
	// NoCluster is what people read of a node that has no cluster; empty for others.
	NoCluster string `json:"no_cluster,omitempty"`
	// JoinWarnings says who may join that should perhaps not, and who has.
	JoinWarnings []string `json:"join_warnings,omitempty"`
	// Newcomers are nodes that want to join the cluster and that it refuses.
	Newcomers []model.RefusedNode `json:"newcomers_refused,omitempty"`
	// Paused is why it holds all notifications back on purpose, PausedUntil until when;
	// zero while it leaves them to other nodes.
	Paused      string    `json:"paused,omitempty"`
	PausedUntil time.Time `json:"paused_until,omitzero"`
	Storage     string    `json:"storage_error,omitempty"`
	// TLSProblem is what is wrong with the certificates of --cluster.tls-config.
	TLSProblem string `json:"tls_problem,omitempty"`
	// Clustered is false for a node that is configured to run alone.
	Clustered bool `json:"clustered"`
	Quorum    bool `json:"quorum"`
	Voters    int  `json:"voters"`
	Reachable int  `json:"voters_reachable"`
	// Applied is the log index of its state, ConfigRev the version it runs.
	Applied   uint64 `json:"applied_index"`
	ConfigRev uint64 `json:"config_rev"`
	// Gossip and Raft are the advertised addresses; Own are the
	// addresses of this machine.
	Gossip string   `json:"gossip_address"`
	Raft   string   `json:"raft_address"`
	Own    []string `json:"own_addresses,omitempty"`
	// Clock: ahead of most clocks by so many seconds; nil if not known.
	Clock          *float64 `json:"clock_skew_seconds,omitempty"`
	ClockCorrected bool     `json:"clock_corrected,omitempty"`

	// SplitClusterNodes are the nodes of a second cluster with the same ID.
	SplitClusterNodes []model.SplitClusterNode `json:"split_cluster_nodes,omitempty"`
	// Divergence is nil unless the node has found members with different states.
	Divergence *model.Divergence `json:"divergence,omitempty"`

	Peers []Reach `json:"peers,omitempty"`
	// AbsentPeers say what is wrong with each --cluster.peer that no node was found at.
	AbsentPeers []string `json:"absent_peers,omitempty"`
	// OtherClusterNodes are nodes of other clusters that it meets.
	OtherClusterNodes []model.OtherClusterNode `json:"other_cluster_nodes,omitempty"`
	// DuplicateNodes are members whose ID a second process uses.
	DuplicateNodes []model.DuplicateNode `json:"duplicate_nodes,omitempty"`
	Receivers      []Target              `json:"receivers,omitempty"`
	// Forwards are the addresses that it forwards alerts to. Looped counts the forwarded alerts
	// that it has dropped.
	Forwards []Forward `json:"forwards,omitempty"`
	Looped   int       `json:"forwards_looped,omitempty"`
	// Partner is nil without a partner cluster.
	Partner *Partner `json:"partner,omitempty"`
	// Files are marked so that they can be compared within one Round of questions.
	Round   string      `json:"round,omitempty"`
	Files   []LocalFile `json:"files,omitempty"`
	Sources []Source    `json:"sources,omitempty"`
	// Refused are whose posts of alerts it refused within the last minutes.
	Refused []Refused `json:"posts_refused,omitempty"`
	// Losses are the posted alerts that it dropped or repaired within the last hour.
	Losses  []model.Loss `json:"alerts_dropped,omitempty"`
	Twins   []Twin       `json:"twins,omitempty"`
	Machine Machine      `json:"machine"`
	Config  File         `json:"config_file"`
	// Failing are the integrations that nothing gets through to.
	Failing []Failing `json:"failing,omitempty"`
	// SlowSends are the integrations whose response this node has long been waiting for.
	SlowSends []SlowSend `json:"slow_sends,omitempty"`
	// Applying is how long the slowest hundredth of changes took to be on disk,
	// in seconds; 0 if there were few.
	Applying float64 `json:"apply_p99_seconds,omitempty"`
	// Certificate is when the first of its certificates ends, Backup when the
	// last backup succeeded; nil where it has none.
	Certificate *time.Time `json:"certificate_ends,omitempty"`
	Backup      *time.Time `json:"backup,omitempty"`
}

// label is the node for people.
func (f *Facts) label() string { return cmp.Or(f.Name, f.ID) }

// Reach is how another member is reached. The errors are empty where it is.
type Reach struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Alive: gossip sees it.
	Alive     bool   `json:"alive"`
	Raft      string `json:"raft_address"`
	Gossip    string `json:"gossip_address"`
	RaftTCP   string `json:"raft_tcp_error,omitempty"`
	GossipTCP string `json:"gossip_tcp_error,omitempty"`
	GossipUDP string `json:"gossip_udp_error,omitempty"`
}

// Target is where a receiver's messages go, as far as a connection gets.
type Target struct {
	Receiver    string `json:"receiver"`
	Integration string `json:"integration"`
	// Address is host:port.
	Address string `json:"address,omitempty"`
	TLS     bool   `json:"tls,omitempty"`
	// Proxy: the address is that of a proxy.
	Proxy bool   `json:"proxy,omitempty"`
	Error string `json:"error,omitempty"`
}

// Source is somebody who posts alerts to the node.
type Source struct {
	// Name is the host of the alerts' generator URLs.
	Name  string    `json:"name"`
	Posts uint64    `json:"posts"`
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}

// Twin is a label in which alerts differ that are the same otherwise.
type Twin struct {
	Label string `json:"label"`
	// Values are some of it, ascending; Alerts is how many alerts there would
	// be less without the label.
	Values  []string `json:"values"`
	Alerts  int      `json:"alerts"`
	Example string   `json:"example"`
}

// Machine is the computer that a node runs on.
type Machine struct {
	Folder string `json:"folder"`
	Disks  []Disk `json:"disks,omitempty"`
	Sync   Sync   `json:"sync"`
	// Modes are files and folders that others on the machine may read.
	Modes []Mode `json:"modes,omitempty"`
	// Files are open ones of the process, and its limit; 0: not known.
	OpenFiles  int    `json:"open_files,omitempty"`
	FilesLimit uint64 `json:"files_limit,omitempty"`
}

// Disk is a file system.
type Disk struct {
	Path       string `json:"path"`
	Free       uint64 `json:"free_bytes"`
	Size       uint64 `json:"size_bytes"`
	InodesFree uint64 `json:"inodes_free"`
	Inodes     uint64 `json:"inodes"`
	Error      string `json:"error,omitempty"`
}

// Sync is how long the disk took for small writes with a sync, in seconds.
type Sync struct {
	Median float64 `json:"median_seconds"`
	Worst  float64 `json:"worst_seconds"`
	Writes int     `json:"writes"`
	Error  string  `json:"error,omitempty"`
}

// Mode is a file or folder and its permissions.
type Mode struct {
	Path string `json:"path"`
	Mode string `json:"mode"`
	Want string `json:"want"`
}

// File is a node's configuration file.
type File struct {
	Path string `json:"path"`
	// LeftOut says which teams' files of the version in force do not run, and why.
	LeftOut []string `json:"teams_left_out,omitempty"`
	// Differs: from the version in force.
	Differs bool `json:"differs"`
	// Invalid: it differs, and a reload would refuse it.
	Invalid bool   `json:"invalid,omitempty"`
	Error   string `json:"error,omitempty"`
}

// fate is why a node gives no facts, as far as the others' connections to it show.
type fate uint8

const (
	fateUnknown fate = iota
	// down: its machine is there, and nobody listens on its port.
	down
	// hung: its ports take connections, which the kernel does, and nothing is
	// answered on them.
	hung
	// cutOff: nothing comes back from its port.
	cutOff
)

// fateOf is that of the node of an answer without facts.
func fateOf(a *Answer, nodes []*Facts) fate {
	out := fateUnknown
	for _, n := range nodes {
		for i := range n.Peers {
			p := &n.Peers[i]
			switch {
			case p.ID != a.ID:
			case p.RaftTCP == refused:
				return down
			case p.RaftTCP == "" && a.Silent:
				return hung
			case p.RaftTCP == unanswered:
				out = cutOff
			}
		}
	}
	return out
}

// absent judges a node that gives no facts.
func absent(f *found, a *Answer, nodes []*Facts) {
	const logs = "`systemctl status tocsin`, `journalctl -u tocsin -n 50`"
	name := nameOf(a)
	if a.Removed {
		f.warn(CheckNode, name, "it was removed from the cluster and still runs", removedFix)
		return
	}
	switch fateOf(a, nodes) {
	case down:
		f.fail(CheckNode, name, "it is down: no process listens on its port ("+a.Error+")",
			"start it: on its machine `systemctl start tocsin`; if it does not stay up, "+logs)
	case hung:
		f.fail(CheckNode, name, "it hangs or is stopped: its ports take connections, and nothing is answered on them ("+a.Error+")",
			"no firewall is in the way: on its machine see the process's state (`systemctl status tocsin`, `ps -o stat,wchan -C tocsin`: T is stopped, `kill -CONT PID`; D waits for the disk), or restart it")
	case cutOff:
		f.fail(CheckNode, name, "nothing comes back from it: its machine is down, or its ports are blocked ("+a.Error+")",
			"see whether the machine is up; if it is, the check of ports says what to let through")
	default:
		if outside(nodes) {
			f.unknown(CheckNode, name, "it gives no facts to a node that is not a member: "+a.Error, "ask a member of the cluster: `tocsin doctor http://MEMBER:9093`")
			return
		}
		f.fail(CheckNode, name, "it gave no facts: "+a.Error, "on that machine: "+logs+", then `tocsin doctor` there")
	}
}

// outside reports whether all that gave facts are no members of the cluster.
func outside(nodes []*Facts) bool {
	for _, n := range nodes {
		if n.Waiting == "" && n.State != model.StateRemoved && n.State != model.StateLeftBehind {
			return false
		}
	}
	return len(nodes) > 0
}
