package recovery

import (
	"errors"
	"fmt"
	"io"

	"tocsin/cluster/datadir"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
)

// Bootstrap initializes a directory from the state in a backup, as the only member of a new cluster.
// It first calls permit with the backup's state and members, and changes nothing if that returns an
// error. The data of a node that used the directory is set aside.
//
// It returns store.ErrLocked, backup.ErrShadow, an error of store.State.Restore or permit, or a disk error.
func (d DataDir) Bootstrap(state io.Reader, permit func(*fsm.View, []Member) error) (result Result, err error) {
	keptIn, err := datadir.StartOver(d.Path, d.now(), func(dir string) error {
		origin, err := d.restoreState(dir, state, permit)
		if err == nil {
			result, err = d.beginCluster(dir, origin, 0)
		}
		return err
	})
	if err != nil {
		return Result{}, fmt.Errorf("bootstrap a cluster in %s: %w", d.Path, err)
	}
	result.KeptIn = keptIn
	return result, nil
}

// restoreState writes the backup's state file to dir.
func (d DataDir) restoreState(dir string, state io.Reader, permit func(*fsm.View, []Member) error) (origin backup.Fork, err error) {
	n, err := d.open(dir)
	if err != nil {
		return origin, err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	if err := n.machine.Restore(state); err != nil {
		return origin, err
	}
	v := n.machine.View()
	if v.Cluster() == "" {
		return origin, errors.New("the backup was made before its node had a cluster")
	}
	if v.IsShadow() {
		return origin, backup.ErrShadow
	}
	origin = backup.NewFork(v, model.MillisOf(d.now()))
	origin.Reason = model.ForkBackup
	return origin, permit(v, membersInState(v))
}
