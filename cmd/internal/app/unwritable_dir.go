package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/dispatcher/loop"
)

// If the data directory is unwritable at startup, the node runs on a temporary copy of it. It then
// behaves like a node whose disk has failed at run time (I15): it stays out of Raft, notifies, and
// reports the error. When the directory becomes writable, the node restarts and uses it again.
// The copy may hold the only record of a silence, so the node leaves it only once that is saved.

const (
	// probeInterval is how often the node probes whether the data directory is writable again.
	probeInterval = 10 * time.Second
	// probeBackoff is the delay before the next probe when a probe succeeded, but the restarted
	// node still could not write the directory. It prevents a restart loop. A node without a quorum
	// holds back notifications for a while after each start, so in such a loop it would never send.
	probeBackoff = 10 * time.Minute
)

// openOrCopy opens a node on its data directory, or on a temporary copy if the directory is
// unwritable. previous is the copy on which the node ran before a restart, or nil.
func openOrCopy(ctx context.Context, o Options, previous *datadir.TempCopy) (*Node, error) {
	firstProbe := probeInterval
	if previous != nil {
		firstProbe = probeBackoff
		if err := previous.Save(); err != nil {
			o.Logger.Error("Failed to save silences and notifications to the data directory; staying on the temporary copy",
				"dir", previous.Original, "copy", previous.Dir, "retry_in", probeBackoff, "err", err)
			return openOnCopy(ctx, o, previous, firstProbe)
		}
		o.closeSavedCopy(previous)
	}
	parents := slices.DeleteFunc([]string{"/dev/shm", "/tmp"}, func(dir string) bool { return dir == os.TempDir() })
	parents = slices.Insert(parents, 0, os.TempDir())
	n, cause := Open(ctx, o.withOwnRegistry())
	if cause == nil {
		datadir.RemoveTempCopies(o.Settings.DataDir, parents...)
	}
	if !errors.As(cause, new(unwritableError)) {
		return n, cause
	}
	temp, err := datadir.NewTempCopy(o.Settings.DataDir, cause, parents...)
	if err == nil {
		o.Logger.Error("Failed to write the data directory; notifying from a temporary copy, without Raft",
			"dir", temp.Original, "copy", temp.Dir, "err", cause)
		n, err = openOnCopy(ctx, o, temp, firstProbe)
	}
	if err != nil {
		return nil, fmt.Errorf("%w\nthe node cannot run on a temporary copy of --storage.path either: %w", cause, err)
	}
	return n, nil
}

// openOnCopy opens a node on a temporary copy. The node keeps probing the data directory; firstProbe
// is the delay before the first attempt.
func openOnCopy(ctx context.Context, o Options, temp *datadir.TempCopy, firstProbe time.Duration) (*Node, error) {
	o.Settings.DataDir, o.temp = temp.Dir, temp
	n, err := Open(ctx, o.withOwnRegistry())
	if err != nil {
		return nil, err
	}
	n.startTask("data directory probe", closeTimeout, func(ctx context.Context) error {
		for wait := firstProbe; loop.Sleep(ctx, wait); {
			switch err := temp.Probe(datadir.StateFile, datadir.LocalFile, datadir.AlertsFile); {
			case err == nil:
				o.Logger.Info("Data directory is writable again; restarting on it", "dir", temp.Original)
				n.requestRestart()
				return nil
			case errors.Is(err, datadir.ErrChanged):
				o.Logger.Error("Another process has used the data directory; export this node's silences, and then restart it", "dir", temp.Original)
				wait = probeBackoff
			default:
				wait = probeInterval
			}
		}
		return nil
	})
	return n, nil
}

// deferTempCopyClose registers a closer that saves what it can of the temporary copy, after the node
// has closed its files permanently. A restart leaves that to openOrCopy, which can fall back to the copy.
func (n *Node) deferTempCopyClose() error {
	if temp := n.opts.temp; temp != nil {
		n.closers.push("temporary copy of the data directory", closeTimeout, func(context.Context) error {
			if n.willReopen {
				return nil
			}
			if err := temp.Save(); err != nil {
				n.opts.Logger.Warn("Failed to save the temporary copy; "+
					"silences that only this node had are lost, and notifications may be sent again", "err", err)
				return temp.Close()
			}
			n.opts.closeSavedCopy(temp)
			return nil
		})
	}
	return nil
}

// closeSavedCopy copies the alerts back, and removes the copy. It only logs a failure, because
// Prometheus sends the alerts again.
func (o *Options) closeSavedCopy(temp *datadir.TempCopy) {
	if err := temp.Close(datadir.AlertsFile); err != nil {
		o.Logger.Warn("Failed to save recent alerts to the data directory", "err", err)
	}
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
