package model

import (
	"fmt"
	"strings"
)

const partnerPrefix = "partner/"

// PartnerOrigin is the origin of the overlays that say what a partner cluster has sent.
func PartnerOrigin(c ClusterID) NodeID { return partnerPrefix + NodeID(c) }

// IsPartner reports whether it is the origin of a partner cluster, and no node.
func (id NodeID) IsPartner() bool { return strings.HasPrefix(string(id), partnerPrefix) }

// PartnerStatus is the partner cluster, as one node sees it.
type PartnerStatus struct {
	Name string `json:"name"`
	// Heard is when it last answered; zero if it has not since this node started. Error is why
	// the last exchange failed.
	Heard Time   `json:"heard,omitzero"`
	Error string `json:"error,omitempty"`
	// Groups counts the groups that are not at home here. TakenOver: the partner was not heard
	// for so long that they do not wait for it.
	Groups    int  `json:"groups"`
	TakenOver bool `json:"taken_over"`
	// ClockAhead is how far its clock is ahead, in seconds; 0 if that is three or less.
	ClockAhead float64 `json:"clock_ahead_seconds,omitempty"`
}

// String is one line for people.
func (p *PartnerStatus) String() string {
	text := p.Name + " is connected"
	switch {
	case p.Heard.IsZero():
		text = p.Name + " was not heard since this node started"
	case p.Error != "" || p.TakenOver:
		text = p.Name + " was last heard " + p.Heard.UTC().Format("2006-01-02 15:04:05 UTC")
	}
	if p.TakenOver {
		return fmt.Sprintf("%s; groups taken over from it: %d", text, p.Groups)
	}
	return fmt.Sprintf("%s; groups left to it: %d", text, p.Groups)
}
