package ui

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// failureNotice is the banner for a failing integration: "<Lead> since <Since>. <Text>". Kind is
// "crit" if a critical alert is affected, and otherwise "warn".
// Since is zero if Lead is a whole sentence.
type failureNotice struct {
	Kind, Lead, Text, Link string
	Since                  time.Time
}

// maxFailureNotices limits the banners for failing integrations. The notifications view lists all.
const maxFailureNotices = 3

// limitNotices returns a banner for those teams of a filter that are at their max_alerts.
func (u *UI) limitNotices(a *alertQuery) []notice {
	teams := u.teamsOf(a)
	full := slices.DeleteFunc(u.svc.Alerts.FullTeams(u.now()), func(name string) bool { return !teams.Includes(name) })
	if len(full) == 0 {
		return nil
	}
	lead := "New alerts of " + wording.Noun(len(full), "team") + " " + strings.Join(full, ", ") + " are dropped, and notify no one."
	return []notice{{"crit", lead, "The limit `max_alerts` is reached. Fix the alerting rules, or ask an admin to raise it."}}
}

// failuresFor returns the failing integrations that the alerts of a filter may need. These alerts don't
// have to be firing, because people must learn of a broken pager before it matters.
func (u *UI) failuresFor(ctx context.Context, a *alertQuery, failing []model.FailingIntegration) []model.FailingIntegration {
	if len(failing) == 0 {
		return nil
	}
	teams, vb := u.teamsOf(a), u.newBuilder(ctx)
	if a.Problem != "" || a.Text == "" && a.Receiver == "" && !teams.IsRestricted() || vb.running().Routes == nil {
		return failing
	}
	needed := make(map[string]bool)
	for _, routed := range vb.receiversFor(ctx, a, teams) {
		isWanted := a.Receiver == "" || a.matchesReceiver(routed)
		needed[routed] = needed[routed] || isWanted
		for _, s := range escalation.Stages(vb.running().Policies, routed) {
			needed[s.Receiver] = needed[s.Receiver] || isWanted || a.matchesReceiver(s.Receiver)
		}
	}
	return slices.DeleteFunc(slices.Clone(failing), func(f model.FailingIntegration) bool { return !needed[f.Receiver] })
}

// receiversFor returns the receivers of the routes that the alerts of a filter may take. Routes don't
// match words, so for a search with words, it returns those of the current alerts.
func (vb *viewBuilder) receiversFor(ctx context.Context, a *alertQuery, teams config.Scope) (receivers []string) {
	switch routes := vb.running().Routes; {
	case len(a.words) > 0:
		for _, g := range vb.search(ctx, a, vb.groups) {
			for i := range g.Alerts {
				receivers = append(receivers, g.Alerts[i].Receivers...)
			}
		}
	case !teams.IsRestricted():
		receivers = routes.ReachableReceivers(a.typed)
	default:
		for _, t := range teams {
			receivers = append(receivers, routes.ReachableReceivers(slices.Concat(a.typed, t.Matchers.List))...)
		}
	}
	slices.Sort(receivers)
	return slices.Compact(receivers)
}

// failureNotices returns the banners for the failing integrations, the red ones first. The last one counts
// those that have no banner of their own.
func (u *UI) failureNotices(failing []model.FailingIntegration) (out []failureNotice) {
	if len(failing) == 0 {
		return nil
	}
	critical := u.currentSnapshot().critical()
	running, failed := u.svc.Dispatcher.RunningConfig(), u.svc.Dispatcher.FailedKeys()
	for _, f := range failing {
		name := why.IntegrationNameAmong(running.Integrations[f.Receiver], f.Integration) + " of " + clip(f.Receiver)
		n := failureNotice{Kind: "warn", Since: f.Since.Time, Link: buildURL("notifications", "receiver", f.Receiver)}
		if f.Partly {
			n.Lead = name + " has truncated notifications or missed recipients"
			if f.TemplateFailed {
				n.Lead = name + " has had a failing template"
			}
			out = append(out, n)
			continue
		}
		retrying := retryingGroups(failed, f)
		if f.PassedTest {
			if len(retrying) > 0 {
				out = append(out, failureNotice{
					Kind: "warn",
					Lead: name + " has passed a test",
					Text: "Waiting notifications are retried now, unless a request still hangs. They then follow at its deadline.",
					Link: n.Link,
				})
			}
			continue
		}
		n.Lead = "Notifications to " + name + " have been failing"
		if f.Node != "" {
			n.Text = "The last attempt was on " + clip(f.Node) + ". "
		}
		if critical[routedGroup{receiver: f.Receiver}] || slices.ContainsFunc(retrying, func(g routedGroup) bool { return critical[g] }) {
			n.Kind = "crit"
		}
		if len(retrying) > 0 {
			n.Text += u.describeFallback(&running, f.Receiver, retrying) + "Firing alerts are retried."
		} else { // without retries, this node cannot tell whether the receiver has been repaired
			n.Lead, n.Since = "The last notification to "+name+" failed", time.Time{}
		}
		out = append(out, n)
	}
	slices.SortStableFunc(out, func(a, b failureNotice) int { return btoi(b.Kind == "crit") - btoi(a.Kind == "crit") })
	if more := len(out) - maxFailureNotices; more > 1 {
		rest := failureNotice{
			Kind: out[maxFailureNotices].Kind,
			Lead: "And " + wording.Thousands(more) + " more integrations have failures",
			Link: "notifications#r",
		}
		return append(out[:maxFailureNotices], rest)
	}
	return out
}

// criticalGroups returns the groups with a firing critical alert. It also has their receivers, with an empty key.
func criticalGroups(views []dispatcher.GroupView) map[routedGroup]bool {
	critical := make(map[routedGroup]bool)
	for i := range views {
		if g := why.NewGroup(&views[i]); !g.Held && g.Severity == alert.Critical {
			critical[routedGroup{g.View.Receiver, g.View.LedgerKey}] = true
			critical[routedGroup{receiver: g.View.Receiver}] = true
		}
	}
	return critical
}

// routedGroup identifies a group like its ID does. Every page has the banners, so they avoid the cost of that hash.
type routedGroup struct{ receiver, ledgerKey string }

func routedGroupOf(key model.DeliveryKey) (g routedGroup) {
	g.receiver, g.ledgerKey = key.Routed()
	return g
}

// retryingGroups returns the groups whose last attempt at the integration failed.
func retryingGroups(failed map[model.DeliveryKey]model.Millis, f model.FailingIntegration) (groups []routedGroup) {
	for key := range failed {
		if key.Receiver == f.Receiver && key.Integration == f.Integration {
			groups = append(groups, routedGroupOf(key))
		}
	}
	return groups
}

// describeFallback returns a sentence that counts how many of the groups reached a fallback, or "" if
// none did. That is the receiver's own fallback, or that of a rotation for which it is on call.
func (u *UI) describeFallback(running *dispatcher.RunningConfig, receiver string, groups []routedGroup) string {
	for _, from := range slices.Concat([]string{receiver}, slices.Sorted(maps.Keys(running.OnCall))) {
		fallback := running.Policies[from].Fallback
		if fallback == nil || from != receiver && running.OnCall[from] != receiver {
			continue
		}
		to, reached := cmp.Or(running.OnCall[fallback.To], fallback.To), make(map[routedGroup]bool)
		for e := range u.svc.Ledger.Entries() {
			if e.Key.Receiver == to && len(e.Must) > 0 {
				reached[routedGroupOf(e.Key)] = true
			}
		}
		n := 0
		for _, g := range groups {
			if reached[g] {
				n++
				delete(reached, g) // a group can have failed under several keys
			}
		}
		if n > 0 && to != receiver {
			return count(n, "group") + " went to " + clip(to) + " instead. "
		}
	}
	return ""
}
