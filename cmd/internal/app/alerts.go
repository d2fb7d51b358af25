package app

import (
	"context"
	"path/filepath"

	"tocsin/dispatcher/alertlog"
	"tocsin/store"
)

// keepAlerts takes in the alerts that an earlier process has saved, and has
// those of this one saved from now on. It comes before anything is heard from
// peers or sources, and before the first group is formed, so that inhibition
// holds from the first flush.
//
// Groups and their timers are not saved: a restart needs nothing of them that is
// not known otherwise. What was told, and when, is in the ledger, which lets
// nobody tell a group again before its group interval is over, whatever the
// nodes' timers say. A group with an alert that is older than the group wait is
// looked at at once, as in Alertmanager: what it has to tell that was not told,
// such as an end that came meanwhile, is told then, or when the ledger allows.
// From then on it is looked at every group interval. So a new alert of an old
// group is told no earlier than the ledger allows, and when it does at the
// latest.
func (n *Node) keepAlerts() (*alertlog.Saver, error) {
	path := filepath.Join(n.opts.Settings.DataDir, alertsFile)
	file, err := recovered(n, path, func() (*store.AlertLog, error) { return store.OpenAlertLog(path, store.Options{}) })
	if err != nil {
		return nil, asDataError(err)
	}
	s := alertlog.NewSaver(file, n.alerts, n.cluster.Now, n.opts.Logger, n.opts.Registerer)
	s.Load(n.dispatch.Merge)
	cancel := n.alerts.Subscribe(s.Changed)
	n.background("saving of alerts", closeFile, func(ctx context.Context) error {
		defer cancel()
		s.Run(ctx)
		return nil
	})
	return s, nil
}
