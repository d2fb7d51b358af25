package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"tocsin/cluster/consensus"
	"tocsin/fsm"
)

// A node's ID is stored in node.json, and in the Raft log next to the node's votes. node.json can
// therefore be rebuilt if it is missing or damaged. This is safe, because the ID stays with the
// votes, so the node cannot vote twice under one ID.

// FindIdentity determines the identity of the node in dir, and writes nothing. The ID is empty if
// neither source has one, or if they contradict each other because one was copied from another node.
// problem is set if IdentityFile is missing or wrong; err is any other failure to read it.
func FindIdentity(dir string, log consensus.Contents, v *fsm.View) (id Identity, problem, err error) {
	file, problem := LoadIdentity(dir)
	switch {
	case problem != nil && !errors.Is(problem, errDamaged) && !errors.Is(problem, fs.ErrNotExist):
		return Identity{}, nil, problem
	case problem == nil && (log.Node == file.ID || log.Node == ""):
		return file, nil, nil
	case problem == nil:
		return Identity{Cluster: v.Cluster()}, fmt.Errorf("%s names node %s, but the Raft log names node %s",
			IdentityFile, file.ID, log.Node), nil
	case log.Last == 0 && log.Snapshot.Index == 0:
		// The node may have forgotten a promise to bootstrap a cluster, so it needs a new ID.
		return Identity{Cluster: v.Cluster()}, problem, nil
	}
	return Identity{
		ID: log.Node, Cluster: v.Cluster(),
		Member:    slices.ContainsFunc(log.Servers, func(s consensus.Server) bool { return s.ID == log.Node }),
		HasOthers: slices.ContainsFunc(log.Servers, func(s consensus.Server) bool { return s.ID != log.Node }),
	}, problem, nil
}
