package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"tocsin/fsm/model"
	"tocsin/store"
	"tocsin/store/atomicfile"
)

// JoinFile records that a node is moving from its single-node cluster into another cluster. Writing
// the file commits the node to the move. The remaining steps are idempotent, so the node can resume
// them after a restart.
const JoinFile = "join.json"

// JoinPhase is the last completed step of a Join.
type JoinPhase string

// The phases, in order.
const (
	// JoinAdmitted means that the cluster has admitted the node, which still has its old files.
	JoinAdmitted JoinPhase = "admitted"
	// JoinMoved means that the old files are in Join.KeptIn.
	JoinMoved JoinPhase = "moved"
	// JoinImporting means that the node has its new identity, but has yet to become a member and
	// import its data.
	JoinImporting JoinPhase = "importing"
	// JoinDone means that the cluster has the node's data.
	JoinDone JoinPhase = "done"
	// JoinAbandoned may follow JoinImporting instead. It means that the old files must be moved back.
	JoinAbandoned JoinPhase = "abandoned"
)

// Join is the content of JoinFile.
type Join struct {
	Phase JoinPhase `json:"phase"`
	// Node is the node's ID in the new cluster.
	Node model.NodeID `json:"node"`
	// Address is the member's address as the operator gave it.
	Address string `json:"address"`
	// Gossip holds the gossip addresses of the members.
	Gossip []string `json:"gossip,omitempty"`
	// KeptIn names the subdirectory that receives the old files. That subdirectory is a complete
	// data directory.
	KeptIn string `json:"kept_in"`
	// Credentials is the new content of CredentialsFile, if there is one. It is secret, and is
	// cleared in phase JoinImporting.
	Credentials []byte `json:"credentials,omitempty"`
	// ImportToken is model.JoinRequest.ImportToken. It is secret, and is cleared in phase JoinDone.
	ImportToken string `json:"import_token,omitempty"`
	// Automatic is model.JoinRequest.Automatic.
	Automatic bool `json:"automatic,omitempty"`
	// Import is set in phase JoinDone.
	Import *model.JoinImport `json:"import,omitempty"`
}

// IsPending reports whether the join has begun and is not done.
func (j Join) IsPending() bool { return j.Phase != "" && j.Phase != JoinDone }

// loadJoin reads JoinFile in dir. It returns the zero Join if there is none, and store.ErrDamaged
// if the file is malformed.
func loadJoin(dir string) (Join, error) {
	path := filepath.Join(dir, JoinFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Join{}, nil
	}
	if err != nil {
		return Join{}, err
	}
	var j Join
	if json.Unmarshal(b, &j) != nil || j.Node == "" || !filepath.IsLocal(j.KeptIn) {
		return Join{}, fmt.Errorf("read %s: %w", path, store.ErrDamaged)
	}
	return j, nil
}

// Save writes JoinFile in dir atomically.
func (j Join) Save(dir string) error {
	b, err := json.Marshal(j)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, JoinFile), append(b, '\n'))
}

// ResumeJoin advances an admitted join to phase JoinImporting: it moves the files of the old
// cluster aside and gives the node its new identity. It returns the join, which is the zero Join if
// there never was one. It fails with store.ErrLocked if the node is running.
//
// If the join was abandoned, ResumeJoin restores the old files, and returns the zero Join.
func ResumeJoin(dir string) (Join, error) {
	j, err := loadJoin(dir)
	if err == nil && j.Phase == JoinAbandoned {
		return Join{}, moveBack(dir, j.KeptIn)
	}
	if err == nil && j.Phase == JoinAdmitted {
		if err = moveAside(dir, j.KeptIn); err == nil {
			j.Phase = JoinMoved
			err = j.Save(dir)
		}
	}
	if err == nil && j.Phase == JoinMoved {
		if err = installIdentity(dir, j); err == nil {
			j.Phase, j.Credentials = JoinImporting, nil
			err = j.Save(dir)
		}
	}
	return j, err
}

// clusterFiles lists the files that belong to a node's cluster. moveBack needs StateFile to be first.
var clusterFiles = []string{StateFile, LocalFile, RaftDir, CredentialsFile, IdentityFile}

// moveAside moves the files that belong to the old cluster into a subdirectory with the given name.
// The stored alerts stay in place.
func moveAside(dir, name string) error {
	path := filepath.Join(dir, StateFile)
	if _, err := os.Lstat(path); err == nil {
		// Opening the state fails if another process still runs the node.
		state, err := store.OpenState(path, store.Options{})
		if errors.Is(err, store.ErrLocked) {
			return err
		}
		if err == nil {
			if err := state.Close(); err != nil {
				return err
			}
		}
	}
	keptDir := filepath.Join(dir, name)
	if err := os.MkdirAll(keptDir, 0o700); err != nil {
		return err
	}
	return moveClusterFiles(dir, keptDir)
}

// moveBack undoes moveAside, and deletes JoinFile. It may be repeated after an interruption.
func moveBack(dir, name string) error {
	keptDir := filepath.Join(dir, name)
	if _, err := os.Lstat(filepath.Join(keptDir, StateFile)); err == nil { // no file has been moved back yet
		for _, file := range clusterFiles {
			if err := os.RemoveAll(filepath.Join(dir, file)); err != nil {
				return err
			}
		}
		if err := atomicfile.SyncDir(dir); err != nil {
			return err
		}
	}
	if err := moveClusterFiles(keptDir, dir); err != nil {
		return err
	}
	if err := errors.Join(os.Remove(filepath.Join(dir, JoinFile)), atomicfile.SyncDir(dir)); err != nil {
		return err
	}
	_ = os.Remove(keptDir) // a leftover directory does no harm
	return nil
}

func moveClusterFiles(fromDir, toDir string) error {
	for _, file := range clusterFiles {
		if err := os.Rename(filepath.Join(fromDir, file), filepath.Join(toDir, file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return errors.Join(atomicfile.SyncDir(toDir), atomicfile.SyncDir(fromDir))
}

func installIdentity(dir string, j Join) error {
	if j.Credentials != nil {
		if err := atomicfile.Write(filepath.Join(dir, CredentialsFile), j.Credentials); err != nil {
			return err
		}
	}
	return Identity{ID: j.Node, HasOthers: true}.Save(dir)
}
