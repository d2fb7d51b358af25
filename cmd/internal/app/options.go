package app

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/alertmanager/featurecontrol"
	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/dispatcher"
)

// Options configures a [Node]. Only Settings is required.
type Options struct {
	Settings Settings
	// Logger defaults to discarding the log.
	Logger *slog.Logger
	// Registerer and Gatherer may be nil. Nodes in the same process must use separate registries.
	Registerer prometheus.Registerer
	Gatherer   prometheus.Gatherer
	// Started is the start time of the process. It defaults to the time of Open.
	Started time.Time
	// Now is the machine's wall clock; nil means time.Now. Alerts and silences use cluster.Node.Now
	// instead, which adjusts this clock to agree with the majority of the nodes.
	Now func() time.Time
	// Elapsed reads a clock that cannot be set and that keeps running while the machine is
	// suspended. It defaults to the monotonic clock.
	Elapsed func() time.Duration

	// Features is the result of UseFeatures. If it is nil, no feature is enabled.
	Features featurecontrol.Flagger

	Overrides Overrides

	// web keeps the HTTP listeners open across restarts of the node. If it is nil, the node opens
	// and closes its own listeners.
	web *sharedListeners
	// maxSends is passed to dispatcher.New.
	maxSends int
	// temp is set if Settings.DataDir is a temporary copy of --storage.path.
	temp *datadir.TempCopy
	// recoveryBackoff outlives restarts of the node.
	recoveryBackoff *recoveryBackoff
}

// Overrides lets tests replace parts of a node. The zero value replaces nothing.
type Overrides struct {
	// NoWeb disables the HTTP listeners. Use Node.Handler instead.
	NoWeb bool
	// Listeners are used instead of the listen addresses in the settings.
	Listeners []net.Listener
	// Transports, Timing, LogLimit and Security are passed to cluster.Open.
	Transports cluster.Transports
	Timing     consensus.Timing
	LogLimit   int64
	Security   cluster.Security
	// ReceiverDial opens all connections to receivers.
	ReceiverDial func(ctx context.Context, network, address string) (net.Conn, error)
	// OnFlush is passed to dispatcher.New.
	OnFlush func([]dispatcher.FlushedAlert)
}

func (o *Options) setDefaults() {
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
	if o.recoveryBackoff == nil {
		o.recoveryBackoff = new(recoveryBackoff)
	}
}

// withOwnRegistry returns o with a new registry for one node. A node does not unregister its
// collectors when it closes, so a restarted node cannot reuse the registry.
func (o Options) withOwnRegistry() Options {
	if o.Registerer != nil && o.Gatherer != nil {
		registry := prometheus.NewRegistry()
		o.Registerer, o.Gatherer = registry, prometheus.Gatherers{o.Gatherer, registry}
	}
	return o
}
