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

// ErrDirInUse means that a directory already belongs to a node.
var ErrDirInUse = errors.New("the directory already contains a node's data")

// Bootstrap initializes an empty directory from the state in a backup, as the only member of a new
// cluster. It first calls permit with the backup's state and members, and changes nothing if that
// returns an error.
//
// It returns ErrDirInUse, backup.ErrShadow, an error of store.State.Restore or permit, or a disk error.
func (d DataDir) Bootstrap(state io.Reader, permit func(*fsm.View, []Member) error) (result Result, err error) {
	if err = d.checkEmpty(); err == nil {
		err = datadir.Replace(d.Path, "before-restore-", d.now(), func(dir, _ string) error {
			origin, err := d.restoreState(dir, state, permit)
			if err == nil {
				result, err = d.beginCluster(dir, origin, 0)
			}
			return err
		})
	}
	if err == nil {
		_, err = datadir.FinishReplace(d.Path)
	}
	if err != nil {
		return Result{}, fmt.Errorf("bootstrap a cluster in %s: %w", d.Path, err)
	}
	return result, nil
}

func (d DataDir) checkEmpty() error {
	if _, err := datadir.FinishReplace(d.Path); err != nil {
		return err
	}
	for _, name := range []string{datadir.IdentityFile, datadir.StateFile, datadir.LocalFile, datadir.RaftDir} {
		if d.exists(name) {
			return fmt.Errorf("%w: %s exists", ErrDirInUse, name)
		}
	}
	return nil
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
