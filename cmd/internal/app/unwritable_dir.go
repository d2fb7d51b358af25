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

// If the data directory is unwritable at startup, the node runs on a temporary copy of it. It then
// behaves like a node whose disk has failed at run time (I15): it stays out of Raft, notifies, and
// reports the error. When the directory becomes writable, the node restarts and uses it again.

const (
	// probeInterval is how often the node probes whether the data directory is writable again.
	probeInterval = 10 * time.Second
	// probeBackoff is the delay before the next probe when a probe succeeded, but the restarted
	// node still could not write the directory. It prevents a restart loop. A node without a quorum
	// holds back notifications for a while after each start, so in such a loop it would never send.
	probeBackoff = 10 * time.Minute
)

// openOrCopy opens a node on its data directory, or on a temporary copy if the directory is
// unwritable. A node on a copy keeps probing the directory; firstProbe is the delay before the
// first attempt.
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
			if temp.Probe(datadir.StateFile, datadir.LocalFile, alertsFile) == nil {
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
// directory, after the node has closed its files. It copies the alerts, and also any notifications
// and silences recorded without a quorum.
func (n *Node) deferTempCopyClose() error {
	if temp := n.opts.temp; temp != nil {
		n.closers.push("temporary copy of the data directory", closeTimeout, func(context.Context) error {
			if err := temp.Close(datadir.LocalFile, alertsFile); err != nil {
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

// unwritableError marks an error as caused by an unwritable data directory. The errno alone is
// ambiguous: binding a privileged port, for instance, also fails with EACCES.
type unwritableError struct{ error }

func (e unwritableError) Unwrap() error { return e.error }

// markUnwritable wraps err in an unwritableError if it means that a file cannot be written.
func markUnwritable(err error) error {
	if datadir.IsUnwritable(err) {
		return unwritableError{err}
	}
	return err
}
