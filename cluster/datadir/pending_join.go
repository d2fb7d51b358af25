package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"tocsin/fsm/model"
	"tocsin/store"
	"tocsin/store/atomicfile"
)

// JoinFile records that a node has moved to another cluster, and whether it has imported its data there.
const JoinFile = "join.json"

// Join is the content of JoinFile.
type Join struct {
	// Address is the address of the member that admitted the node.
	Address string `json:"address"`
	// Members holds the addresses of the cluster's members at that time.
	Members []string `json:"gossip,omitempty"`
	// KeptIn names the subdirectory that holds the old files. It is a complete data directory.
	KeptIn string `json:"kept_in"`
	// ImportToken is model.JoinRequest.ImportToken. It is secret, and is cleared after the import.
	ImportToken string `json:"import_token,omitempty"`
	// Automatic is set if no operator asked for the move.
	Automatic bool `json:"automatic,omitempty"`
	// Import is set once the cluster has the node's data.
	Import *model.JoinImport `json:"import,omitempty"`
}

// IsPending reports whether the node has moved, and has yet to import its data.
func (j Join) IsPending() bool { return j.KeptIn != "" && j.Import == nil }

// LoadJoin reads JoinFile in dir. It returns the zero Join if there is none, and store.ErrDamaged
// if the file is malformed.
func LoadJoin(dir string) (Join, error) {
	path := filepath.Join(dir, JoinFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Join{}, nil
	}
	if err != nil {
		return Join{}, err
	}
	var j Join
	if json.Unmarshal(b, &j) != nil || !filepath.IsLocal(j.KeptIn) {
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

// Move commits the node in dir to joining another cluster with the given identity and credentials;
// see Replace. It fills in j.KeptIn.
func Move(dir string, now time.Time, j Join, id Identity, credentials []byte) error {
	earlier, err := LoadJoin(dir)
	if err != nil {
		return err
	}
	prefix := "before-join-"
	if earlier.IsPending() {
		prefix = "unfinished-join-"
	}
	return Replace(dir, prefix, now, func(newDir, keptIn string) error {
		j.KeptIn = keptIn
		if earlier.IsPending() {
			j.KeptIn = earlier.KeptIn // the node's data is still there, and LocalFile holds the rest
		} else if err := createLocalFile(newDir); err != nil {
			return err
		}
		return errors.Join(j.Save(newDir), id.Save(newDir), atomicfile.Write(filepath.Join(newDir, CredentialsFile), credentials))
	})
}

// createLocalFile creates an empty LocalFile, so that the old one moves aside with its state.
func createLocalFile(dir string) error {
	local, err := store.OpenLocal(filepath.Join(dir, LocalFile), store.Options{})
	if err != nil {
		return err
	}
	return local.Close()
}
