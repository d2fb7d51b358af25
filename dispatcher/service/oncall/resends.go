package oncall

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"tocsin/dispatcher"
	"tocsin/dispatcher/loop"
	"tocsin/dispatcher/service/authz"
	"tocsin/fsm/command"
	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

const (
	// maxUnconfirmedGroups limits the groups of a request that is not confirmed.
	maxUnconfirmedGroups = 10
	// resendTimeout ends only the wait for the outcomes. The resends go on.
	resendTimeout      = 8 * time.Second
	resendPollInterval = 100 * time.Millisecond
)

// ResendDispatcher knows whom a resend would notify. *dispatcher.Dispatcher implements it.
type ResendDispatcher interface {
	ResendTargets(v *dispatcher.GroupView, alerts model.AlertSet, receiver string) []dispatcher.ResendTarget
	RunningConfig() dispatcher.RunningConfig
}

// Resends brings the repeats of groups forward. It needs a quorum.
type Resends struct {
	Dispatcher ResendDispatcher
	IsShadow   func() bool
	History    func(model.HistoryQuery) ([]model.Delivery, error)
	Propose    func(context.Context, model.Actor, ...command.Command) ([]command.Result, error)
	// Now returns the cluster's time.
	Now func() time.Time
}

// Send carries out the Plan for the groups, and waits briefly for the outcomes. It returns an error if all
// integrations are refused.
func (s *Resends) Send(
	ctx context.Context, caller authz.Caller, req model.ResendRequest, groups []dispatcher.GroupView,
) ([]model.ResendResult, error) {
	request, err := s.newRequest(caller, req)
	if err != nil {
		return nil, err
	}
	plan, err := s.Plan(caller, groups, req.Receiver)
	if err != nil {
		return nil, err
	}
	if n := plan.countGroups(); n > maxUnconfirmedGroups && !req.Confirmed {
		message := fmt.Sprintf("nothing was sent: %d groups match", n)
		return nil, &model.Error{Kind: model.ErrInvalid, Message: message, Hint: "add a matcher, or confirm with --yes"}
	}
	if err := s.flushWaiting(ctx, plan.Targets); err != nil {
		return nil, err
	}
	if err := s.propose(ctx, caller.ActorFor(plan.teams), plan.Targets, request); err != nil {
		return nil, err
	}
	results := s.awaitOutcomes(ctx, plan.Targets)
	if !slices.ContainsFunc(results, func(r model.ResendResult) bool { return r.Status != model.ResendRefused }) {
		return nil, refusedError(results[0].Title, results[0].Detail, results[0].Hint)
	}
	return results, nil
}

// newRequest validates the author and the ID of req, and returns the request as the ledger would store it.
func (s *Resends) newRequest(caller authz.Caller, req model.ResendRequest) (model.Resend, error) {
	id := cmp.Or(req.ID, rand.Text())
	by := strings.TrimSpace(caller.Actor.Author(req.By))
	if by == "" || utf8.RuneCountInString(by) > maxNoteName || len(id) > maxNoteName {
		const format = "an author is required, and the author and the ID may have at most %d characters"
		return model.Resend{}, model.Errorf(model.ErrInvalid, format, maxNoteName)
	}
	return model.Resend{ID: id, By: by, At: model.MillisOf(s.Now())}, nil
}

// propose stores the request for the targets that need it, and sets the Refusal of those that the ledger refuses.
// It skips those for which the request would change nothing. Each command adds an entry to the audit log, so a script
// in a loop would push all other entries out.
func (s *Resends) propose(ctx context.Context, actor model.Actor, targets []ResendTarget, request model.Resend) error {
	var cmds []command.Command
	var proposed []*ResendTarget
	for i := range targets {
		t := &targets[i]
		if t.Refusal != nil || t.Checked.Resend.IsWaiting() || ledger.IsRepeatedResend(t.Checked.Resend, request) {
			continue
		}
		detail := fmt.Sprintf("%s to %s of %s, by %s", t.group.describe(), t.Integration, t.Receiver, request.By)
		cmds = append(cmds, command.As(resendCommand(t, &request), "notification.resend", t.group.id, detail))
		proposed = append(proposed, t)
	}
	if len(cmds) == 0 {
		return nil
	}
	results, err := s.Propose(ctx, actor, cmds...)
	if err != nil {
		return err
	}
	for i, r := range results {
		if r.Code != command.CodeOK {
			proposed[i].Refusal = &dispatcher.ResendRefusal{Cause: r.Detail, Hint: "try again if that does not arrive"}
		}
	}
	return nil
}

// flushWaiting makes the groups flush whose earlier request still waits, because whatever held it back may be over.
// It proposes that request again. This can add nothing to the ledger, so it has no actor, and is not audited.
func (s *Resends) flushWaiting(ctx context.Context, targets []ResendTarget) error {
	var cmds []command.Command
	for i := range targets {
		if t := &targets[i]; t.Refusal == nil && t.Checked.Resend.IsWaiting() {
			cmds = append(cmds, resendCommand(t, t.Checked.Resend))
		}
	}
	if len(cmds) == 0 {
		return nil
	}
	_, err := s.Propose(ctx, model.Actor{}, cmds...)
	return err
}

func resendCommand(t *ResendTarget, request *model.Resend) command.Resend {
	return command.Resend{Key: t.Checked.Key, BaseGen: t.Checked.Gen, ID: request.ID, By: request.By}
}

// awaitOutcomes returns the outcomes once all are final, or after resendTimeout.
func (s *Resends) awaitOutcomes(ctx context.Context, targets []ResendTarget) []model.ResendResult {
	results := make([]model.ResendResult, len(targets))
	deadline := time.Now().Add(resendTimeout)
	for {
		mayChange := false
		for i := range targets {
			results[i] = s.result(&targets[i])
			// A failure does not end the wait, because the next node may succeed.
			isOpen := results[i].Status == model.ResendWaiting || results[i].Status == model.ResendFailed
			mayChange = mayChange || isOpen && !targets[i].IsLimited()
		}
		if !mayChange || !time.Now().Before(deadline) || !loop.Sleep(ctx, resendPollInterval) {
			return results
		}
	}
}

// result reads from the ledger what has become of the resend to t.
func (s *Resends) result(t *ResendTarget) model.ResendResult {
	r := model.ResendResult{Group: t.group.id, Title: t.group.describe(), Receiver: t.Receiver, Integration: t.Integration}
	e := t.Current()
	switch {
	case t.Refusal != nil:
		r.Status, r.Detail, r.Hint = model.ResendRefused, t.Refusal.Cause, t.Refusal.Hint
	case e.Resend == nil || e.Resend.Outcome == model.OutcomeEnded:
		r.Status = model.ResendRefused
		r.Detail = "it has changed meanwhile"
		r.Hint = "`tocsin why` shows whether it has resolved"
	case !e.Resend.IsWaiting() && t.Checked.Resend != nil && *t.Checked.Resend == *e.Resend:
		r.Status, r.Detail = model.ResendSent, "already, at the request of "+e.Resend.By
	case !e.Resend.IsWaiting():
		r.Status = model.ResendSent
	case t.IsLimited():
		r.Status, r.Detail = model.ResendWaiting, "for the receiver's rate limit"
	case e.Attempt > t.Checked.Attempt:
		r.Status, r.Detail, r.Hint = model.ResendFailed, s.lastError(&e), "Tocsin keeps trying"
	default:
		r.Status, r.Hint = model.ResendWaiting, "`tocsin why` will show the outcome"
	}
	return r
}

// lastError returns the error of an entry's last failed attempt, or "" if the history cannot tell.
func (s *Resends) lastError(e *model.Entry) string {
	last, err := s.History(model.HistoryQuery{Before: e.LastFailure + 1, Limit: 1})
	if err != nil || len(last) == 0 {
		return ""
	}
	return last[0].Error
}
