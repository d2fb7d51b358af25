package enroll

import (
	"time"

	"tocsin/fsm/model"
)

// New nodes that can read none of their secret files have nothing to prove, and nothing to give away.
// They bootstrap like nodes without secrets, because each would otherwise notify on its own. A member of
// any other cluster cannot tell what the other members can read, so it keeps demanding a proof.

// latePeerTTL is how long after such a bootstrap a listed node that has missed it needs no proof either.
const latePeerTTL = time.Hour

// joinAttempt is a bootstrap in which this process has taken part.
type joinAttempt struct {
	cluster model.ClusterID
	at      time.Time
}

func (m *Manager) recordAttempt(cluster model.ClusterID) {
	m.lastAttempt.Store(&joinAttempt{cluster: cluster, at: time.Now()})
}

// secrets returns the result of Options.Secrets, with Needed cleared where the rule above applies.
func (m *Manager) secrets() (Secrets, bool) {
	s, known := m.opts.Secrets()
	cluster, last := m.opts.Machine.View().Cluster(), m.lastAttempt.Load()
	isNew := cluster == "" || last != nil && last.cluster == cluster && time.Since(last.at) < latePeerTTL
	if s.NeverRead && isNew {
		s.Needed = false
	}
	return s, known
}
