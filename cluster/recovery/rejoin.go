package recovery

import (
	"errors"
	"os"
	"path/filepath"

	"tocsin/cluster/datadir"
	"tocsin/store/atomicfile"
)

// Rejoin resets the node, so that it joins the recovered cluster under a new ID. It backs up the
// old files. The node keeps its overlays, and merges them into the ledger after it has joined.
func (d DataDir) Rejoin() (Result, error) {
	return d.rewrite(d.rejoin)
}

func (d DataDir) rejoin() (result Result, err error) {
	if id, err := datadir.LoadIdentity(d.Path); err == nil && id.Replaces != "" && !d.exists(datadir.StateFile) && !d.exists(datadir.RaftDir) {
		result.NothingToDo, result.NewID = true, id.ID
		return result, nil
	}
	n, s, _, err := d.openAndInspect()
	if err != nil {
		return result, err
	}
	id := n.identity
	if err := n.close(); err != nil {
		return result, err
	}
	result.NodeState = s
	if result.Backup, err = d.backUp(); err != nil {
		return result, err
	}
	next := datadir.Identity{ID: datadir.NewNodeID(), Cluster: id.Cluster, Replaces: id.ID, HasOthers: true}
	result.NewID = next.ID
	if err := next.Save(d.Path); err != nil {
		return result, err
	}
	return result, errors.Join(os.RemoveAll(filepath.Join(d.Path, datadir.RaftDir)), os.Remove(filepath.Join(d.Path, datadir.StateFile)), atomicfile.SyncDir(d.Path))
}
