package app

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/alertmanager/featurecontrol"
	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/gossip"
	"tocsin/dispatcher/config"
)

// Settings are what the operator chose for one node: the flags of
// `tocsin server`. The zero value is not usable; start from DefaultSettings.
type Settings struct {
	// ConfigFile seeds an empty cluster, and is what a reload proposes.
	ConfigFile string
	// DataDir is made with mode 0700 if it is not there.
	DataDir string
	// Retention is how long expired silences and the entries and history of
	// the notification log are kept.
	Retention time.Duration
	// MaintenanceInterval is checked and not used: the cluster removes what is
	// past its retention every minute.
	MaintenanceInterval time.Duration
	// Features are Alertmanager's feature names, separated by commas.
	Features string
	// MemLimit sets GOMEMLIMIT from the memory of the container or the machine.
	// The feature auto-gomemlimit does the same.
	MemLimit bool
	// MemLimitRatio is the share of that memory that Go may use: above 0, at most 1.
	MemLimitRatio float64
	// MemLimitRefresh is the interval at which the limit is detected again; 0 is never.
	MemLimitRefresh time.Duration

	Silences SilenceSettings
	Alerts   AlertSettings
	Dispatch DispatchSettings
	Web      WebSettings
	Cluster  ClusterSettings
	Raft     RaftSettings
}

// SilenceSettings bound and log silences. A limit of 0 or less is none.
type SilenceSettings struct {
	Max          int
	MaxSizeBytes int
	Log          bool
}

// AlertSettings are for the alerts in memory.
type AlertSettings struct {
	GCInterval time.Duration
	// PerNameLimit bounds the alerts of one alertname; 0 or less is no limit.
	PerNameLimit int
}

// DispatchSettings are for the groups.
type DispatchSettings struct {
	// MaintenanceInterval is checked and not used: an empty group is removed
	// at once.
	MaintenanceInterval time.Duration
	// StartDelay counts from the start of the process.
	StartDelay time.Duration
}

// WebSettings are for the HTTP side.
type WebSettings struct {
	// ListenAddresses are host:port or vsock://:port; not used with
	// SystemdSocket.
	ListenAddresses []string
	SystemdSocket   bool
	// ConfigFile is exporter-toolkit's TLS and basic-auth file; may be empty.
	ConfigFile string
	// AdminSocket is the unix socket for administration; a relative path is below
	// DataDir, empty is none.
	AdminSocket string
	ExternalURL string
	RoutePrefix string
	CORSOrigin  string
	// AdvertiseAddress is the host:port at which browsers reach this very node; empty: its IP
	// address.
	AdvertiseAddress string
	// CookieDomain is the domain in which one sign-in counts for all hosts; may be empty.
	CookieDomain string
	// GetConcurrency bounds the GETs under way; 0 or less means GOMAXPROCS or
	// 8, whichever is larger.
	GetConcurrency int
	// Timeout bounds every request; 0 or less is no bound.
	Timeout time.Duration
	// EnablePprof serves /debug/pprof.
	EnablePprof bool
	// MaxBodyBytes bounds a request's body.
	MaxBodyBytes int64
}

// ClusterSettings are for the gossip between nodes.
type ClusterSettings struct {
	// ListenAddress is host:port; empty switches clustering off.
	ListenAddress    string
	AdvertiseAddress string
	PeerName         string
	Peers            []string
	// PeerTimeout is what a node without a quorum waits for each one before
	// it in rank.
	PeerTimeout time.Duration
	Gossip      gossip.Timing
	// SettleTimeout is not used: a node waits until it is a member.
	SettleTimeout time.Duration
	Label         string
	// JoinTokenFile holds a join token; empty: none. TLSConfigFile names the
	// operator's own certificates; empty: the cluster makes its own.
	JoinTokenFile string
	TLSConfigFile string
}

// RaftSettings are for the replicated state.
type RaftSettings struct {
	// ListenAddress is another host:port for what is not gossip; empty means the
	// cluster's alone.
	ListenAddress    string
	AdvertiseAddress string
	// BootstrapExpect is how many empty nodes form the cluster together; 0
	// means that a node with peers only ever joins.
	BootstrapExpect int
}

// DefaultMaxBodyBytes bounds request bodies by default. It is far above what Prometheus sends:
// 64 alerts a request, some kilobytes each.
const DefaultMaxBodyBytes = 32 << 20

// usualPort is the port between nodes, where --cluster.listen-address says nothing else.
const usualPort = "9094"

// DefaultAdminSocket is the admin socket's name in the data folder.
const DefaultAdminSocket = "admin.sock"

// DefaultSettings are Alertmanager's defaults, and ours for what it has not.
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
			MaxBodyBytes:    DefaultMaxBodyBytes,
			AdminSocket:     DefaultAdminSocket,
		},
		Cluster: ClusterSettings{
			ListenAddress: "0.0.0.0:" + usualPort,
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

// Options are what a node is made of. Only Settings is needed.
type Options struct {
	Settings Settings
	// Logger gets the node's log; nil drops it.
	Logger *slog.Logger
	// Registerer takes the node's metrics, Gatherer serves them. Nodes of one
	// process need one each. Nil: none.
	Registerer prometheus.Registerer
	Gatherer   prometheus.Gatherer
	// Started is when the process started; the time of Open if zero.
	Started time.Time
	// Now is the machine's wall clock; nil means time.Now. Alerts and silences use the corrected
	// time instead: cluster.Node.Now.
	Now func() time.Time
	// Elapsed is the time that has passed on a clock that nobody sets, what the
	// machine slept included; nil means the monotonic clock.
	Elapsed func() time.Duration

	// Features are what UseFeatures returned; nil: none.
	Features featurecontrol.Flagger

	Replace Replace

	// web holds the HTTP listeners across restarts of the node; nil if the node owns them.
	web *sharedListeners
	// temp is set if Settings.DataDir is a temporary copy of --storage.path.
	temp *datadir.TempCopy
}

// Replace are the things that tests put in the place of the real ones. The
// zero value replaces nothing.
type Replace struct {
	// NoWeb opens no HTTP listener: requests are made to Node.Handler.
	NoWeb bool
	// Listeners are used instead of opening those of the settings.
	Listeners []net.Listener
	// Transports, Timing, LogLimit and Security are the cluster's.
	Transports cluster.Transports
	Timing     consensus.Timing
	LogLimit   int64
	Security   cluster.Security
	// ReceiverDial opens all connections to receivers.
	ReceiverDial func(ctx context.Context, network, address string) (net.Conn, error)
}

func (o *Options) fill() {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Features == nil {
		o.Features = featurecontrol.NoopFlags{}
	}
	if o.Started.IsZero() {
		o.Started = time.Now()
	}
}

// UseFeatures reads Alertmanager's feature names and switches the process's
// matcher syntax accordingly. That syntax is a global of Alertmanager's
// library, so all nodes of one process have the same; set it before any node
// is opened.
func UseFeatures(names string, logger *slog.Logger) (featurecontrol.Flagger, error) {
	features, err := featurecontrol.NewFlags(logger, names)
	if err != nil {
		return nil, fmt.Errorf("%w: --enable-feature=%s: %w", ErrSettings, names, err)
	}
	if features.EnableMutedAlertsInNflog() {
		logger.Warn("Feature has no effect in Tocsin", "feature", featurecontrol.FeatureMutedAlertsInNflog)
	}
	config.UseMatcherSyntax(features, logger)
	return features, nil
}

// limitMemory sets GOMEMLIMIT to a share of the container's memory, or else the
// machine's, and refreshes it until ctx ends. If neither is known, it sets no limit.
func limitMemory(ctx context.Context, s Settings, logger *slog.Logger) {
	limit, err := memlimit.Set(
		memlimit.WithRatio(s.MemLimitRatio),
		memlimit.WithRefreshInterval(ctx, s.MemLimitRefresh),
		memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)),
	)
	if err != nil {
		logger.Warn("could not set GOMEMLIMIT: set it in the environment instead", "err", err)
		return
	}
	logger.Info("GOMEMLIMIT is set", "limit", fmt.Sprintf("%d MiB", limit>>20), "ratio", s.MemLimitRatio)
}
