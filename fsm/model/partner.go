package model

import (
	"fmt"
	"strings"
)

const partnerPrefix = "partner/"

// PartnerOrigin returns the origin of the overlays that record what partner cluster c has sent.
func PartnerOrigin(c ClusterID) NodeID { return partnerPrefix + NodeID(c) }

// IsPartner reports whether id stands for a partner cluster rather than a node.
func (id NodeID) IsPartner() bool { return strings.HasPrefix(string(id), partnerPrefix) }

// PartnerStatus describes the partner cluster, as seen by one node.
type PartnerStatus struct {
	Name string `json:"name"`
	// LastContact is when the partner last responded, or zero if it has not since this node
	// started. Error is the reason why the last exchange failed.
	LastContact Time   `json:"heard,omitzero"`
	Error       string `json:"error,omitempty"`
	// Groups is the number of groups whose notifications the partner normally sends. TakenOver is
	// set if the partner has been unreachable for so long that this cluster now sends those
	// notifications without waiting for it.
	Groups    int  `json:"groups"`
	TakenOver bool `json:"taken_over"`
	// ClockAhead is the number of seconds by which the partner's clock is ahead, or 0 if the
	// difference is at most three seconds.
	ClockAhead float64 `json:"clock_ahead_seconds,omitempty"`
}

// String returns a one-line summary.
func (p *PartnerStatus) String() string {
	text := p.Name + " is connected"
	switch {
	case p.LastContact.IsZero():
		text = p.Name + " has not responded since this node started"
	case p.Error != "" || p.TakenOver:
		text = p.Name + " last responded at " + p.LastContact.UTC().Format("2006-01-02 15:04:05 UTC")
	}
	if p.TakenOver {
		return fmt.Sprintf("%s; groups taken over from it: %d", text, p.Groups)
	}
	return fmt.Sprintf("%s; groups left to it: %d", text, p.Groups)
}
