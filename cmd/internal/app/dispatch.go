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

// stopDispatcher is how long sends under way get to finish.
const stopDispatcher = 5 * time.Second

// final reports whether an error of the ledger is an answer that no repetition
// would change.
func final(err error) bool {
	return errors.Is(err, consensus.ErrRejected) || errors.Is(err, consensus.ErrTooLarge)
}

// DegradedSince is since when the node has sent without a quorum; zero if it does
// not.
func (n *Node) DegradedSince() time.Time { return n.dispatch.DegradedSince() }

// openDispatcher makes the alerts' memory and what sends notifications.
func (n *Node) openDispatcher() error {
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
	n.dispatch = dispatcher.New(n.dispatcherOptions())
	n.hearSources()
	n.recordAlerts()
	saver, err := n.keepAlerts()
	if err != nil {
		return err
	}
	n.openExchange()
	n.background("alerts", closeFile, func(ctx context.Context) error {
		n.alerts.Run(ctx, saver.Collected)
		return nil
	})
	n.closers.push("dispatcher", stopDispatcher, n.dispatch.Stop)
	n.background("dispatcher loop", stopDispatcher, func(ctx context.Context) error {
		if !n.inStep(ctx) {
			return nil
		}
		defer n.machine.Observe(func(c fsm.Change) {
			if c.Silences {
				n.dispatch.SilencesChanged()
			}
		})()
		n.cluster.Offline.Writes.Observe(n.dispatch.SilencesChanged)
		return n.dispatch.Run(ctx)
	})
	// Before this node stops sending, the others take over its turns.
	n.closers.push("turns", closeFile, func(context.Context) error {
		n.cluster.Peers.SetDraining(true)
		return nil
	})
	return nil
}

// dispatcherOptions are what the dispatcher gets of the rest of the node.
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
		IsPermanent:       final,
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

// stopExchange bounds sending the last alerts to the peers.
const stopExchange = 3 * time.Second

// openExchange gives the other nodes the alerts of this one, and takes theirs.
func (n *Node) openExchange() {
	port := alertsync.NewStore(n.alerts, n.dispatch.Merge, n.cluster.Now)
	n.exchange = exchange.New(exchange.Options{
		Self:       string(n.cluster.ID()),
		Store:      port,
		Peers:      n.exchangePeers,
		Expected:   len(n.opts.Settings.Cluster.Peers) > 0 || n.joinState.IsPending(),
		Before:     n.swapOverlays,
		Dial:       n.joinState.GateDial(n.cluster.DialExchange),
		Listener:   n.joinState.GateListener(n.cluster.ExchangeListener()),
		Now:        n.cluster.Now,
		Logger:     n.cluster.WithNodeNames(n.opts.Logger),
		Registerer: n.opts.Registerer,
	})
	cancel := port.Subscribe(n.exchange)
	n.background("alert exchange", stopExchange, n.exchange.Run)
	n.closers.push("alert exchange's ear", closeFile, func(context.Context) error {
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

// swapOverlays is what comes before the alerts where a cut is over: an alert
// that a node notified without a quorum must not get to nodes that do not know that it did, or
// they notify it again before its overlay is in the ledger. A node that is too old
// for it says so, and is not waited for.
func (n *Node) swapOverlays(ctx context.Context, p exchange.Peer) error {
	err := n.cluster.SwapOverlays(ctx, p.Address)
	if refusal := (*transport.RemoteError)(nil); errors.As(err, &refusal) {
		return nil
	}
	return err
}

// inStep waits until this node has the others' alerts, as far as possible, and then enables
// sending. It is false if ctx ended before.
func (n *Node) inStep(ctx context.Context) bool {
	select {
	case <-n.exchange.Synced():
		n.cluster.Peers.EnableSending()
		return true
	case <-ctx.Done():
		return false
	}
}

// openEvents is ready to write events down, if the feature is asked for, once a
// configuration says where to.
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
	n.load.Events = n.events
	n.closers.push("events", closeFile, func(context.Context) error {
		n.events.Stopped()
		return n.events.Close()
	})
	return nil
}

// recordAlerts writes down which alerts are new to this node.
func (n *Node) recordAlerts() {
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
	n.closers.push("events of alerts", closeFile, func(context.Context) error { cancel(); return nil })
}

// recordStart writes down that the node runs, when there is where to.
func (n *Node) recordStart() {
	n.started.Do(func() { n.events.Started(Version(), version.BuildContext()) })
}

// stopTracing bounds exporting the last spans.
const stopTracing = 6 * time.Second

// openTracing is ready to export spans, once a configuration says where to.
func (n *Node) openTracing() error {
	n.tracing = tracing.NewExporter(n.opts.Logger, filepath.Dir(n.opts.Settings.ConfigFile))
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.tracing.Run()
	}()
	n.closers.push("tracing", stopTracing, func(context.Context) error {
		n.tracing.Stop()
		<-done
		return nil
	})
	return nil
}

// applyConfig has the dispatcher run a configuration. That spans cannot be
// exported is no reason not to page.
func (n *Node) applyConfig(c *config.Config) error {
	n.partner.Use(partnerOf(c)) // first, because groups ask it
	n.load.Metrics.Prepare(slices.Collect(maps.Values(c.Receivers)))
	if err := n.dispatch.Apply(c, n.load.Metrics); err != nil {
		return err
	}
	if err := n.tracing.Apply(c.Upstream.TracingConfig); err != nil {
		n.opts.Logger.Error("spans are not exported as the configuration asks", "err", err)
	}
	if n.events == nil && event.CountOutputs(c.Upstream.EventRecorder) > 0 {
		n.opts.Logger.Warn("event_recorder in the configuration has no effect without --enable-feature=event-recorder")
	}
	n.events.Apply(c.Upstream.EventRecorder)
	n.recordStart()
	return nil
}
