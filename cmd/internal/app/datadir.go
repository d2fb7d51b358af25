package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/fsm"
	"tocsin/store"
)

// closeTimeout is the default time allowed for closing a file or stopping a task.
const closeTimeout = 5 * time.Second

// openData opens the files in the data directory, and the state machine.
func (n *Node) openData() error {
	dir := n.opts.Settings.DataDir
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create --storage.path: %w", err)
	}
	if err := store.CheckPageGuard(); err != nil {
		n.opts.Logger.Warn("Failed to check for cached pages; a hung volume can stop this node's notifications", "err", err)
	}
	if err := n.openState(filepath.Join(dir, datadir.StateFile)); err != nil {
		return err
	}
	return n.openLocal(filepath.Join(dir, datadir.LocalFile))
}

func (n *Node) openState(path string) error {
	state, err := openOrReplace(n, path, func() (*store.State, error) {
		state, err := store.OpenState(path, store.Options{Logger: n.opts.Logger})
		if err != nil {
			return nil, err
		}
		// A record that cannot be decoded counts as damage too.
		if n.machine, err = fsm.Open(fsm.Options{State: state, Logger: n.opts.Logger, Registerer: n.opts.Registerer}); err != nil {
			return nil, errors.Join(err, state.Close())
		}
		return state, nil
	})
	if err != nil {
		return err
	}
	n.closers.push(datadir.StateFile, closeTimeout, func(context.Context) error { return state.Close() })
	n.closers.push("state machine", closeTimeout, func(context.Context) error { return n.machine.Close() })
	return nil
}

func (n *Node) openLocal(path string) error {
	local, err := openOrReplace(n, path, func() (*store.Local, error) {
		return store.OpenLocal(path, store.Options{Now: n.opts.Now, Logger: n.opts.Logger, Registerer: n.opts.Registerer})
	})
	if err != nil {
		return err
	}
	n.local = local
	n.closers.push(datadir.LocalFile, closeTimeout, func(context.Context) error { return local.Close() })
	return nil
}

// openOrReplace opens the file at path. If the file is damaged, it is moved aside and replaced by
// an empty one, which the node then fills from its peers or its snapshots.
func openOrReplace[F any](n *Node, path string, open func() (F, error)) (F, error) {
	f, err := open()
	if !errors.Is(err, store.ErrDamaged) {
		return f, explainOpenError(path, err)
	}
	aside, aerr := store.SetAside(path, n.opts.Now())
	if aerr != nil {
		return f, fmt.Errorf("move the damaged file %s aside: %w", path, aerr)
	}
	n.opts.Logger.Error("File is damaged and was set aside; recovering from peers or snapshots",
		"file", path, "set_aside_as", aside, "err", err)
	f, err = open()
	return f, explainOpenError(path, err)
}

// explainOpenError adds the path and the most likely fix to err. It returns nil if err is nil.
func explainOpenError(path string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, store.ErrNewerSchema):
		return fmt.Errorf("open %s: %w: run that version, or use another --storage.path", path, err)
	case errors.Is(err, store.ErrLocked):
		return fmt.Errorf("open %s: %w: stop the other node, or use another --storage.path; "+
			"a Kubernetes Deployment needs `strategy: {type: Recreate}`", path, err)
	}
	return fmt.Errorf("open %s: %w", path, err)
}
