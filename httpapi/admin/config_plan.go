package admin

import (
	"context"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/plan"
	"tocsin/fsm/model"
	"tocsin/httpapi/respond"
)

// Planner says what would change if the cluster ran another version.
type Planner interface {
	// Plan looks at a version of which only texts are set, and that Check found
	// nothing wrong with.
	Plan(context.Context, *model.ConfigVersion) (plan.Plan, error)
	// Objections are the voters that could not load the version, with why.
	Objections(context.Context, *model.ConfigVersion) []config.InvalidError
}

// ConfigPlan is the answer of POST /config/plan.
type ConfigPlan struct {
	// Base is the version that runs now.
	Base uint64 `json:"base_rev"`
	// Changes: an apply would make a version that says something else.
	Changes bool `json:"changes"`
	config.Diff
	Problems      config.Problems       `json:"problems,omitempty"`
	Objections    []Objection           `json:"objections,omitempty"`
	Receivers     ReceiverChanges       `json:"receivers"`
	Alerts        int                   `json:"alerts"`
	Moves         []Move                `json:"moves"`
	Notifications []PlannedNotification `json:"notifications"`
	LeftOpen      []LeftOpen            `json:"left_open"`
	Warnings      []string              `json:"warnings,omitempty"`
	// FileWarnings are those of config.Warnings.
	FileWarnings config.Problems `json:"file_warnings,omitempty"`
	// More: the lists are cut.
	More bool `json:"more,omitempty"`
}

type (
	// Objection is why a voter could not load the version.
	Objection struct {
		Node     string          `json:"node"`
		Problems config.Problems `json:"problems"`
	}
	// ReceiverChanges are names of receivers.
	ReceiverChanges struct {
		Added   []string `json:"added,omitempty"`
		Removed []string `json:"removed,omitempty"`
		Changed []string `json:"changed,omitempty"`
	}
	// Move is what alerts go elsewhere.
	Move struct {
		Alerts  int               `json:"alerts"`
		Example map[string]string `json:"example"`
		From    []plan.Place      `json:"from"`
		To      []plan.Place      `json:"to"`
	}
	// PlannedNotification would be sent because of the version.
	PlannedNotification struct {
		DeliveryKey
		Reason  string            `json:"reason"`
		Firing  int               `json:"firing"`
		Example map[string]string `json:"example"`
	}
	// LeftOpen is who was notified of alerts, and would not be of their end.
	LeftOpen struct {
		DeliveryKey
		Alerts  int               `json:"alerts"`
		Example map[string]string `json:"example"`
	}
)

// planConfig says what would change, and changes nothing.
func (a *configAPI) planConfig(c echo.Context) error {
	var p Proposal
	if err := a.readProposal(c, &p); err != nil {
		return err
	}
	active := a.versions.Active()
	v, err := a.proposed(&p, active)
	if err != nil {
		return err
	}
	out := ConfigPlan{Base: revOf(active), Moves: []Move{}, Notifications: []PlannedNotification{}, LeftOpen: []LeftOpen{}}
	if out.Problems = a.versions.Check(c.Request().Context(), v); len(out.Problems) > 0 {
		respond.JSON(c.Response(), http.StatusOK, out)
		return nil
	}
	if out.Diff, err = config.Compare(active, v); err != nil {
		return err
	}
	out.FileWarnings = p.warnings(v)
	out.Changes = out.Diff.Text != "" || len(out.Diff.Secrets) > 0
	for _, o := range a.planner.Objections(c.Request().Context(), v) {
		out.Objections = append(out.Objections, Objection{o.Node, o.Problems})
	}
	found, err := a.planner.Plan(c.Request().Context(), v)
	if err != nil {
		return err
	}
	out.fill(&found)
	respond.JSON(c.Response(), http.StatusOK, out)
	return nil
}

func (out *ConfigPlan) fill(p *plan.Plan) {
	out.Alerts, out.Warnings = p.Alerts, p.Warnings
	out.Receivers = ReceiverChanges{Added: p.Added, Removed: p.Removed, Changed: p.Changed}
	for i := range bounded(p.Moves, &out.More) {
		m := &p.Moves[i]
		out.Moves = append(out.Moves, Move{Alerts: m.Alerts, Example: m.Example.Map(), From: append([]plan.Place{}, m.From...), To: append([]plan.Place{}, m.To...)})
	}
	for i := range bounded(p.Notifications, &out.More) {
		t := &p.Notifications[i]
		out.Notifications = append(out.Notifications, PlannedNotification{keyOf(t.Key), t.Reason.String(), t.Firing, t.Example.Map()})
	}
	for i := range bounded(p.MissedResolved, &out.More) {
		o := &p.MissedResolved[i]
		out.LeftOpen = append(out.LeftOpen, LeftOpen{keyOf(o.Key), o.Alerts, o.Example.Map()})
	}
}

// bounded is the part of a list that an answer shows.
func bounded[T any](all []T, more *bool) []T {
	if len(all) <= MaxLimit {
		return all
	}
	*more = true
	return all[:MaxLimit]
}
