package ui_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/service/oncall"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// resendDispatcher derives the targets of a resend from a node's outlooks and escalations. The tests of package app
// cover the dispatcher's own rules.
type resendDispatcher struct {
	*node
	acks *ack.Index
}

func (n *node) newResends(acks *ack.Index) *oncall.Resends {
	return &oncall.Resends{
		Dispatcher: resendDispatcher{n, acks},
		IsShadow:   func() bool { return n.status.Node.Shadow != nil },
		Propose:    n.proposeResends,
		Now:        func() time.Time { return now.Add(time.Duration(len(n.resends)) * time.Minute) },
	}
}

func (d resendDispatcher) ResendTargets(v *dispatcher.GroupView, alerts model.AlertSet, _ string) (all []dispatcher.ResendTarget) {
	var firing model.AlertSet
	isAcked := true
	for _, a := range v.Alerts {
		if alerts.Has(a.Alert.Hash) && a.Status.State != dispatcher.StateSuppressed {
			firing = firing.Union(model.NewAlertSet(a.Alert.Hash))
			isAcked = isAcked && len(d.acks.Of(a.Alert, now)) > 0
		}
	}
	add := func(receiver, role string, o *dispatcher.Outlook) {
		current := func() model.Entry { return d.entry(model.DeliveryKey{Receiver: receiver, Integration: o.Integration}) }
		t := dispatcher.ResendTarget{Checked: current(), Current: current, Role: role, Refusal: d.resendRefusal}
		switch {
		case isAcked:
			t.Refusal = &dispatcher.ResendRefusal{Cause: "it is acknowledged", Hint: "run `tocsin ack end`"}
		case !o.Notified || o.Known != nil && !firing.Intersects(o.Known):
			t.Refusal = &dispatcher.ResendRefusal{Cause: "it has not been notified yet", Hint: "run `tocsin why`"}
		}
		all = append(all, t)
	}
	for _, o := range d.outlook[v.Receiver] {
		add(v.Receiver, "", &o)
	}
	for _, e := range d.escalations {
		for _, o := range e.Outlooks {
			add(e.Stage.Receiver, "escalation", &o)
		}
	}
	return all
}

// entry returns a ledger entry with the node's last request for a resend.
func (n *node) entry(key model.DeliveryKey) model.Entry {
	e := model.Entry{Key: key}
	if len(n.resends) > 0 {
		e.Resend = &n.resends[len(n.resends)-1]
	}
	return e
}

// proposeResends stores a request as if it had been sent at once.
func (n *node) proposeResends(_ context.Context, _ model.Actor, cmds ...command.Command) ([]command.Result, error) {
	if n.writeErr != nil {
		return nil, n.writeErr
	}
	c := cmds[0].(command.Signed).Command.(command.Resend)
	n.resends = append(n.resends, model.Resend{ID: c.ID, By: c.By, Outcome: model.OutcomeSent})
	return slices.Repeat([]command.Result{{Code: command.CodeOK}}, len(cmds)), nil
}

// markNotified makes the webhook of the first group know all its alerts.
func (n *node) markNotified() {
	o := dispatcher.Outlook{Integration: "webhook/1", Notified: true, Last: now}
	for _, a := range n.groups[0].Alerts {
		o.Known = o.Known.Union(model.NewAlertSet(a.Alert.Hash))
	}
	n.outlook = map[string][]dispatcher.Outlook{"team": {o}}
}

// markEscalated makes the receiver "leads" an escalation that has been notified.
func (n *node) markEscalated() {
	e := dispatcher.Escalation{Outlooks: []dispatcher.Outlook{{Integration: "pagerduty/1", Notified: true, Last: now}}}
	e.Stage.Receiver = "leads"
	e.Stage.Triggers = []escalation.Trigger{{After: time.Minute}}
	n.escalations = append(n.escalations, e)
}

func TestResendButton(t *testing.T) {
	n, address := mixedGroup()
	n.outlook = map[string][]dispatcher.Outlook{"team": {{Integration: "webhook/1"}}}
	n.page(t, address).expectNone("Send again")
	n.markNotified()
	h := n.handler(t)
	r := n.page(t, address).follow(h, "Send again").request("/resend")
	submit(t, h, "/"+r.target, r.form).expectText("#toast", "Webhook of team: sent.")
	submit(t, h, "/"+r.target, r.form).expectText("#toast", "Already done.")
	if len(n.resends) != 1 || n.resends[0].ID == "" || n.resends[0].By == "" {
		t.Errorf("requests = %+v, want one with an ID and an author", n.resends)
	}
}

func TestResendFormSaysWhomItWakes(t *testing.T) {
	n, id := newSharedGroup(t)
	n.markNotified()
	n.markEscalated()
	second := dispatcher.Outlook{Integration: "webhook/2", Notified: true}
	n.outlook["team"] = append(n.outlook["team"], second, dispatcher.Outlook{Integration: "slack/1"})
	n.running.Integrations = map[string][]string{"team": {"webhook/1", "webhook/2", "slack/1"}}
	for role, want := range map[string]string{
		"web": "3 firing alerts, including 2 of other teams.",
		"all": "3 firing alerts, whatever their team.",
	} {
		form := n.view(role, "/resend?group="+id)
		form.expectText("#woken", "Webhook of team Webhook 2 of team PagerDuty of leads (escalation)")
		form.expectText("preview", "Not Slack of team: it has not been notified yet.", want, model.ResendCaveat)
	}
	r := n.view("all", "/resend?group="+id).request("/resend")
	result := submit(t, n.as("all"), "/"+r.target, r.form)
	result.expectText("#toast", "Webhook 2 of team: sent. Slack of team: not sent, because it has not been notified yet. PagerDuty of")
}

// The form is open while something changes. It then sends nothing, and says why without naming a command.
func TestOutdatedResendForm(t *testing.T) {
	for _, c := range []struct {
		change func(*node)
		status int
		want   string
	}{
		{func(n *node) { n.groups = nil }, http.StatusNotFound, "This group is no longer firing"},
		{(*node).markEscalated, http.StatusConflict, "Nothing was sent: the receivers have changed"},
		{func(n *node) { n.status.Cluster.Quorum.Held = false }, http.StatusServiceUnavailable, "sending again needs a quorum"},
		{func(n *node) { n.outlook["team"][0].Notified = false }, http.StatusConflict, "was not sent again: it has not been notified yet."},
	} {
		n, address := mixedGroup()
		n.markNotified()
		h := n.handler(t)
		r := n.page(t, address).follow(h, "Send again").request("/resend")
		c.change(n)
		w := r.send(h)
		got := text(parsePage(t, w).all("#toast")[0])
		if w.Code != c.status || !strings.Contains(got, c.want) || strings.Contains(got, "tocsin") || len(n.resends) > 0 {
			t.Errorf("response = %d %q after %d resends, want %d %q and none", w.Code, got, len(n.resends), c.status, c.want)
		}
	}
}
