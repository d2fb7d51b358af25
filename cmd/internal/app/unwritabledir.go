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
	// probeBackoff delays the first test after a restart that has failed although the test had passed.
	// Notifications without a quorum wait after each start, so quick restarts would prevent them.
	probeBackoff = 10 * time.Minute
)

// openOrCopy opens a node on its data directory, or on a temporary copy if the directory cannot be
// written. It waits for firstProbe before it tests the directory again.
func openOrCopy(ctx context.Context, o Options, firstProbe time.Duration) (*Node, error) {
	parents := []string{os.TempDir(), "/dev/shm"}
	n, cause := Open(ctx, o.withOwnRegistry())
	if cause == nil {
		datadir.RemoveTempCopies(o.Settings.DataDir, parents...)
	}
	if !errors.As(cause, new(dataError)) {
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

// deferTempCopyClose arranges for the alerts, and for the notifications and silences that were recorded
// without a quorum, to be copied back when the node has closed its files.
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

// dataError marks an error of a step of Open that writes to the data directory. Other steps fail with
// the same system errors, for instance on a privileged port.
type dataError struct{ error }

func (e dataError) Unwrap() error { return e.error }

// asDataError wraps err in a dataError if it means that a file cannot be written.
func asDataError(err error) error {
	if datadir.IsUnwritable(err) {
		return dataError{err}
	}
	return err
}
