package model

import "slices"

// Senders returns the nodes whose names the history needs: the peers, followed by the former ones.
func (s *Status) Senders() []Peer { return append(slices.Clip(s.Peers), s.FormerPeers...) }
