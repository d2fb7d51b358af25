package alertsync

import "time"

// confirmationTimeout is how long after its start a node waits for a confirmation. By then, a source that
// reposts its alerts has done so, and the others have timed out: see alert.Restore.
const confirmationTimeout = 5 * time.Minute

// Witness is a peer that could confirm the alerts that this node has read from its disk.
type Witness struct {
	// IsInSync is set if this node has received the peer's alerts.
	IsInSync bool
	// IsConfirmed is set if the peer's own alerts are known to be confirmed.
	IsConfirmed bool
}

// IsConfirmed reports whether a node that started at the given time may present its alerts as current.
// Until then, it may have missed changes while it was down. Peers that were down too have missed
// them as well. isNew is set if the node has never run before. Only views depend on the result.
func (s *Store) IsConfirmed(started time.Time, isNew bool, peers []Witness) bool {
	now, hasAllPeers := s.now(), true
	for _, p := range peers {
		if p.IsInSync && p.IsConfirmed {
			return true
		}
		hasAllPeers = hasAllPeers && p.IsInSync
	}
	if now.Sub(started).Abs() >= confirmationTimeout {
		return true
	}
	hasPost := false
	for r := range s.alerts.All() {
		switch a := r.Load(); {
		case a.UpdatedAt >= started.UnixNano():
			hasPost = true
		case !a.Resolved(now):
			return false
		}
	}
	// Without a post, an alert may have begun to fire while the nodes were down.
	return hasPost || isNew && hasAllPeers
}
