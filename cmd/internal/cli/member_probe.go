package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"tocsin/cluster/recovery"
	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

// Timeouts for probing a member. Each probe has its own timeout, so that a hanging API still leaves
// time to try the cluster port.
const (
	probeStatusTimeout = 3 * time.Second
	probeDialTimeout   = time.Second
)

// checkMembersStopped probes the other members listed in s and returns the names of those that do
// not respond.
//
// It returns an error if any of them is running, because that member's changes could be lost. If
// force is set, a running member only causes a warning. A member that reports a quorum is always an
// error, and the given hint is appended to that error.
func (r *remote) checkMembersStopped(
	ctx context.Context, s *recovery.NodeState, force bool, hint string,
) (unreachable []string, err error) {
	for i := range s.Members {
		m := &s.Members[i]
		if m.ID == s.Node {
			continue
		}
		probe, running := probeMember(ctx, s.Cluster, m)
		if err := ctx.Err(); err != nil { // an interrupted probe does not show that the member is down
			return nil, fmt.Errorf("nothing was changed: %w", err)
		}
		switch {
		case running && probe.quorum != nil:
			q := probe.quorum
			if s.Node != "" && !probe.members[s.Node] {
				hint = "this node is no longer a member; start it, and run `tocsin raft join ADDRESS`"
			}
			return nil, fmt.Errorf("the cluster has a quorum: node %s at %s is one of %d reachable voters of %d\nHint: %s",
				probe.name, m.API, q.Reachable, q.Voters, hint)
		case running && !force:
			return nil, fmt.Errorf("node %s %s\nHint: stop it first, and recover it instead if its log is newer (`tocsin help recover`); "+
				"or pass --force", probe.name, probe.detail)
		case running:
			fmt.Fprintf(r.con.stderr, "node %s %s; stop it before this node is started\n", probe.name, probe.detail)
		default:
			unreachable = append(unreachable, probe.name)
		}
	}
	return unreachable, nil
}

// memberProbe is the result of probing a member.
type memberProbe struct {
	name string
	// detail describes a running member that does not report a quorum.
	detail  string
	quorum  *model.Quorum // nil unless the member reports a quorum
	members map[model.NodeID]bool
}

// probeMember reports whether m is running. It tries the member's API, then its cluster port.
func probeMember(ctx context.Context, id model.ClusterID, m *recovery.Member) (probe memberProbe, running bool) {
	probe.name = cmp.Or(m.Name, string(m.ID))
	if c, err := client.New(m.API, client.Options{}); m.API != "" && err == nil {
		statusCtx, cancel := context.WithTimeout(ctx, probeStatusTimeout)
		st, err := c.Status(statusCtx)
		cancel()
		var apiErr *client.Error
		switch {
		case err == nil && st.Cluster.ID == id && st.Cluster.Quorum.Held:
			probe.quorum, probe.members = &st.Cluster.Quorum, make(map[model.NodeID]bool)
			for i := range st.Peers {
				probe.members[st.Peers[i].ID] = st.Peers[i].IsMember()
			}
			return probe, true
		case err == nil && st.Cluster.Origin != nil && st.Cluster.Origin.Cluster == id:
			probe.detail = fmt.Sprintf("at %s has already continued as cluster %s; start this node instead, so that it moves there",
				m.API, st.Cluster.ID)
			return probe, true
		case err == nil && st.Cluster.ID == id:
			probe.detail = fmt.Sprintf("at %s is running without a quorum", m.API)
			return probe, true
		case errors.As(err, &apiErr):
			probe.detail = fmt.Sprintf("at %s is running but did not report whether it has a quorum (%s)", m.API, withoutHint(err))
			return probe, true
		}
	}
	conn, err := (&net.Dialer{Timeout: probeDialTimeout}).DialContext(ctx, "tcp", m.Raft)
	if err != nil {
		return probe, false
	}
	_ = conn.Close()
	probe.detail = fmt.Sprintf("does not respond on its API, but its cluster port %s is open", m.Raft)
	return probe, true
}
