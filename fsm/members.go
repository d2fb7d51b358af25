package fsm

import (
	"fmt"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// bootstrapCluster sets the cluster ID, which can never change afterwards.
func (s *stage) bootstrapCluster(id model.ClusterID) command.Result {
	switch s.v.cluster {
	case id:
		return command.Result{Code: command.CodeOK}
	case "":
		s.v.cluster = id
		s.addToHash('c', []byte(id))
		return command.Result{Code: command.CodeOK}
	default:
		return command.Result{
			Code:   command.CodeConflict,
			Detail: fmt.Sprintf("the cluster is %q", s.v.cluster),
		}
	}
}

func (s *stage) setNode(n model.Node) command.Result {
	if old, ok := s.v.Node(n.ID); !ok || old != n {
		s.putNode(n)
	}
	return command.Result{Code: command.CodeOK}
}

// removeNode deletes a node's record, if it exists. The node's claims are left to expire.
func (s *stage) removeNode(id model.NodeID) command.Result {
	if n, ok := s.v.Node(id); ok {
		s.deleteNode(n)
	}
	return command.Result{Code: command.CodeOK}
}

// setMinVersion raises the minimum command version. The minimum is never lowered, because the log
// may already contain commands that need the current one.
func (s *stage) setMinVersion(v uint32) command.Result {
	if v < s.v.minVersion {
		return command.Result{
			Code: command.CodeConflict, Rev: uint64(s.v.minVersion),
			Detail: fmt.Sprintf("the minimum is %d already", s.v.minVersion),
		}
	}
	if v > s.v.minVersion {
		s.v.minVersion = v
		s.addValueToHash('v', &command.SetMinVersion{Version: v})
	}
	return command.Result{Code: command.CodeOK, Rev: uint64(v)}
}

func (s *stage) putNode(n model.Node) {
	s.addValueToHash('n', &n)
	s.recordErr(s.tx.PutNode(n))
	s.v.nodes.Set(n)
	s.change.Nodes = true
}

func (s *stage) deleteNode(n model.Node) {
	s.addToHash('N', []byte(n.ID))
	s.recordErr(s.tx.DeleteNode(n.ID))
	s.v.nodes.Delete(n)
	s.change.Nodes = true
}
