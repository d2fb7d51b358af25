package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/uuid"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
	"tocsin/store/atomicfile"
)

// ContinueAlone never changes the old files. It builds new files in aloneScratchDir, and commits
// itself by renaming that directory to aloneCommittedDir. FinishContinueAlone then swaps the files,
// and renames the directory once more, because it now holds the old files.
const (
	aloneScratchDir   = ".alone.tmp"
	aloneCommittedDir = ".alone"
	// newFilesDir is the subdirectory of both that holds the new files.
	newFilesDir = "new"
	// aloneBackupPrefix begins the final name of the directory.
	aloneBackupPrefix = "before-alone-"
)

// AloneResult describes the cluster that ContinueAlone has prepared.
type AloneResult struct {
	// Previous is the cluster that the node leaves, and Cluster is the new one.
	Previous, Cluster model.ClusterID
	// LeftBehind lists the other members of the previous cluster, for display.
	LeftBehind string
}

// ContinueAlone prepares to make the node the only member of a new cluster that has the node's
// state. Unlike MakeOnlyVoter it changes the cluster ID, so the other members are not affected if
// they are still running. The caller must then call FinishContinueAlone.
//
// It returns the zero AloneResult, and does nothing, if the node has no cluster or is the only
// voter. After an error the node is either unchanged, or FinishContinueAlone completes the change.
func (d DataDir) ContinueAlone() (AloneResult, error) {
	result, err := d.continueAlone()
	if err != nil {
		return AloneResult{}, fmt.Errorf("begin a new cluster in %s: %w", d.Path, err)
	}
	return result, nil
}

func (d DataDir) continueAlone() (result AloneResult, err error) {
	// A node repairs a damaged identity, and the files of a single-node cluster, when it starts.
	id, err := datadir.LoadIdentity(d.Path)
	if err != nil {
		return result, nil
	}
	old, s, raft, err := d.openAndInspect()
	if err != nil && !id.HasOthers {
		return result, nil
	}
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, old.close()) }()
	// The identity knows of the other members if the log is lost, but lags behind a bootstrap.
	hasOthers := id.HasOthers || len(s.Members) > 1
	if !hasOthers || s.Alone || old.machine.View().Cluster() == "" {
		return result, nil
	}
	result = AloneResult{
		Previous: old.machine.View().Cluster(), Cluster: model.ClusterID(uuid.NewString()), LeftBehind: formatMembers(s.Members, s.Node),
	}
	scratchDir := filepath.Join(d.Path, aloneScratchDir)
	dir := filepath.Join(scratchDir, newFilesDir)
	if err := errors.Join(os.RemoveAll(scratchDir), d.pruneBackups(aloneBackupPrefix)); err != nil {
		return result, err
	}
	defer os.RemoveAll(scratchDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return result, err
	}
	origin, err := d.copyState(dir, old.raft, raft)
	if err != nil {
		return result, err
	}
	if err := setCluster(filepath.Join(dir, datadir.StateFile), result.Cluster); err != nil {
		return result, err
	}
	if err := d.beginAlone(dir, origin, raft.Term, result.LeftBehind); err != nil {
		return result, err
	}
	if err := errors.Join(atomicfile.SyncDir(filepath.Join(dir, datadir.RaftDir)), atomicfile.SyncDir(dir), atomicfile.SyncDir(scratchDir)); err != nil {
		return result, err
	}
	if err := os.Rename(scratchDir, filepath.Join(d.Path, aloneCommittedDir)); err != nil {
		return result, err
	}
	return result, atomicfile.SyncDir(d.Path)
}

// AbandonJoin returns a node with the pending join j to its previous cluster, and reports whether it
// did. It does nothing if the node has received the other cluster's state, because ContinueAlone can
// then begin from that state, or if the previous files are gone.
func (d DataDir) AbandonJoin(j datadir.Join) (bool, error) {
	s, err := d.Inspect()
	hasNoState := errors.Is(err, datadir.ErrNoNode) || err == nil && s.ConfigRev == 0
	if !hasNoState || !d.exists(filepath.Join(j.KeptIn, datadir.StateFile)) {
		return false, nil
	}
	j.Phase = datadir.JoinAbandoned
	if err = j.Save(d.Path); err == nil {
		_, err = datadir.ResumeJoin(d.Path)
	}
	if err != nil {
		return false, fmt.Errorf("abandon the join in %s: %w", d.Path, err)
	}
	return true, nil
}

// copyState copies the state file into dir, and applies the whole log to the copy.
func (d DataDir) copyState(dir string, log consensus.Files, raft consensus.Contents) (origin backup.Fork, err error) {
	if err := datadir.CopyTree(filepath.Join(dir, datadir.StateFile), filepath.Join(d.Path, datadir.StateFile)); err != nil {
		return origin, err
	}
	n, err := d.open(dir)
	if err != nil {
		return origin, err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	if _, err := log.Replay(n.machine, raft, raft.Committed); err != nil {
		return origin, err
	}
	origin = backup.NewFork(n.machine.View(), model.MillisOf(d.now()))
	_, err = log.Replay(n.machine, raft, raft.Last)
	return origin, err
}

// setCluster changes the cluster ID in a state file. No command can do that.
func setCluster(path string, id model.ClusterID) error {
	state, err := store.OpenState(path, store.Options{})
	if err != nil {
		return err
	}
	err = state.Update(func(tx *store.Tx) error {
		meta, err := tx.Meta()
		if err != nil {
			return err
		}
		meta.Cluster = id
		return tx.PutMeta(meta)
	})
	return errors.Join(err, state.Sync(), state.Close())
}

// beginAlone turns the state file in dir into the files of a single-node cluster.
func (d DataDir) beginAlone(dir string, origin backup.Fork, term uint64, leftBehind string) (err error) {
	n, err := d.open(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	v := n.machine.View()
	id := datadir.Identity{ID: datadir.NewNodeID(), Cluster: v.Cluster(), Member: true}
	putOrigin, err := origin.Command()
	if err != nil {
		return err
	}
	cmds, _ := backup.ForNewCluster(v)
	cmds = append(append(cmds, dropKeys(v)...), d.withAudit(auditedCommand{
		command: putOrigin, action: "cluster.continue_alone", node: id.ID,
		detail: fmt.Sprintf("left cluster %s at index %d, and later writes may be lost; left behind: %s", origin.Cluster, origin.Index, leftBehind),
	}))
	if err := d.apply(n.machine, cmds); err != nil {
		return err
	}
	if err := n.raft.CreateDir(); err != nil {
		return err
	}
	if err := n.raft.Rebuild(n.machine, id.ID, max(v.Term(), term)+1); err != nil {
		return err
	}
	return id.Save(dir)
}

// dropKeys returns the commands that delete the old cluster's CA and gossip keys. The first leader
// creates new ones.
func dropKeys(v *fsm.View) (cmds []command.Command) {
	for r := range v.Records(model.RecordPKI) {
		cmds = append(cmds, command.DropRecord{Record: r.Kind, Name: r.Name, BaseRev: model.AnyRev})
	}
	return cmds
}

// FinishContinueAlone moves the files that ContinueAlone has prepared into place, and returns the
// directory that holds the old files. It returns "" if nothing is prepared. A node must call it at
// every start before it opens its files, because it may have crashed in the middle of the swap.
func (d DataDir) FinishContinueAlone() (backupDir string, err error) {
	if !d.exists(aloneCommittedDir) {
		return "", nil
	}
	if backupDir, err = d.swapFiles(); err != nil {
		return "", fmt.Errorf("replace the files in %s with those of the new cluster: %w", d.Path, err)
	}
	return backupDir, nil
}

// swapFiles implements FinishContinueAlone. Every step may be repeated.
func (d DataDir) swapFiles() (backupDir string, err error) {
	oldDir := filepath.Join(d.Path, aloneCommittedDir)
	newDir := filepath.Join(oldDir, newFilesDir)
	// The new cluster has no credentials yet. A node cannot create them before the swap is complete.
	if err := moveIfExists(datadir.CredentialsFile, d.Path, oldDir); err != nil {
		return "", err
	}
	for _, name := range []string{datadir.IdentityFile, datadir.StateFile, datadir.RaftDir} {
		if _, err := os.Lstat(filepath.Join(newDir, name)); errors.Is(err, fs.ErrNotExist) {
			continue // already swapped
		}
		if err := moveIfExists(name, d.Path, oldDir); err != nil {
			return "", err
		}
		if err := moveIfExists(name, newDir, d.Path); err != nil {
			return "", err
		}
	}
	if err := os.RemoveAll(newDir); err != nil {
		return "", err
	}
	backupDir = filepath.Join(d.Path, aloneBackupPrefix+d.now().UTC().Format("20060102T150405.000Z"))
	if err := os.Rename(oldDir, backupDir); err != nil {
		return "", err
	}
	return backupDir, atomicfile.SyncDir(d.Path)
}

// moveIfExists durably moves the named file from one directory to another.
func moveIfExists(name, fromDir, toDir string) error {
	err := os.Rename(filepath.Join(fromDir, name), filepath.Join(toDir, name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return errors.Join(atomicfile.SyncDir(toDir), atomicfile.SyncDir(fromDir))
}
