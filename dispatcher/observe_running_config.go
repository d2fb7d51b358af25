package dispatcher

import (
	amcommon "github.com/prometheus/alertmanager/config/common"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// RunningConfig describes the running configuration, for display.
type RunningConfig struct {
	Routes       *route.Tree
	InhibitRules []amcommon.InhibitRule
	// Integrations holds the identities of each receiver's integrations.
	Integrations map[string][]string
	// NoResolved marks the integrations that want no resolved notifications. The key is
	// receiver/identity.
	NoResolved map[string]bool
	// ResolvesMuted marks the integrations that get resolved notifications even for muted alerts.
	ResolvesMuted map[string]bool
	// Policies holds the settings of tocsin.yml by receiver. It is shared and must not be modified.
	Policies map[string]config.Policy
	// OnCall holds the member who is on call now, by rotation.
	OnCall map[string]string
}

// MemberFor returns the member of a rotation who is notified of the groups of routeReceiver. That is
// the member on call, unless another stands in.
func (r RunningConfig) MemberFor(routeReceiver, name string) string {
	return escalation.ShiftFor(r.Policies, routeReceiver, name, func(name string) rotation.Shift {
		return rotation.Shift{Member: r.OnCall[name]}
	}).Member
}

// PublicName returns the notify.PublicName of a receiver's integration.
func (r RunningConfig) PublicName(receiver, identity string) string {
	return notify.PublicName(r.Integrations[receiver], identity)
}

// PublicNames returns the public names of a receiver's integrations. The result is never nil.
func (r RunningConfig) PublicNames(receiver string) []string {
	names := make([]string, len(r.Integrations[receiver]))
	for i, identity := range r.Integrations[receiver] {
		names[i] = r.PublicName(receiver, identity)
	}
	return names
}

// RunningConfig returns the running configuration, or the zero value before the first Apply.
func (d *Dispatcher) RunningConfig() RunningConfig {
	run := d.readyRun()
	if run == nil {
		return RunningConfig{}
	}
	r := RunningConfig{Routes: run.setup.Routes, InhibitRules: run.setup.InhibitRules, Integrations: make(map[string][]string), NoResolved: make(map[string]bool)}
	r.ResolvesMuted, r.Policies = make(map[string]bool), run.setup.Extensions.Receivers
	r.OnCall = make(map[string]string)
	for name, p := range r.Policies {
		if p.Rotation != nil {
			r.OnCall[name] = rotation.At(p.Rotation, d.opts.Overrides.Of(name), d.opts.Now()).Member
		}
	}
	for name, all := range run.setup.Receivers {
		for _, i := range all {
			r.Integrations[name] = append(r.Integrations[name], i.Identity())
			r.NoResolved[name+"/"+i.Identity()] = !i.SendResolved()
			r.ResolvesMuted[name+"/"+i.Identity()] = i.SendResolved() && run.setup.Extensions.ResolvesMuted(model.DeliveryKey{Receiver: name, Integration: i.Identity()})
		}
	}
	return r
}
