package config

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/catalog"
	"tocsin/fsm/model"
)

// ExtensionsFile is the name of the file that configures Tocsin's own features. [Paths] says
// where it is.
const ExtensionsFile = "tocsin.yml"

// Extensions are the settings from tocsin.yml, with defaults filled in. The zero value means that
// there is no such file. All receivers and heartbeats that they name exist, and all durations are
// at least one second. The yaml tags define the valid keys.
type Extensions struct {
	// Messages selects the default templates: "tocsin", or "alertmanager" or "" for Alertmanager's.
	Messages string `yaml:"messages"`
	// TimeZone is the IANA name of the zone for the times in Tocsin's templates. "" means UTC.
	TimeZone string `yaml:"time_zone"`
	// Receivers maps receiver names to policies. Fallbacks and escalations never form a cycle.
	Receivers  map[string]Policy `yaml:"receivers"`
	Heartbeats []Heartbeat       `yaml:"heartbeats"`
	// Pings has at most one entry per receiver.
	Pings   []Ping   `yaml:"pings"`
	Partner *Partner `yaml:"partner"`
	Teams   Teams    `yaml:"teams"`
	Access  *Access  `yaml:"access"`
	Slack   Slack    `yaml:"slack"`

	Silences SilenceLimits `yaml:"silences"`
}

// Policy has the additional settings for one receiver.
type Policy struct {
	// Fallback is notified if notifications to the receiver keep failing.
	Fallback *Fallback `yaml:"fallback"`
	// Escalate lists the receivers to notify if the alerts remain unacknowledged. The steps are in
	// ascending order of their delays, and no receiver appears twice.
	Escalate []Step   `yaml:"escalate"`
	Limit    *Limit   `yaml:"limit"`
	Forward  *Forward `yaml:"forward"`
	// Rotation passes the receiver's notifications on to the member who is on call. It may be nil.
	Rotation *Rotation `yaml:"rotation"`
	// Buttons has no duplicates. A rotation's buttons also apply to its members that have none.
	Buttons []notify.Button `yaml:"buttons"`
	// ResolveMuted overrides the defaults of Extensions.ResolvesMuted and ClosesIncidents.
	ResolveMuted *bool `yaml:"resolve_muted"`
	// Form sends the payloads of the receiver's webhooks as forms instead of JSON.
	Form bool `yaml:"form"`
}

// ResolvesMuted reports whether an integration gets a resolved notification for alerts that it was
// notified of, and that were then muted. The result matters only if it has send_resolved.
//
// Webhooks do by default, because many of them feed an on-call tool. Those that send forms do not,
// because they place calls and send text messages, which muting must prevent.
func (e Extensions) ResolvesMuted(key model.DeliveryKey) bool {
	if e.Receivers[key.Receiver].ResolveMuted == nil && e.IsWebhook(key) {
		return true
	}
	return e.ClosesIncidents(key)
}

// IsWebhook reports whether an integration is a webhook that sends JSON. One that sends forms is more like a chat.
func (e Extensions) IsWebhook(key model.DeliveryKey) bool {
	return strings.HasPrefix(key.Integration, "webhook/") && !e.Receivers[key.Receiver].Form
}

// ClosesIncidents is like ResolvesMuted, but for alerts that were routed elsewhere.
func (e Extensions) ClosesIncidents(key model.DeliveryKey) bool {
	if override := e.Receivers[key.Receiver].ResolveMuted; override != nil {
		return *override && !notify.IsForward(key.Integration)
	}
	return catalog.Lookup(key.Integration).KeepsIncidents
}

// Step names another receiver, and the delay after which it is notified.
type Step struct {
	After time.Duration `yaml:"after"`
	To    string        `yaml:"to"`
}

// Fallback names the receiver to notify when an integration has failed for the duration After.
type Fallback struct {
	After time.Duration `yaml:"after"`
	To    string        `yaml:"to"`
	// Integrations lists the types of integration whose failure counts, such as "pagerduty". If it
	// is empty, all of them count.
	Integrations []string `yaml:"integrations"`
}

// Limit is a rate limit for the notifications of a receiver.
type Limit struct {
	// Messages is the number of notifications allowed in each period. It is at least 1.
	Messages int `yaml:"messages"`
	// Per is the length of the period.
	Per time.Duration `yaml:"per"`
	// Always selects the alerts that bypass the limit. If it is empty, critical alerts do.
	Always Matchers `yaml:"always"`
}

// Exempts reports whether an alert with these labels bypasses the limit.
func (l *Limit) Exempts(ls alert.Labels) bool {
	if l.Always.Empty() {
		return ls.Severity() == alert.Critical
	}
	return l.Always.Match(ls)
}

// Forward posts a receiver's alerts to another cluster.
type Forward struct {
	// To lists the URLs of the target's nodes, without credentials or a trailing slash.
	To []string `yaml:"to"`
	// Labels are added to alerts that lack them.
	Labels map[string]string `yaml:"labels"`
	// Valid is the lifetime of a forwarded alert: how long it keeps firing at the target without
	// being posted again. The default is 15m.
	Valid time.Duration `yaml:"valid"`
	// HTTPConfig is never nil. Its paths are relative to Options.ExtensionsDir.
	HTTPConfig *commoncfg.HTTPClientConfig `yaml:"http_config"`
}

// Heartbeat is a signal that must arrive regularly.
type Heartbeat struct {
	Name string `yaml:"name"`
	// Matchers select the alert that serves as the signal. If they are empty, the signal is an HTTP
	// request.
	Matchers Matchers `yaml:"matchers"`
	// By lists label names. Each combination of their values is watched separately.
	By []string `yaml:"by"`
	// After is how long the signal may be missing. The default is 5m.
	After time.Duration `yaml:"after"`
	// Labels are added to the HeartbeatLost alert.
	Labels map[string]string `yaml:"labels"`
}

// HeartbeatLost is the name of the alert for a lost heartbeat. HeartbeatLabel is the label of that
// alert that holds the heartbeat's name.
const (
	HeartbeatLost  = "HeartbeatLost"
	HeartbeatLabel = "heartbeat"
)

// Ping notifies a receiver regularly, so that an external service can alert when the notifications
// stop.
type Ping struct {
	Receiver string `yaml:"receiver"`
	// Every is the interval. The default is 1m.
	Every time.Duration `yaml:"every"`
	// Heard lists names of heartbeats, and Delivers lists names of receivers. Pings stop while any
	// of these heartbeats is lost or any of these receivers is failing.
	Heard    []string `yaml:"heard"`
	Delivers []string `yaml:"delivers"`
}

// Partner is a second cluster that receives the same alerts.
type Partner struct {
	Name string `yaml:"name"`
	// To and HTTPConfig have the same meaning as in the Forward type.
	To         []string                    `yaml:"to"`
	HTTPConfig *commoncfg.HTTPClientConfig `yaml:"http_config"`
	// Home selects the alerts for which this cluster sends notifications without waiting for the
	// partner. It has at least one matcher.
	Home Matchers `yaml:"home"`
	// After is how long notifications for all other alerts are delayed if the partner is
	// unreachable. The default is 1m.
	After time.Duration `yaml:"after"`
}

// Matchers is a list of matchers that must all match. An empty list matches every alert.
type Matchers struct {
	// List has the matchers as they were written. It must not be modified.
	List labels.Matchers
	set  match.Set
}

// Empty reports whether there are no matchers.
func (m Matchers) Empty() bool { return len(m.List) == 0 }

// String formats the matchers in braces.
func (m Matchers) String() string { return m.List.String() }

// Match reports whether all matchers match ls.
func (m Matchers) Match(ls alert.Labels) bool { return m.set.Match(ls) }

// NewMatchers compiles list.
func NewMatchers(list ...*labels.Matcher) Matchers {
	return Matchers{List: list, set: match.NewSet(list)}
}

// Excludes reports whether it is certain that no alert matches both m and the list.
func (m Matchers) Excludes(list labels.Matchers) bool {
	return match.Disjoint(m.set, match.NewSet(list))
}

// targets returns the receivers of all fallbacks, escalations, rotations and pings. They are notified
// even if no route leads to them.
func (e *Extensions) targets() []string {
	var names []string
	for _, p := range e.Receivers {
		if p.Fallback != nil {
			names = append(names, p.Fallback.To)
		}
		if p.Rotation != nil {
			names = append(names, p.Rotation.Members...)
		}
		for _, s := range p.Escalate {
			names = append(names, s.To)
		}
	}
	for _, p := range e.Pings {
		names = append(names, p.Receiver)
	}
	return names
}

// dropReceiver removes the settings that name a receiver, and keeps all others. The remaining members
// of a rotation share its shifts.
func (e *Extensions) dropReceiver(gone string) {
	isGone := func(name string) bool { return name == gone }
	delete(e.Receivers, gone)
	for name, p := range e.Receivers {
		if p.Fallback != nil && isGone(p.Fallback.To) {
			p.Fallback = nil
		}
		p.Escalate = slices.DeleteFunc(p.Escalate, func(s Step) bool { return isGone(s.To) })
		if p.Rotation != nil {
			p.Rotation.Members = slices.DeleteFunc(p.Rotation.Members, isGone)
			if len(p.Rotation.Members) == 0 {
				p.Rotation = nil
			}
		}
		e.Receivers[name] = p
	}
	e.Pings = slices.DeleteFunc(e.Pings, func(p Ping) bool { return isGone(p.Receiver) })
	for i, p := range e.Pings {
		e.Pings[i].Delivers = slices.DeleteFunc(p.Delivers, isGone)
	}
}

// clients returns all HTTP client settings.
func (e *Extensions) clients() []*commoncfg.HTTPClientConfig {
	var all []*commoncfg.HTTPClientConfig
	for _, p := range e.Receivers {
		if p.Forward != nil {
			all = append(all, p.Forward.HTTPConfig)
		}
	}
	if e.Partner != nil {
		all = append(all, e.Partner.HTTPConfig)
	}
	return all
}
