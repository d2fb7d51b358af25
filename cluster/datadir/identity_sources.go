package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"tocsin/cluster/consensus"
	"tocsin/cluster/pki"
	"tocsin/fsm"
)

// A node's ID is stored in three places: in node.json, in the Raft log next to the node's votes,
// and in its certificate. node.json can therefore be rebuilt from the other two if it is missing,
// damaged or copied from another node. This is safe, because the ID stays with the votes, so the
// node cannot vote twice under one ID.

// identitySources holds the node ID as found in each of these places. Any of them may be empty.
type identitySources struct {
	file        Identity
	fileErr     error // the error from reading the identity file
	log         consensus.Contents
	certificate pki.Name
}

// readIdentitySources reads the sources in dir. A missing or damaged identity file is not an error,
// but is recorded in fileErr.
func readIdentitySources(dir string, log consensus.Contents) (identitySources, error) {
	src := identitySources{log: log}
	src.file, src.fileErr = LoadIdentity(dir)
	if src.fileErr != nil && !errors.Is(src.fileErr, errDamaged) && !errors.Is(src.fileErr, fs.ErrNotExist) {
		return src, src.fileErr
	}
	b, err := os.ReadFile(filepath.Join(dir, CredentialsFile))
	if err == nil {
		src.certificate, _ = pki.SavedName(b) // an invalid certificate names no node
	}
	return src, nil
}

// resolve returns the node's identity. Its ID is empty if the sources name no node or contradict
// each other.
func (src identitySources) resolve(m *fsm.Machine) Identity {
	v := m.View()
	file, log, certificateID := src.file.ID, src.log.Node, src.certificate.Node
	switch {
	case file != "" && (log == file || log == ""):
		return src.file
	case log != "" && src.log.Last == 0 && src.log.Snapshot.Index == 0:
		// The log is empty, and the node may have forgotten a promise to bootstrap a cluster, so it
		// needs a new ID.
		return Identity{Cluster: v.Cluster()}
	case log != "" && (certificateID == log || certificateID == "" && file == ""):
		return Identity{
			ID: log, Cluster: v.Cluster(),
			Member:    slices.ContainsFunc(src.log.Servers, func(s consensus.Server) bool { return s.ID == log }),
			HasOthers: slices.ContainsFunc(src.log.Servers, func(s consensus.Server) bool { return s.ID != log }),
		}
	case file != "" && certificateID == file:
		return src.file // the Raft directory was copied from another node
	}
	if _, known := v.Node(certificateID); log == "" && known {
		return Identity{ID: certificateID, Cluster: v.Cluster(), Member: true}
	}
	return Identity{Cluster: v.Cluster()}
}

// checkFile returns an error if node.json is unusable or differs from id.
func (src identitySources) checkFile(id Identity) error {
	if src.fileErr == nil && src.file != id {
		return fmt.Errorf("%s names node %s, but the Raft log names node %s", IdentityFile, src.file.ID, src.log.Node)
	}
	return src.fileErr
}

// ErrNoNode means that a directory does not contain a node's data.
var ErrNoNode = errors.New("the directory contains no node data")

// ReadIdentity determines the identity of the stopped node in dir from the same sources as
// Startup.Identify, but writes nothing. It returns ErrNoNode if they do not identify a node.
func ReadIdentity(dir string, raft consensus.Contents, m *fsm.Machine) (Identity, error) {
	src, err := readIdentitySources(dir, raft)
	if err != nil {
		return Identity{}, err
	}
	id := src.resolve(m)
	if id.ID == "" {
		return id, errors.Join(fmt.Errorf("%w that can be identified", ErrNoNode), src.checkFile(id))
	}
	return id, nil
}
