package dispatcher

import (
	"context"
	"fmt"
	"slices"
	"strings"

	upstream "github.com/prometheus/alertmanager/notify"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/inhibit"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/sender/turn"
	"tocsin/fsm/model"
)

const maxPreviewGroups = 10

// PreviewRequest selects the groups that have a firing alert that passes Filter, and one of the IDs if there are any.
type PreviewRequest struct {
	Filter alert.Filter
	IDs    []string
	// Allows reports whether the caller may see a receiver's messages.
	Allows func(receiver string) bool
	// Proposed, if set, takes the place of the running configuration.
	Proposed *config.Config
}

// PreviewMessages renders what the integrations of the selected groups would get now, one at a time: the message that
// is due, or else the next repeat. It sends and records nothing.
func (d *Dispatcher) PreviewMessages(ctx context.Context, req PreviewRequest) *model.MessagePreview {
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	run, out := d.readyRun(), &model.MessagePreview{Groups: []model.GroupPreview{}}
	if run != nil && req.Proposed != nil {
		run = run.proposedRun(req.Proposed)
	}
	isAllowed := func(d *delivery) bool { return req.Allows(d.key.Receiver) }
	for _, v := range d.groupsOf(run, GroupFilter{Alert: func(a *alert.Alert, _ AlertStatus) bool { return req.Filter.Match(a.Labels) }}) {
		if len(req.IDs) > 0 && !slices.Contains(req.IDs, model.GroupID(v.Receiver, v.LedgerKey)) {
			continue
		}
		if slices.ContainsFunc(v.group.deliveries, func(d *delivery) bool { return !isAllowed(d) }) {
			out.Notes = []string{"Messages to receivers outside your team are not shown."}
		}
		switch {
		case !req.Allows(v.Receiver) && !slices.ContainsFunc(v.group.deliveries, isAllowed):
		case len(out.Groups) == maxPreviewGroups:
			out.More++
		default:
			// A group without messages would say that no one gets any.
			if p, isPartial := v.group.preview(ctx, isAllowed); len(p.Messages) > 0 || !isPartial {
				out.Groups = append(out.Groups, p)
			}
		}
	}
	if out.More > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("Only %d of %d groups are shown. Add matchers to see others.",
			len(out.Groups), len(out.Groups)+out.More))
	} else if len(out.Groups)+len(out.Notes) == 0 {
		out.Notes = []string{"No firing group matches."}
	}
	return out
}

// proposedRun returns the run that would follow run if c were applied. Its groups never tick, and pin no alerts.
func (run *configRun) proposedRun(c *config.Config) *configRun {
	ih, _ := inhibit.New(c.InhibitRules) // a plan has compiled them
	setup := NewSetup(c, nil)
	setup.EditedAt = model.MillisOf(run.opts.Now())
	next := newConfigRun(run.dispatcher, setup, ih, nil)
	next.cancel()
	next.addresses.Store(new(run.addresses.Load().Updated(setup.Addresses, setup.EditedAt)))
	next.closersByGroupKey.Store(run.closersByGroupKey.Load())
	for r := range run.opts.Store.All() {
		ih.Observe(r)
		a := r.Load()
		if a.IsMarker() {
			continue
		}
		for _, rt := range c.Routes.Match(a.Labels) {
			id := groupID{rt.Idx, rt.GroupHash(a.Labels)}
			if next.groups[id] == nil {
				next.groups[id] = newGroup(next, rt, rt.GroupLabels(a.Labels))
				next.groups[id].rebuilt = true
			}
			next.groups[id].members[a.Hash] = r
		}
	}
	next.findFormerKeys()
	return next
}

// preview renders the allowed messages of g. isPartial reports whether there are others.
func (g *group) preview(ctx context.Context, isAllowed func(*delivery) bool) (out model.GroupPreview, isPartial bool) {
	if key := g.currentKey(); key != g.ledgerKey { // the next tick would change the incident's key
		next := g.withKey(key)
		for _, r := range g.records() {
			next.members[r.Load().Hash] = r
		}
		g = next
	}
	out = model.GroupPreview{Receiver: g.route.Receiver, GroupKey: g.key, Messages: []model.RenderedMessage{}}
	if slices.ContainsFunc(g.deliveries, func(d *delivery) bool { return catalog.Lookup(d.key.Integration).KeepsIncidents }) {
		out.IncidentKey = upstream.Key(g.key).Hash()
	}
	t := g.dispatcher.readTimers(&GroupView{group: g, mode: g.dispatcher.sending.Mode()})
	for _, d := range g.deliveries {
		m, reason := d.previewMessage(t.view, t.reach)
		if m == nil {
			continue
		}
		if !isAllowed(d) {
			isPartial = true
			continue
		}
		m.DryRun, m.Check = true, ctx.Err
		r := g.dispatcher.sending.Try(ctx, d.integration, m)
		shown := model.RenderedMessage{
			Receiver: d.key.Receiver, Integration: g.run.description().PublicName(d.key.Receiver, d.key.Integration),
			Reason: reason, Warning: strings.Trim(r.Warning+"; "+r.Note, "; "), Requests: r.Requests,
		}
		if r.Err != nil {
			shown.Error = r.Err.Error()
		}
		out.Messages = append(out.Messages, shown)
	}
	return out, isPartial
}

// previewMessage returns the delivery's next message, and says why it would be sent. It returns nil if
// there is nothing to send or to repeat, as in a muted group, or before an escalation.
func (d *delivery) previewMessage(v *view, reach reach) (m *notify.Message, why string) {
	scratch := newDeliveryWithKey(d.group, d.integration, d.stage, d.key) // only its owner may change d
	facts := scratch.sender.Read(v.tick, v.tick, func(e model.Entry, _ turn.Mode) model.Entry { return d.knowledge(v, e, reach) })
	s := d.situationToDecide(v, &facts.Base, reach)
	n := v.recheck(s.Firing, s.Resolved, d.firingAtTarget(&facts.Base).Union(s.Exempt), v.now)
	reason := due.NeedsUpdate(&facts.Base, s)
	why = reason.String()
	switch {
	case len(n.firing) == 0 && (reason == model.ReasonNone || d.isSilent(n.firing)):
		return nil, ""
	case reason == model.ReasonNone && s.Acked:
		reason, why = model.ReasonRepeat, "a repeat, which the acknowledgement holds back"
	case reason == model.ReasonNone:
		reason, why = model.ReasonRepeat, "the next repeat"
	}
	out := scratch.sender.Preview(facts)
	out.SetAlerts(reason, n.firing, n.resolved, v.now)
	scratch.addMessage(v, &s, &facts.Base, n.alerts, out)
	return out.Message, why
}
