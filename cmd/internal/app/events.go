package app

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/prometheus/common/version"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/telemetry/event"
	"tocsin/fsm/model"
)

// openEvents creates the event recorder, if the feature is enabled. The recorder has no outputs
// until a configuration is applied.
func (n *Node) openEvents() error {
	if !n.opts.Features.EnableEventRecorder() {
		return nil
	}
	host, _ := os.Hostname() // events are useful without an instance too
	n.events = event.NewRecorder(event.RecorderOptions{
		Instance:   cmp.Or(nodeName(&n.opts.Settings.Cluster), host),
		Dir:        filepath.Dir(n.opts.Settings.ConfigFile),
		Silence:    func(id string) (*model.Silence, bool) { return n.machine.View().Silence(id) },
		Logger:     n.opts.Logger,
		Registerer: n.opts.Registerer,
	})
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

// recordStart records the start event on its first call. Call it after applying a configuration,
// because the recorder has no outputs before that.
func (n *Node) recordStart() {
	n.startEventOnce.Do(func() { n.events.Started(Version(), version.BuildContext()) })
}
