package app

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/loop"
)

// Alerts that have exhausted a node's memory would do so again after each restart, because they come
// back from its file and from its peers. A node that keeps dying soon after it has loaded a large file
// therefore starts without it, as Alertmanager would. That is an exception to I11.

const (
	// largeAlertsBytes is the size above which the saved alerts may be what killed a process.
	largeAlertsBytes = 2 << 20
	// survivalTimeout is how long a process must run to show that the saved alerts don't kill it. By default, it covers
	// their timeout and the flush after it.
	survivalTimeout = 15 * time.Minute
	// maxDeaths is how many processes in a row must die within that time. One death may be a power failure.
	maxDeaths = 2
	// deathsFile has a byte for each of those processes, and one for the running process until it has survived.
	deathsFile = datadir.AlertsFile + ".trial"
)

// breakCrashLoop deletes the saved alerts at path if the previous processes have not survived them. It then counts this
// process as a death, until survivalTimeout has passed, or the node stops cleanly or fails to start.
func (n *Node) breakCrashLoop(path string) {
	counter := filepath.Join(n.opts.storagePath(), deathsFile) // a change to a temporary copy would be lost
	info, err := os.Stat(path)
	if err != nil || info.Size() <= largeAlertsBytes {
		_ = os.Remove(counter) // if it exists
		return
	}
	deaths, _ := os.ReadFile(counter) // usually missing
	if os.WriteFile(counter, append(deaths, '.'), 0o600) != nil {
		return // a count that cannot be reset would discard the alerts at every start
	}
	if len(deaths) >= maxDeaths && os.Remove(path) == nil {
		n.opts.Logger.Error("Discarded saved alerts after repeated crashes; waiting for sources and peers to repost them",
			"bytes", info.Size(), "hint", "check whether the node ran out of memory; see `tocsin help failures`")
		n.alertsDiscardedAt.Store(n.cluster.Now().UnixNano())
	}
	n.startTask("crash loop detection", closeTimeout, func(ctx context.Context) error {
		loop.Sleep(ctx, survivalTimeout)
		n.alertsDiscardedAt.Store(0)
		_ = os.Remove(counter) // at worst, this process counts as a death
		return nil
	})
}

// mergeFromPeer stores a peer's alerts, except for resolved ones that breakCrashLoop has discarded. It
// accepts all firing alerts, or this node might report their groups as resolved (I17).
func (n *Node) mergeFromPeer(alerts []alert.Alert) alert.PutResult {
	cutoff, now := n.alertsDiscardedAt.Load(), n.cluster.Now()
	return n.dispatcher.Merge(slices.DeleteFunc(alerts, func(a alert.Alert) bool { return a.UpdatedAt < cutoff && a.Resolved(now) }))
}
