package apitypes

import (
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

// GroupRow is a row of the web UI's list: a group, or several of one rule. openapi.yaml describes the fields.
type GroupRow struct {
	ID       string            `json:"id"`
	Groups   int               `json:"groups"`
	Alerts   int               `json:"alerts"`
	Severity string            `json:"severity"`
	State    string            `json:"state"`
	Since    model.Time        `json:"since"`
	Title    string            `json:"title"`
	Name     string            `json:"alertname"`
	Where    string            `json:"where"`
	Labels   map[string]string `json:"labels"`
	Notified timeline.Verdict  `json:"notified"`
	Acked    int               `json:"acked"`
	AckedBy  []string          `json:"acked_by,omitempty"`
}
