package ui_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/authz"
	"tocsin/fsm/model"
)

func (n *node) resend(_ context.Context, _ authz.Caller, req model.ResendRequest, groups []dispatcher.GroupView) ([]model.ResendResult, error) {
	if n.writeErr != nil {
		return nil, n.writeErr
	}
	if !slices.ContainsFunc(n.resends, func(r model.ResendRequest) bool { return r.ID == req.ID }) {
		n.resends = append(n.resends, req)
	}
	return []model.ResendResult{{Receiver: groups[0].Receiver, Integration: "Webhook", Status: model.ResendSent}}, nil
}

// markNotified makes the webhook of the first group know all its alerts.
func (n *node) markNotified() {
	o := dispatcher.Outlook{Integration: "webhook/1", Notified: true, Last: now}
	for _, a := range n.groups[0].Alerts {
		o.Known = o.Known.Union(model.NewAlertSet(a.Alert.Hash))
	}
	n.outlook = map[string][]dispatcher.Outlook{"team": {o}}
}

func TestResendButton(t *testing.T) {
	n, address := mixedGroup()
	n.outlook = map[string][]dispatcher.Outlook{"team": {{Integration: "webhook/1"}}}
	n.page(t, address).expectNone("Send again")
	n.markNotified()
	h := n.handler(t)
	form := n.page(t, address).follow(h, "Send again")
	form.expectText("preview", model.ResendCaveat)
	r := form.request("/resend")

	n.writeErr = &model.Error{Kind: model.ErrConflict, Message: "Hot was not sent again: it is acknowledged", Hint: "end that first"}
	if w := post(h, "/"+r.target, r.form); w.Code != http.StatusConflict || !strings.Contains(w.Body.String(), "it is acknowledged. End that first.") {
		t.Errorf("a refused resend: %d %s, want 409 with the cause and the next step", w.Code, w.Body)
	}
	n.writeErr = nil
	submit(t, h, "/"+r.target, r.form).expectText("#toast", "Webhook of team: sent.")
	submit(t, h, "/"+r.target, r.form).expectText("#toast", "Already done.")
	if len(n.resends) != 1 || n.resends[0].ID == "" || n.resends[0].By == "" {
		t.Errorf("requests = %+v, want one with an ID and an author", n.resends)
	}
	n.groups = nil
	if w := post(n.handler(t), "/"+r.target, r.form); w.Code != http.StatusNotFound {
		t.Errorf("a resend of a resolved group: status = %d, want 404", w.Code)
	}
}
