package app

import (
	"context"
	"path/filepath"
	"time"

	"github.com/prometheus/common/version"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/event"
	"tocsin/fsm/model"
)

// openEvents is ready to write events down, if the feature is asked for, once a
// configuration says where to.
func (n *Node) openEvents() error {
	if !n.opts.Features.EnableEventRecorder() {
		return nil
	}
	n.events = event.New(event.Options{
		Instance:   n.cluster.Name(),
		Folder:     filepath.Dir(n.opts.Settings.ConfigFile),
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
	n.tracing = event.NewExporter(n.opts.Logger, filepath.Dir(n.opts.Settings.ConfigFile))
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
	if err := n.dispatch.Apply(c, n.load.Metrics); err != nil {
		return err
	}
	if err := n.tracing.Apply(c.Upstream.TracingConfig); err != nil {
		n.opts.Logger.Error("spans are not exported as the configuration asks", "err", err)
	}
	if n.events == nil && event.Outputs(c.Upstream.EventRecorder) > 0 {
		n.opts.Logger.Warn("event_recorder in the configuration has no effect without --enable-feature=event-recorder")
	}
	n.events.Apply(c.Upstream.EventRecorder)
	n.recordStart()
	return nil
}
