package health

import (
	"fmt"

	"tocsin/fsm/model"
)

// Summarize describes a node's status in one line, as shown by `systemctl status`.
func Summarize(s model.Status) string {
	q := s.Cluster.Quorum
	switch {
	case s.Node.Storage != "":
		return "notifying without the cluster: the disk failed: " + s.Node.Storage
	case s.Node.State == model.StateRemoved:
		return "removed from the cluster"
	case s.Node.Waiting != "":
		return "waiting for " + s.Node.Waiting
	case !s.Cluster.Enabled:
		return "serving as a single node"
	case !q.Held:
		return fmt.Sprintf("no quorum: %d of %d voters reachable", q.Reachable, q.Voters)
	}
	role := "serving"
	if s.Node.State == model.StateLeader {
		role = "leading"
	}
	return fmt.Sprintf("%s: %d of %d voters respond to the leader", role, q.Reachable, q.Voters)
}
