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

// The node's ID is in node.json. The Raft log has it as well, beside the votes that the node
// gave, and so does its certificate. So a node.json that is missing, damaged or copied from
// another node is written again, and no node votes twice under one ID.

// identitySources has the places that name the node in its data folder. Empty fields name none.
type identitySources struct {
	file        Identity
	fileErr     error // of the file
	log         consensus.Contents
	certificate pki.Name
}

// readIdentitySources reads them. It returns errors of the disk and of permissions; a damaged
// file is no error.
func readIdentitySources(dir string, log consensus.Contents) (identitySources, error) {
	src := identitySources{log: log}
	src.file, src.fileErr = LoadIdentity(dir)
	if src.fileErr != nil && !errors.Is(src.fileErr, ErrDamaged) && !errors.Is(src.fileErr, fs.ErrNotExist) {
		return src, src.fileErr
	}
	b, err := os.ReadFile(filepath.Join(dir, CredentialsFile))
	if err == nil {
		src.certificate, _ = pki.NameIn(b) // what is no certificate names nobody
	}
	return src, nil
}

// resolve decides which node it is. The ID is empty if the sources name none or contradict
// each other.
func (src identitySources) resolve(m *fsm.Machine) Identity {
	v := m.View()
	file, log, certified := src.file.ID, src.log.Node, src.certificate.Node
	switch {
	case file != "" && (log == file || log == ""):
		return src.file
	case log != "" && src.log.Last == 0 && src.log.Snapshot.Index == 0:
		// It may have promised to found a cluster with others, and not know it any more.
		return Identity{Cluster: v.Cluster()}
	case log != "" && (certified == log || certified == "" && file == ""):
		return Identity{
			ID: log, Cluster: v.Cluster(),
			Member:    slices.ContainsFunc(src.log.Servers, func(s consensus.Server) bool { return s.ID == log }),
			HasOthers: slices.ContainsFunc(src.log.Servers, func(s consensus.Server) bool { return s.ID != log }),
		}
	case file != "" && certified == file:
		return src.file // the raft folder was copied from another node
	}
	if _, known := v.Node(certified); log == "" && known {
		return Identity{ID: certified, Cluster: v.Cluster(), Member: true}
	}
	return Identity{Cluster: v.Cluster()}
}

// checkFile is why node.json cannot be used, nil if it can.
func (src identitySources) checkFile(id Identity) error {
	if src.fileErr == nil && src.file != id {
		return fmt.Errorf("%s names node %s, and the raft log node %s", IdentityFile, src.file.ID, src.log.Node)
	}
	return src.fileErr
}

// ErrNoNode means that a directory does not contain a node's data.
var ErrNoNode = errors.New("the directory contains no node data")

// ReadIdentity determines the identity of the stopped node in dir from the same sources as
// Start.Identify, but writes nothing. It returns ErrNoNode if they do not identify a node.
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
