package dispatcher

import (
	"time"

	amcommon "github.com/prometheus/alertmanager/config/common"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// RunningConfig describes the running configuration, for display. It is shared and must not be modified.
type RunningConfig struct {
	Routes       *route.Tree
	InhibitRules []amcommon.InhibitRule
	// Integrations holds the identities of each receiver's integrations.
	Integrations map[string][]string
	// NoResolved marks the integrations that have send_resolved: false. The key is receiver/identity.
	NoResolved map[string]bool
	// ResolvesMuted marks the integrations that get resolved notifications even for muted alerts.
	ResolvesMuted map[string]bool
	// Policies holds the settings of tocsin.yml by receiver.
	Policies map[string]config.Policy
	// OnCall holds the member who is on call now, by rotation.
	OnCall map[string]string
}

// MemberFor returns the member of the named rotation that the groups of routeReceiver escalate to. That is the member
// on call or, if that person is also on call for routeReceiver and so was notified already, the next member.
func (r RunningConfig) MemberFor(routeReceiver, name string) string {
	return escalation.ShiftFor(r.Policies, routeReceiver, name, func(name string) rotation.Shift {
		return rotation.Shift{Member: r.OnCall[name]}
	}).Member
}

// Level is an escalation level of a route, as a new alert reaches it.
type Level struct {
	// Receiver is the receiver to notify. If it is notified as a member on call, Rotation names its rotation.
	Receiver, Rotation string
	// After counts from the alert's arrival.
	After time.Duration
}

// FirstLevels returns the escalation levels of rt that are notified first, with today's members on call.
func (r RunningConfig) FirstLevels(rt *route.Route) (first []Level) {
	for _, s := range escalation.Stages(r.Policies, rt.Receiver) {
		for _, t := range s.Triggers {
			isOnCall := t.Rotation == "" || t.Member == r.MemberFor(rt.Receiver, t.Rotation)
			if t.Fallback || t.IsFirstLine() || !isOnCall || len(r.Integrations[s.Receiver]) == 0 {
				continue
			}
			l := Level{Receiver: s.Receiver, After: rt.GroupWait + t.After} // the timer starts at the first tick
			if t.Member == s.Receiver {
				l.Rotation = t.Rotation
			}
			switch {
			case len(first) == 0 || l.After < first[0].After:
				first = []Level{l}
			case l.After == first[0].After && first[len(first)-1].Receiver != l.Receiver:
				first = append(first, l)
			}
		}
	}
	return first
}

// PublicName returns the name that users see for a receiver's integration; see notify.PublicName.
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
	r := run.description()
	r.OnCall = make(map[string]string)
	for name, p := range r.Policies {
		if p.Rotation != nil {
			r.OnCall[name] = rotation.At(p.Rotation, d.opts.Overrides.Of(name), d.opts.Now()).Member
		}
	}
	return r
}

// describe returns the parts of a RunningConfig that time doesn't change.
func (run *configRun) describe() RunningConfig {
	s := &run.setup
	r := RunningConfig{
		Routes: s.Routes, InhibitRules: s.InhibitRules, Policies: s.Extensions.Receivers,
		Integrations: make(map[string][]string), NoResolved: make(map[string]bool), ResolvesMuted: make(map[string]bool),
	}
	for name, all := range s.Receivers {
		for _, i := range all {
			key := name + "/" + i.Identity()
			r.Integrations[name] = append(r.Integrations[name], i.Identity())
			r.NoResolved[key] = !i.SendResolved()
			r.ResolvesMuted[key] = i.SendResolved() && s.Extensions.ResolvesMuted(model.DeliveryKey{Receiver: name, Integration: i.Identity()})
		}
	}
	return r
}
