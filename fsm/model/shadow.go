package model

import "fmt"

// A shadow is a single node that runs beside an Alertmanager. It decides and records notifications,
// but sends none. See `tocsin help migrating`.
const (
	// ShadowRecord names the RecordPolicy record that marks the state of a shadow. The ledger in such a
	// state lists notifications that were never sent, so a node that notifies must never use it.
	ShadowRecord = "shadow"
	// ShadowNote is the Delivery.Note of every notification that a shadow records as sent.
	ShadowNote = "shadow: nothing was sent"
)

// ShadowStatus compares a shadow with its Alertmanager. It is shared and must not be modified.
type ShadowStatus struct {
	// Since is when the trial began.
	Since Time `json:"since"`
	// Alertmanagers lists the instances in the order of the flags. It is not empty.
	Alertmanagers []ShadowedInstance `json:"alertmanagers"`
	// Counts is sorted by integration, and omits those without notifications.
	Counts []ShadowCount `json:"counts"`
	// Problem says why some silences or counts are not stored, or is empty.
	Problem string `json:"problem,omitempty"`
}

// ShadowedInstance is one instance of the Alertmanager cluster that a shadow follows.
type ShadowedInstance struct {
	// URL has no credentials and no trailing slash.
	URL string `json:"url"`
	// Error says why the last poll failed, or is empty.
	Error string `json:"error,omitempty"`
}

// ShadowCount has the numbers of notifications of one type of integration since the trial began.
type ShadowCount struct {
	// Integration is a type such as "slack". Tocsin's pings have the type "ping".
	Integration string `json:"integration"`
	// Shadow counts the notifications that the shadow would have sent.
	Shadow uint64 `json:"shadow"`
	// AlertmanagerSent counts the notifications that receivers accepted from Alertmanager.
	AlertmanagerSent uint64 `json:"alertmanager_sent"`
	// AlertmanagerTotal is the increase of alertmanager_notifications_total. It also counts failed
	// notifications, and resolved ones that were not sent because of send_resolved.
	AlertmanagerTotal uint64 `json:"alertmanager_total"`
}

// Warnings returns one sentence for each problem. s may be nil.
func (s *ShadowStatus) Warnings() (all []string) {
	if s == nil {
		return nil
	}
	for _, a := range s.Alertmanagers {
		if a.Error != "" {
			all = append(all, fmt.Sprintf("failed to read from Alertmanager at %s (%s); "+
				"the last silences stay in effect, and the counts may be outdated", a.URL, a.Error))
		}
	}
	if s.Problem != "" {
		all = append(all, s.Problem)
	}
	return all
}

// URLs returns the URLs of the instances.
func (s *ShadowStatus) URLs() (all []string) {
	for _, a := range s.Alertmanagers {
		all = append(all, a.URL)
	}
	return all
}

// SilencesURL returns the address of the silences in the web UI of an instance, preferably one that
// responds.
func (s *ShadowStatus) SilencesURL() string {
	const path = "/#/silences"
	for _, a := range s.Alertmanagers {
		if a.Error == "" {
			return a.URL + path
		}
	}
	return s.Alertmanagers[0].URL + path
}
