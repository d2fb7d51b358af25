package oncall

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/sender/workers"
	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/service/why"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Limits of one request. The resends go on after resendTimeout, which only ends the wait for their outcomes.
const (
	maxUnconfirmedGroups = 10
	maxResends           = 1000
	resendTimeout        = 8 * time.Second
)

// Resends brings the repeats of groups forward. It needs a quorum.
type Resends struct {
	Dispatcher *dispatcher.Dispatcher
	Machine    *fsm.Machine
	Propose    func(context.Context, model.Actor, ...command.Command) ([]command.Result, error)
}

// Send requests a resend of the groups, which must hold only the selected alerts, and waits briefly for the
// outcomes. It skips the alerts of other teams. It returns an error if it refuses all integrations.
func (s *Resends) Send(ctx context.Context, caller authz.Caller, req model.ResendRequest, groups []dispatcher.GroupView) (results []model.ResendResult, _ error) {
	id, by := cmp.Or(req.ID, rand.Text()), strings.TrimSpace(caller.Actor.Author(req.By))
	var targets []dispatcher.ResendTarget
	var cmds []command.Command
	var teams model.TeamSet
	acceptedGroups := make(map[string]bool)
	for _, g := range groups {
		var owned []*alert.Alert
		var hashes []model.AlertHash
		for _, a := range g.Alerts {
			if team, ok := caller.Scope.Owner(a.Alert.Labels); ok {
				owned, hashes, teams = append(owned, a.Alert), append(hashes, a.Alert.Hash), teams.With(team)
			}
		}
		if len(owned) == 0 {
			continue
		}
		r := model.ResendResult{Group: model.GroupID(g.Receiver, g.LedgerKey), Title: strings.TrimSpace(describe.Title(owned) + " " + describe.Where(owned).String())}
		for _, t := range s.Dispatcher.ResendTargets(&g, model.NewAlertSet(hashes...), req.Receiver) {
			r.Receiver, r.Integration = t.Checked.Key.Receiver, why.IntegrationName(t.Checked.Key.Integration)
			targets, results = append(targets, t), append(results, r)
			if t.Refusal == "" {
				detail := fmt.Sprintf("%s to %s of %s, by %s", r.Title, r.Integration, r.Receiver, by)
				cmds = append(cmds, command.As(command.Resend{Key: t.Checked.Key, BaseGen: t.Checked.Gen, ID: id, By: by}, "notification.resend", r.Group, detail))
				acceptedGroups[r.Group] = true
			}
		}
	}
	switch {
	case by == "" || max(len([]rune(by)), len(id)) > maxNoteName:
		return nil, model.Errorf(model.ErrInvalid, "an author is required, and the author and the ID may have at most %d characters", maxNoteName)
	case s.Machine.View().IsShadow():
		return nil, model.Errorf(model.ErrInvalid, "this node is a shadow, and sends no notifications")
	case caller.Scope.IsRestricted() && teams == "":
		return nil, caller.ForeignAlertsError()
	case len(targets) == 0:
		return nil, &model.Error{Kind: model.ErrConflict, Message: "nothing was sent: these alerts reach no integration, or none of the named receiver", Hint: "`tocsin why` shows their receivers"}
	case len(cmds) > maxResends:
		return nil, model.Errorf(model.ErrInvalid, "nothing was sent: that would be %d notifications, and the limit is %d; add a matcher", len(cmds), maxResends)
	case len(acceptedGroups) > maxUnconfirmedGroups && !req.Confirmed:
		return nil, model.Errorf(model.ErrInvalid, "nothing was sent: %d groups match; add a matcher, or confirm with --yes", len(acceptedGroups))
	case len(cmds) > 0:
		applied, err := s.Propose(ctx, caller.ActorFor(teams), cmds...)
		if err != nil {
			return nil, err
		}
		for i := range targets {
			if targets[i].Refusal == "" {
				targets[i].Refusal, applied = applied[0].Detail, applied[1:]
			}
		}
	}
	// A failure does not end the wait, because the next node may succeed.
	for began, isWaiting := time.Now(), true; isWaiting; {
		isWaiting = false
		for i, t := range targets {
			results[i].Status, results[i].Detail = s.outcome(&t)
			isWaiting = isWaiting || (results[i].Status == model.ResendWaiting || results[i].Status == model.ResendFailed) && !t.IsLimited()
		}
		isWaiting = isWaiting && time.Since(began) < resendTimeout && workers.Sleep(ctx, 100*time.Millisecond)
	}
	if slices.ContainsFunc(results, func(r model.ResendResult) bool { return r.Status != model.ResendRefused }) {
		return results, nil
	}
	cause, next, _ := strings.Cut(results[0].Detail, "; ")
	return nil, &model.Error{Kind: model.ErrConflict, Message: results[0].Title + " was not sent again: " + cause, Hint: next}
}

// outcome reads from the ledger what has become of the resend to t.
func (s *Resends) outcome(t *dispatcher.ResendTarget) (status, detail string) {
	switch e := t.Current(); {
	case t.Refusal != "" || e.Resend == nil || e.Resend.Outcome == model.OutcomeEnded:
		return model.ResendRefused, cmp.Or(t.Refusal, "it has changed meanwhile; `tocsin why` shows whether it has resolved")
	case !e.Resend.IsWaiting() && t.Checked.Resend != nil && *t.Checked.Resend == *e.Resend:
		return model.ResendSent, "already, at the request of " + e.Resend.By
	case !e.Resend.IsWaiting():
		return model.ResendSent, ""
	case t.IsLimited():
		return model.ResendWaiting, "for the receiver's rate limit"
	case e.Attempt > t.Checked.Attempt:
		if last, _ := s.Machine.History(model.HistoryQuery{Before: e.LastFailure + 1, Limit: 1}); len(last) > 0 {
			return model.ResendFailed, last[0].Error + "; Tocsin keeps trying"
		}
	}
	return model.ResendWaiting, "`tocsin why` will show the outcome"
}
