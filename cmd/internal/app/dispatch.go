package app

import (
	"context"
	"errors"
	"iter"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/common/version"

	"tocsin/cluster/consensus"
	"tocsin/cluster/exchange"
	"tocsin/cluster/ledgerview"
	"tocsin/cluster/transport"
	"tocsin/dispatcher"
	"tocsin/dispatcher/ack"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alertsync"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/tracing"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// dispatcherStopTimeout is how long sends in flight may take when the node stops.
const dispatcherStopTimeout = 5 * time.Second

// isPermanent reports whether a retry cannot fix an error of the ledger.
func isPermanent(err error) bool {
	return errors.Is(err, consensus.ErrRejected) || errors.Is(err, consensus.ErrTooLarge)
}

// DegradedSince returns the time since which the node has sent without a quorum, or the zero time.
func (n *Node) DegradedSince() time.Time { return n.dispatcher.DegradedSince() }

// startDispatcher starts the alert store, the alert exchange and the dispatcher.
func (n *Node) startDispatcher() error {
	s := &n.opts.Settings
	n.alerts = alert.NewStore(alert.Options{
		PerAlertnameLimit: s.Alerts.PerNameLimit,
		GCInterval:        s.Alerts.GCInterval,
		Registerer:        n.opts.Registerer,
		NamesInMetrics:    n.opts.Features.EnableAlertNamesInMetrics(),
		Now:               n.cluster.Now,
	})
	n.acks = ack.NewIndex(n.silences.AckView, n.opts.Logger)
	n.changes = event.NewHistory(n.cluster.Now, n.opts.Registerer)
	n.dispatcher = dispatcher.New(n.dispatcherOptions())
	n.trackSenders()
	n.recordNewAlerts()
	saver, err := n.restoreAlerts()
	if err != nil {
		return err
	}
	n.startExchange()
	n.startTask("alerts", closeTimeout, func(ctx context.Context) error {
		n.alerts.Run(ctx, saver.Collected)
		return nil
	})
	n.closers.push("dispatcher", dispatcherStopTimeout, n.dispatcher.Stop)
	n.startTask("dispatcher loop", dispatcherStopTimeout, func(ctx context.Context) error {
		if !n.awaitAlertSync(ctx) {
			return nil
		}
		defer n.machine.Observe(func(c fsm.Change) {
			if c.Silences {
				n.dispatcher.SilencesChanged()
			}
		})()
		n.cluster.Offline.Writes.Observe(n.dispatcher.SilencesChanged)
		return n.dispatcher.Run(ctx)
	})
	// Let the other nodes take over this node's turns before it stops sending.
	n.closers.push("draining", closeTimeout, func(context.Context) error {
		n.cluster.Peers.SetDraining(true)
		return nil
	})
	return nil
}

// dispatcherOptions connects the dispatcher to the rest of the node.
func (n *Node) dispatcherOptions() dispatcher.Options {
	s := &n.opts.Settings
	silencer := silence.NewSilencer(n.silences.SilenceView)
	return dispatcher.Options{
		Ledger:            n.cluster.Ledger,
		Peers:             n.cluster.Peers,
		Overlay:           ledgerview.WithExternal(n.cluster.Offline, n.partner, n.inherited.Load, n.machine.View),
		Silences:          silencer.WithLogger(n.opts.Logger).Register(n.opts.Registerer),
		Acks:              n.acks,
		Partner:           n.partner,
		Store:             n.alerts,
		Node:              n.cluster.ID(),
		BootCount:         n.cluster.Epoch(),
		Outbox:            n.local,
		Entries:           func() iter.Seq[*model.Entry] { return n.machine.View().Entries() },
		Claims:            func() iter.Seq[*model.Entry] { return n.machine.View().Claims() },
		IsPermanent:       isPermanent,
		InSync:            func() bool { return n.exchange.InStep() },
		IsBehind:          func(err error) bool { return errors.Is(err, consensus.ErrBehind) },
		ClusterID:         func() model.ClusterID { return n.machine.View().Cluster() },
		StartTime:         n.cluster.Now().Add(-time.Since(n.opts.Started)),
		StartDelay:        s.Dispatch.StartDelay,
		PeerTimeout:       s.Cluster.PeerTimeout,
		Events:            n.events,
		History:           n.changes,
		GroupKeyInMetrics: n.opts.Features.EnableGroupKeyInMetrics(),
		Now:               n.cluster.Now,
		Logger:            n.opts.Logger,
		Registerer:        n.opts.Registerer,
	}
}

// exchangeStopTimeout limits sending the last alerts to the peers.
const exchangeStopTimeout = 3 * time.Second

// startExchange starts exchanging alerts with the other nodes.
func (n *Node) startExchange() {
	alerts := alertsync.NewStore(n.alerts, n.dispatcher.Merge, n.cluster.Now)
	n.exchange = exchange.New(exchange.Options{
		Self:       string(n.cluster.ID()),
		Store:      alerts,
		Peers:      n.exchangePeers,
		Expected:   len(n.opts.Settings.Cluster.Peers) > 0 || n.joinState.IsPending(),
		Before:     n.swapOverlays,
		Dial:       n.joinState.GateDial(n.cluster.DialExchange),
		Listener:   n.joinState.GateListener(n.cluster.ExchangeListener()),
		Now:        n.cluster.Now,
		Logger:     n.cluster.WithNodeNames(n.opts.Logger),
		Registerer: n.opts.Registerer,
	})
	cancel := alerts.Subscribe(n.exchange)
	n.startTask("alert exchange", exchangeStopTimeout, n.exchange.Run)
	n.closers.push("exchange subscription", closeTimeout, func(context.Context) error {
		cancel()
		return nil
	})
}

func (n *Node) exchangePeers() []exchange.Peer {
	peers := n.cluster.ExchangePeers()
	out := make([]exchange.Peer, len(peers))
	for i, p := range peers {
		out[i] = exchange.Peer{ID: string(p.ID), Address: p.Address}
	}
	return out
}

// swapOverlays exchanges overlays with p after a partition heals, before any alerts. Otherwise p
// could receive an alert that this node has notified without a quorum, and notify it again. If p
// responds with an error, the alerts are exchanged anyway.
func (n *Node) swapOverlays(ctx context.Context, p exchange.Peer) error {
	err := n.cluster.SwapOverlays(ctx, p.Address)
	if remote := (*transport.RemoteError)(nil); errors.As(err, &remote) {
		return nil
	}
	return err
}

// awaitAlertSync waits until this node has the alerts of the reachable nodes, and then enables
// sending. It returns false if ctx is done first.
func (n *Node) awaitAlertSync(ctx context.Context) bool {
	select {
	case <-n.exchange.Synced():
		n.cluster.Peers.EnableSending()
		return true
	case <-ctx.Done():
		return false
	}
}

// openEvents creates the event recorder, if the feature is enabled. A configuration provides its
// outputs later.
func (n *Node) openEvents() error {
	if !n.opts.Features.EnableEventRecorder() {
		return nil
	}
	n.events = event.NewRecorder(event.RecorderOptions{
		Instance:   n.cluster.Name(),
		Dir:        filepath.Dir(n.opts.Settings.ConfigFile),
		Silence:    func(id string) (*model.Silence, bool) { return n.machine.View().Silence(id) },
		Logger:     n.opts.Logger,
		Registerer: n.opts.Registerer,
	})
	n.loadOpts.Events = n.events
	n.closers.push("events", closeTimeout, func(context.Context) error {
		n.events.Stopped()
		return n.events.Close()
	})
	return nil
}

// recordNewAlerts records an event for each alert that is new to this node.
func (n *Node) recordNewAlerts() {
	if n.events == nil {
		return
	}
	cancel := n.alerts.Subscribe(func(changes []alert.Change, _ alert.Origin) {
		for _, c := range changes {
			if c.Kind == alert.New && !c.New.IsMarker() {
				n.events.Created(c.New)
			}
		}
	})
	n.closers.push("alert events", closeTimeout, func(context.Context) error { cancel(); return nil })
}

// recordStart records the start event, once the first configuration has provided the outputs.
func (n *Node) recordStart() {
	n.startEventOnce.Do(func() { n.events.Started(Version(), version.BuildContext()) })
}

// tracingStopTimeout limits exporting the last spans.
const tracingStopTimeout = 6 * time.Second

// startTracing starts the span exporter. A configuration provides its endpoint later.
func (n *Node) startTracing() error {
	n.tracing = tracing.NewExporter(n.opts.Logger, filepath.Dir(n.opts.Settings.ConfigFile))
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.tracing.Run()
	}()
	n.closers.push("tracing", tracingStopTimeout, func(context.Context) error {
		n.tracing.Stop()
		<-done
		return nil
	})
	return nil
}

// applyConfig passes c to every part of the node that uses it. An error in the tracing
// configuration is only logged, because it must not stop notifications.
func (n *Node) applyConfig(c *config.Config) error {
	n.partner.Use(partnerConfig(c)) // before the dispatcher, whose groups consult the link
	n.loadOpts.Metrics.Prepare(slices.Collect(maps.Values(c.Receivers)))
	if err := n.dispatcher.Apply(c, n.loadOpts.Metrics); err != nil {
		return err
	}
	if err := n.tracing.Apply(c.Upstream.TracingConfig); err != nil {
		n.opts.Logger.Error("Failed to apply tracing configuration", "err", err)
	}
	if n.events == nil && event.CountOutputs(c.Upstream.EventRecorder) > 0 {
		n.opts.Logger.Warn("event_recorder in the configuration has no effect without --enable-feature=event-recorder")
	}
	n.events.Apply(c.Upstream.EventRecorder)
	n.recordStart()
	return nil
}
