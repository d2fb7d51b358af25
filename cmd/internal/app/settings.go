package app

import (
	"net/url"
	"path/filepath"
	"time"

	"tocsin/cluster/gossip"
	"tocsin/dispatcher/config"
	"tocsin/httpapi"
)

// Settings holds the flags of `tocsin server`; their help texts describe them. The zero value is
// not usable, so start from DefaultSettings.
type Settings struct {
	// ConfigFile is the path of the configuration file. A new cluster starts with this file, and a
	// reload proposes it to the cluster.
	ConfigFile string
	// ExtensionsFile is the path of tocsin.yml. Empty means the default of config.Paths.
	ExtensionsFile string
	// DataDir is created with mode 0700 if it does not exist.
	DataDir string
	// Retention is how long to keep expired silences, ended acknowledgements, ledger entries and the
	// notification history.
	Retention time.Duration
	// MaintenanceInterval is validated but unused.
	MaintenanceInterval time.Duration
	// Features are Alertmanager's feature names, separated by commas.
	Features string
	// MemLimit sets GOMEMLIMIT from the memory of the container or the machine.
	// The feature auto-gomemlimit does the same.
	MemLimit bool
	// MemLimitRatio is the fraction of that memory that Go may use, in the range (0, 1].
	MemLimitRatio float64
	// MemLimitRefresh is the interval at which the limit is detected again. 0 means never.
	MemLimitRefresh time.Duration
	// Shadow holds the values of --shadow, each a comma-separated list of URLs. They may have passwords.
	Shadow []string
	// Kubernetes is set if the process runs in a pod. It has no flag. See isPod.
	Kubernetes bool

	Silences SilenceSettings
	Alerts   AlertSettings
	Dispatch DispatchSettings
	Web      WebSettings
	Cluster  ClusterSettings
	Raft     RaftSettings
}

// SilenceSettings configures silences. A limit of 0 or less means no limit.
type SilenceSettings struct {
	Max          int
	MaxSizeBytes int
	Log          bool
}

// AlertSettings configures the alert store.
type AlertSettings struct {
	GCInterval time.Duration
	// PerNameLimit limits the number of alerts with one alertname. 0 or less means no limit.
	PerNameLimit int
}

// DispatchSettings configures the dispatcher.
type DispatchSettings struct {
	// MaintenanceInterval is validated but unused.
	MaintenanceInterval time.Duration
	// StartDelay is the minimum time from the start of the process until alerts are dispatched.
	StartDelay time.Duration
}

// WebSettings configures the HTTP server.
type WebSettings struct {
	// ListenAddresses are host:port or vsock://:port. They are ignored if SystemdSocket is set.
	ListenAddresses []string
	SystemdSocket   bool
	// AdminSocket is the path of the admin socket, relative to DataDir. Empty means no socket.
	AdminSocket string
	// ExternalURL defaults to the host name and the port of the first listener.
	ExternalURL string
	// AdvertiseAddress is the host:port at which browsers reach this particular node. It defaults to
	// the node's IP address.
	AdvertiseAddress string
	// Server holds the settings that are passed on to the HTTP server. Open sets its ExternalURL
	// and MaxConnections.
	Server httpapi.Web
}

// ClusterSettings configures how a node finds and reaches the other nodes.
type ClusterSettings struct {
	// ListenAddress is host:port. Empty disables clustering.
	ListenAddress    string
	AdvertiseAddress string
	PeerName         string
	Peers            []string
	// PeerTimeout is how long a node without a quorum waits for each higher-ranked node.
	PeerTimeout time.Duration
	Gossip      gossip.Timing
	// SettleTimeout is unused.
	SettleTimeout time.Duration
	Label         string
	// JoinTokenFile and TLSConfigFile are optional, and mutually exclusive.
	JoinTokenFile string
	TLSConfigFile string
}

// RaftSettings configures Raft.
type RaftSettings struct {
	// BootstrapExpect is the number of nodes that bootstrap a new cluster. 0 means this node plus
	// all nodes in ClusterSettings.Peers.
	BootstrapExpect int
	// AutoRecover allows membership changes that otherwise need an operator.
	AutoRecover bool
}

// defaultClusterPort is the default port of --cluster.listen-address.
const defaultClusterPort = "9094"

// DefaultAdminSocket is the name of the admin socket in the data directory.
const DefaultAdminSocket = "admin.sock"

// DefaultSettings returns the default values of all flags.
func DefaultSettings() Settings {
	return Settings{
		ConfigFile:          "alertmanager.yml",
		DataDir:             "data/",
		Retention:           120 * time.Hour,
		MaintenanceInterval: 15 * time.Minute,
		MemLimitRatio:       0.9,
		Alerts:              AlertSettings{GCInterval: 30 * time.Minute},
		Dispatch:            DispatchSettings{MaintenanceInterval: 30 * time.Second},
		Web: WebSettings{
			ListenAddresses: []string{":9093"},
			Server:          httpapi.Web{MaxBodyBytes: httpapi.DefaultMaxBodyBytes},
			AdminSocket:     DefaultAdminSocket,
		},
		Cluster: ClusterSettings{
			ListenAddress: "0.0.0.0:" + defaultClusterPort,
			PeerTimeout:   15 * time.Second,
			Gossip: gossip.Timing{
				PeersResolveTimeout: 15 * time.Second,
				GossipInterval:      200 * time.Millisecond,
				PushPullInterval:    time.Minute,
				TCPTimeout:          10 * time.Second,
				ProbeTimeout:        500 * time.Millisecond,
				ProbeInterval:       time.Second,
				ReconnectInterval:   10 * time.Second,
				ReconnectTimeout:    6 * time.Hour,
			},
			SettleTimeout: time.Minute,
		},
	}
}

// configFiles returns the locations of the node's configuration files.
func (s *Settings) configFiles() config.Paths {
	return config.Paths{Main: s.ConfigFile, Extensions: s.ExtensionsFile}
}

// adminSocketPath returns the path of the admin socket, or "" if it is disabled.
func (s *Settings) adminSocketPath() string {
	path := s.Web.AdminSocket
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(s.DataDir, path)
}

// RoutePrefix returns the path under which the API is served, without a final slash.
func (s *Settings) RoutePrefix() string {
	prefix := s.Web.Server.RoutePrefix
	if u, err := url.Parse(s.Web.ExternalURL); err == nil && prefix == "" {
		prefix = u.Path
	}
	return cleanPrefix(prefix)
}

// IsClustered reports whether the node listens for other nodes.
func (s *Settings) IsClustered() bool { return s.Cluster.ListenAddress != "" && !s.isShadow() }

// isPod reports whether the node counts as a pod of a StatefulSet, which --raft.auto-recover implies.
func (s *Settings) isPod() bool { return s.Kubernetes || s.Raft.AutoRecover }
