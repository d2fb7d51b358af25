package health

import (
	"cmp"
	"fmt"
	"time"

	"tocsin/fsm/model"
)

// unprovenWarningTTL is how long to warn about a node that joined without proving that it belongs
// to the cluster.
const unprovenWarningTTL = 24 * time.Hour

// usesJoinPolicy reports whether the join policy decides who can join through this node. Without a
// cluster port, nobody can.
func (r *Reporter) usesJoinPolicy(s *model.Status) bool {
	return s.Cluster.Enabled && !r.opts.Admission.UsesExternalCertificates()
}

// joinWarnings returns one sentence for a weak join policy, and one for each member that recently
// joined without a proof.
func joinWarnings(p model.JoinPolicy, now time.Time) (all []string) {
	switch {
	case p.Require == model.RequireNothing:
		all = append(all, "anyone who reaches port 9094 can join the cluster and gets all secrets of the configuration; "+
			"to prevent that, run `tocsin raft token require configuration`")
	case !p.OpenUntil.IsZero():
		all = append(all, fmt.Sprintf("nodes that know the configuration's secrets, if it has any, may join from any address until %s, or until there are three members: "+
			"this cluster was bootstrapped by a node without --cluster.peer. To end it now: `tocsin raft token require on`", p.OpenUntil.UTC().Format("15:04 MST")))
	}
	for _, u := range p.Unproven {
		if now.Sub(u.At) < unprovenWarningTTL {
			all = append(all, fmt.Sprintf("node %s joined from %s without a proof. If it is yours: `tocsin raft admit %s`. If not: `tocsin raft remove-peer %s`, "+
				"and replace the secrets of the configuration", cmp.Or(u.Name, string(u.Node)), u.Address, u.Node, u.Node))
		}
	}
	return all
}
