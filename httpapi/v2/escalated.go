package v2

import (
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm/model"
)

// escalationSources returns the route receivers that can escalate or fall back to a receiver that
// the filter matches. It is empty without such rules in tocsin.yml, so the filter then works as in
// Alertmanager.
func (a *API) escalationSources(f *receiverFilter) map[string]bool {
	if f.isEmpty() {
		return nil
	}
	policies, sources := a.svc.Dispatcher.RunningConfig().Policies, make(map[string]bool)
	for name := range policies {
		if slices.ContainsFunc(escalation.Stages(policies, name), func(s escalation.Stage) bool { return f.matches(s.Receiver) }) {
			sources[name] = true
		}
	}
	return sources
}

// escalatedAlerts returns the alerts of the groups that were escalated or fell back to a receiver
// that the filter matches.
func (a *API) escalatedAlerts(f *receiverFilter) map[model.AlertHash]bool {
	sources := a.escalationSources(f)
	if len(sources) == 0 {
		return nil
	}
	escalated := a.svc.Why.EscalatedTo(a.svc.Ledger.Entries(), f.matches)
	alerts := make(map[model.AlertHash]bool)
	for _, g := range a.svc.Dispatcher.Groups(dispatcher.GroupFilter{Receiver: func(name string) bool { return sources[name] }}) {
		if escalated(&g) {
			for _, x := range g.Alerts {
				alerts[x.Alert.Hash] = true
			}
		}
	}
	return alerts
}
