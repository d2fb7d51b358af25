package health

import (
	"fmt"

	"tocsin/fsm/model"
)

// usesJoinPolicy reports whether the join policy decides who can join through this node. Without a
// cluster port, nobody can.
func (r *Reporter) usesJoinPolicy(s *model.Status) bool {
	return s.Cluster.Enabled && !r.opts.Admission.UsesExternalCertificates()
}

// joinWarnings returns a sentence about the open period, while it lasts.
func joinWarnings(p model.JoinPolicy, times mentionedTimes) []string {
	if p.OpenUntil.IsZero() {
		return nil
	}
	return []string{fmt.Sprintf("nodes with the same configuration and secrets may join from any address until %s, "+
		"or until there are three members: "+
		"this cluster was bootstrapped by a node without --cluster.peer. To end it now: `tocsin raft token require on`",
		times.formatAs("15:04", p.OpenUntil))}
}
