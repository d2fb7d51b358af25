package oncall

import (
	"fmt"
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/service/why"
	"tocsin/fsm/model"
)

// maxResends limits the notifications of one request.
const maxResends = 1000

// ResendPlan says what a resend would do now.
type ResendPlan struct {
	Targets []ResendTarget
	// teams are those of the caller's teams that own a selected alert.
	teams model.TeamSet
}

// ResendTarget is one integration of one group.
type ResendTarget struct {
	dispatcher.ResendTarget
	// Receiver and Integration are the names that the views show.
	Receiver, Integration string
	group                 *resendGroup
}

// resendGroup holds the selected alerts of a group that the caller owns.
type resendGroup struct {
	id     string
	alerts []*alert.Alert
	// title is empty until describe is called. It is costly for a large group, and a button does not need it.
	title string
}

func (g *resendGroup) describe() string {
	if g.title == "" {
		g.title = describe.Join(describe.Title(g.alerts), describe.Where(g.alerts).String())
	}
	return g.title
}

// Plan returns what a resend of the groups would do, or the reason why it is impossible. Both Send and the button in
// the web UI go by it. The groups must hold only the selected alerts, of which it skips those of other teams. If
// receiver is set, the plan covers only that receiver or rotation.
func (s *Resends) Plan(caller authz.Caller, groups []dispatcher.GroupView, receiver string) (*ResendPlan, error) {
	if s.IsShadow() {
		return nil, model.Errorf(model.ErrInvalid, "this node is a shadow, and sends no notifications")
	}
	p := s.selectTargets(caller, groups, receiver)
	if err := p.check(caller); err != nil {
		return nil, err
	}
	return p, nil
}

func (s *Resends) selectTargets(caller authz.Caller, groups []dispatcher.GroupView, receiver string) *ResendPlan {
	p := new(ResendPlan)
	integrations := s.Dispatcher.RunningConfig().Integrations
	for i := range groups {
		v := &groups[i]
		g := &resendGroup{id: model.GroupID(v.Receiver, v.LedgerKey)}
		var hashes []model.AlertHash
		for _, a := range v.Alerts {
			if team, ok := caller.Scope.Owner(a.Alert.Labels); ok {
				g.alerts = append(g.alerts, a.Alert)
				hashes = append(hashes, a.Alert.Hash)
				p.teams = p.teams.With(team)
			}
		}
		if len(hashes) == 0 {
			continue
		}
		for _, t := range s.Dispatcher.ResendTargets(v, model.NewAlertSet(hashes...), receiver) {
			key := t.Checked.Key
			name := why.IntegrationNameAmong(integrations[key.Receiver], key.Integration)
			p.Targets = append(p.Targets, ResendTarget{ResendTarget: t, Receiver: key.Receiver, Integration: name, group: g})
		}
	}
	return p
}

// check returns an error unless at least one integration can get a repeat, and the plan is within the limit.
func (p *ResendPlan) check(caller authz.Caller) error {
	accepted := len(p.Accepted())
	switch {
	case caller.Scope.IsRestricted() && p.teams == "":
		return caller.ForeignAlertsError()
	case len(p.Targets) == 0:
		return &model.Error{
			Kind:    model.ErrConflict,
			Message: "nothing was sent: these alerts reach no integration, or none of the named receiver",
			Hint:    "`tocsin why` shows their receivers",
		}
	case accepted == 0:
		first := p.Targets[0]
		return refusedError(first.group.describe(), first.Refusal.Cause, first.Refusal.Hint)
	case accepted > maxResends:
		return &model.Error{
			Kind:    model.ErrInvalid,
			Message: fmt.Sprintf("nothing was sent: that would be %d notifications, and the limit is %d", accepted, maxResends),
			Hint:    "add a matcher",
		}
	}
	return nil
}

// refusedError returns the error for a resend that all integrations have refused.
func refusedError(title, cause, hint string) error {
	return &model.Error{Kind: model.ErrConflict, Message: title + " was not sent again: " + cause, Hint: hint}
}

// Accepted returns the targets that can get a repeat.
func (p *ResendPlan) Accepted() []ResendTarget {
	return slices.DeleteFunc(slices.Clone(p.Targets), func(t ResendTarget) bool { return t.Refusal != nil })
}

// countGroups counts the groups that have an accepted target.
func (p *ResendPlan) countGroups() int {
	groups := make(map[*resendGroup]bool)
	for _, t := range p.Accepted() {
		groups[t.group] = true
	}
	return len(groups)
}
