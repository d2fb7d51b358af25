package app

import (
	"context"
	"path/filepath"

	"tocsin/dispatcher/alertlog"
	"tocsin/store"
)

// restoreAlerts loads the alerts that an earlier process saved, and starts saving changes. It runs
// before any alert arrives and before the first group is formed, so that inhibition applies from
// the first flush.
//
// Groups and their timers are not saved, because the ledger records what was sent and when, and
// rejects a notification before its group interval has passed. As in Alertmanager, a group with an
// alert that is older than group_wait is flushed immediately, and then at every group interval. A
// new alert in an existing group is therefore sent as soon as the ledger allows.
func (n *Node) restoreAlerts() (*alertlog.Saver, error) {
	path := filepath.Join(n.opts.Settings.DataDir, alertsFile)
	file, err := openOrReplace(n, path, func() (*store.AlertLog, error) { return store.OpenAlertLog(path, store.Options{}) })
	if err != nil {
		return nil, markUnwritable(err)
	}
	s := alertlog.NewSaver(file, n.alerts, n.cluster.Now, n.opts.Logger, n.opts.Registerer)
	s.Load(n.dispatcher.Merge)
	cancel := n.alerts.Subscribe(s.Changed)
	n.startTask("alert saver", closeTimeout, func(ctx context.Context) error {
		defer cancel()
		s.Run(ctx)
		return nil
	})
	return s, nil
}
