package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/datadir"
)

// A node that cannot write its data directory at the start runs on a temporary copy. It then behaves
// like a node whose disk fails while it runs (I15): it stays out of Raft, notifies, and reports the
// error. When the directory can be written again, the node restarts on it.

const (
	// probeInterval is how often the data directory is tested.
	probeInterval = 10 * time.Second
	// probeBackoff delays the first test if a test passed but the restart on the directory failed
	// anyway. A node without a quorum holds back notifications for a while after each start, so
	// frequent restarts would keep it from ever sending.
	probeBackoff = 10 * time.Minute
)

// openOrCopy opens a node on its data directory, or on a temporary copy if the directory cannot be
// written. In that case, it first tests the directory again after the delay firstProbe.
func openOrCopy(ctx context.Context, o Options, firstProbe time.Duration) (*Node, error) {
	parents := []string{os.TempDir(), "/dev/shm"}
	n, cause := Open(ctx, o.withOwnRegistry())
	if cause == nil {
		datadir.RemoveTempCopies(o.Settings.DataDir, parents...)
	}
	if !errors.As(cause, new(unwritableError)) {
		return n, cause
	}
	temp, err := datadir.NewTempCopy(o.Settings.DataDir, cause, parents...)
	if err != nil {
		return nil, fmt.Errorf("%w\nthe node cannot run on a temporary copy of --storage.path either: %w", cause, err)
	}
	o.Logger.Error("Failed to write the data directory; notifying from a temporary copy, without Raft",
		"dir", temp.Original, "copy", temp.Dir, "err", cause)
	o.Settings.DataDir, o.temp = temp.Dir, temp
	if n, err = Open(ctx, o.withOwnRegistry()); err != nil {
		return nil, fmt.Errorf("%w\nthe node cannot run on a temporary copy of --storage.path either: %w", cause, err)
	}
	n.startTask("data directory probe", closeTimeout, func(ctx context.Context) error {
		for wait := firstProbe; clock.Sleep(ctx, wait); wait = probeInterval {
			if temp.Probe(stateFile, localFile, alertsFile) == nil {
				o.Logger.Info("Data directory is writable again; restarting on it", "dir", temp.Original)
				n.requestRestart()
				break
			}
		}
		return nil
	})
	return n, nil
}

// deferTempCopyClose registers a closer that copies data from the temporary copy back to the data
// directory, after the node has closed its files. That data consists of the alerts, and the
// notifications and silences that were recorded without a quorum.
func (n *Node) deferTempCopyClose() error {
	if temp := n.opts.temp; temp != nil {
		n.closers.push("temporary copy of the data directory", closeTimeout, func(context.Context) error {
			if err := temp.Close(localFile, alertsFile); err != nil {
				n.opts.Logger.Warn("Failed to save recent alerts and notifications; some may be sent again", "err", err)
			}
			return nil
		})
	}
	return nil
}

// storagePath returns --storage.path, even if the node runs on a temporary copy.
func (o *Options) storagePath() string {
	if o.temp != nil {
		return o.temp.Original
	}
	return o.Settings.DataDir
}

// unwritableError marks an error that means that the data directory cannot be written. The system
// error alone does not show that: binding a privileged port, for instance, also fails with EACCES.
type unwritableError struct{ error }

func (e unwritableError) Unwrap() error { return e.error }

// markUnwritable wraps err in an unwritableError if it means that a file cannot be written.
func markUnwritable(err error) error {
	if datadir.IsUnwritable(err) {
		return unwritableError{err}
	}
	return err
}
