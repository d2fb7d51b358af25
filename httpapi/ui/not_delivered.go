package ui

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/tally"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// failure describes an integration whose notifications are failing, or get no response.
type failure struct {
	Name string
	// HasFailed is set once an attempt has failed. Node and Error then describe the last one. Node is empty if
	// the cluster has only one.
	HasFailed   bool
	Node, Error string
	// HasEnded is set if a waiting notification has an alert that has ended.
	HasEnded bool
	Groups   []failedGroup
	// More counts the groups that are not listed, and MoreURL leads to them.
	More    int
	MoreURL string
	// Next is the time of the next attempt, and SendingSince is the start of the oldest unanswered one. Both may be zero.
	Next, SendingSince time.Time
}

// failedGroup is a group whose notification is waiting. Reached says who knows of its alerts.
type failedGroup struct{ ID, Title, Reached string }

// maxGroups limits the groups that a failure lists.
const maxGroups = 5

// Waiting returns the number of notifications that are waiting.
func (f *failure) Waiting() int { return len(f.Groups) + f.More }

const allDelivered = "All are delivered."

// deliverySummary says that all notifications are delivered only if this node knows that.
func (vb *viewBuilder) deliverySummary(s *model.Status, failing []failure, day tally.Day) string {
	replaced := vb.receiversWithLostEnds(day)
	switch {
	case slices.ContainsFunc(s.Node.Failing, func(f model.FailingIntegration) bool { return !f.PassedTest }) ||
		slices.ContainsFunc(failing, func(f failure) bool { return f.HasFailed }):
		return "Some are not delivered."
	case vb.ui.svc.IsShadow:
		return "None is sent, because this is a shadow."
	case len(failing) > 0 || s.Node.PendingDeliveries+s.Node.RateLimited > 0:
		return "Some are waiting."
	case !s.Cluster.Quorum.Held:
		return "None is waiting on this node. Without a quorum, it can't tell for the others."
	case len(replaced) > 0:
		return "None is waiting. But a destination of " + clip(slices.Min(replaced)) + " was changed while it was failing, " +
			"and any alerts that had ended by then were not sent again."
	default:
		return allDelivered
	}
}

// receiversWithLostEnds returns the receivers that had a failing destination replaced after alerts had ended.
func (vb *viewBuilder) receiversWithLostEnds(day tally.Day) (receivers []string) {
	firing := sync.OnceValue(func() map[string]int {
		byID := make(map[string]int, len(vb.groups))
		for i := range vb.groups {
			v := &vb.groups[i]
			byID[model.GroupID(v.Receiver, v.LedgerKey)] = len(v.Alerts)
		}
		return byID
	})
	for _, u := range day.Unsent {
		isReplaced := !slices.Contains(vb.running().Integrations[u.Key.Receiver], u.Key.Integration)
		if isReplaced && (u.HasEnded || firing()[model.GroupID(u.Key.Routed())] < u.Firing) {
			receivers = append(receivers, u.Key.Receiver)
		}
	}
	return receivers
}

// failing returns the integrations that have undelivered notifications.
func (vb *viewBuilder) failing(day tally.Day, peers []model.Peer) (out []failure) {
	position := make(map[tally.Key]int)
	for _, u := range vb.ui.svc.Dispatcher.Undelivered(func(model.DeliveryKey) bool { return true }) {
		key := tally.KeyOf(u.Key)
		i, ok := position[key]
		if !ok {
			i = len(out)
			position[key] = len(out)
			last := day.Integrations[key].Failure
			out = append(out, failure{
				Name: clip(vb.fullIntegrationName(u.Key)), MoreURL: buildURL("./", "receiver", key.Receiver),
				Node: clip(model.SenderName(peers, last.Node)), Error: clip(last.Error),
			})
		}
		vb.addUndelivered(&out[i], &u)
	}
	slices.SortFunc(out, func(a, b failure) int {
		return cmp.Or(btoi(b.HasFailed)-btoi(a.HasFailed), cmp.Compare(a.MoreURL, b.MoreURL), cmp.Compare(a.Name, b.Name))
	})
	return out
}

func (vb *viewBuilder) addUndelivered(f *failure, u *dispatcher.Undelivered) {
	f.HasFailed = f.HasFailed || u.Failures > 0
	f.HasEnded = f.HasEnded || u.HasResolvedAlert(vb.now)
	if u.HasNoResponse {
		f.SendingSince = model.Sooner(f.SendingSince, u.SendingSince)
	} else {
		f.Next = model.Sooner(f.Next, u.Next)
	}
	if len(f.Groups) == maxGroups {
		f.More++
		return
	}
	g := why.NewGroup(u.Group)
	f.Groups = append(f.Groups, failedGroup{g.ID(), describeAlerts(plainAlerts(shownAlerts([]*why.Group{&g}))), vb.describeReached(u)})
}

func (vb *viewBuilder) describeReached(u *dispatcher.Undelivered) string {
	var names []string
	for _, o := range slices.Concat(u.Reached, vb.reachedByOtherRoutes(u)) {
		if o.Key.Receiver == u.Key.Receiver {
			names = wording.AppendNew(names, vb.integrationName(o.Key.Receiver, o.Key.Integration))
		} else {
			names = wording.AppendNew(names, clip(vb.fullIntegrationName(o.Key)))
		}
	}
	switch {
	case names != nil:
		return "reached " + strings.Join(names, ", ")
	case u.Notified:
		return "an earlier notification was delivered"
	case len(u.NextFiring) == 0 && u.Due:
		return "has ended"
	case u.HasResolvedAlert(vb.now) && vb.takesSeveralRoutes(u.Group):
		return "" // the other groups no longer know of an alert that has ended
	default:
		return "reached no one"
	}
}

// reachedByOtherRoutes returns the outlooks of other groups whose integration knows of an alert that u has yet to deliver.
func (vb *viewBuilder) reachedByOtherRoutes(u *dispatcher.Undelivered) (reached []dispatcher.Outlook) {
	isWaiting := func(a dispatcher.GroupedAlert) bool { return len(a.Receivers) > 1 && u.NextFiring.Has(a.Alert.Hash) }
	for i := range vb.groups {
		g := &vb.groups[i]
		if g.Receiver == u.Group.Receiver || !slices.ContainsFunc(g.Alerts, isWaiting) {
			continue
		}
		outlooks := vb.ui.svc.Dispatcher.Outlook(g)
		for _, e := range vb.ui.svc.Dispatcher.Escalations(g) {
			outlooks = append(outlooks, e.Outlooks...)
		}
		for _, o := range outlooks {
			if slices.ContainsFunc(o.Known, u.NextFiring.Has) {
				reached = append(reached, o)
			}
		}
	}
	return reached
}

func (vb *viewBuilder) takesSeveralRoutes(g *dispatcher.GroupView) bool {
	routes := vb.running().Routes
	return routes != nil && slices.ContainsFunc(g.Alerts, func(a dispatcher.GroupedAlert) bool { return len(routes.Match(a.Alert.Labels)) > 1 })
}

func (vb *viewBuilder) fullIntegrationName(key model.DeliveryKey) string {
	return vb.integrationName(key.Receiver, key.Integration) + " of " + key.Receiver
}
