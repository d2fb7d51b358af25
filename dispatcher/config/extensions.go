package config

import (
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/match"
)

// ExtensionsFile is the name of the file beside the main one that has what only Tocsin does.
const ExtensionsFile = "tocsin.yml"

// Extensions are what tocsin.yml says, with the defaults filled in; zero without the file.
// Every receiver and heartbeat that they name exists, and no duration is below a second.
// The tags are the keys that the file may have.
type Extensions struct {
	// Receivers are by the receiver's name. Their steps make no circle.
	Receivers  map[string]Policy `yaml:"receivers"`
	Heartbeats []Heartbeat       `yaml:"heartbeats"`
	// Pings each have another receiver.
	Pings   []Ping   `yaml:"pings"`
	Partner *Partner `yaml:"partner"`
	Teams   Teams    `yaml:"teams"`
}

// Policy is what is done for one receiver beyond notifying it.
type Policy struct {
	// Fallback is notified when nothing gets through.
	Fallback *Step `yaml:"fallback"`
	// Escalate are notified while nobody acknowledges. After ascends, and no To comes twice.
	Escalate []Step   `yaml:"escalate"`
	Limit    *Limit   `yaml:"limit"`
	Forward  *Forward `yaml:"forward"`
}

// Step is a further receiver, and after how long it is notified.
type Step struct {
	After time.Duration `yaml:"after"`
	To    string        `yaml:"to"`
}

// Limit bounds the notifications of a receiver: at most Messages (1 or more) within Per.
type Limit struct {
	Messages int           `yaml:"messages"`
	Per      time.Duration `yaml:"per"`
	// Always are the alerts that never wait; by default severity="critical". Never empty.
	Always Matchers `yaml:"always"`
}

// Forward posts a receiver's alerts to another cluster.
type Forward struct {
	// To are the URLs of its nodes, without credentials and without a slash at the end.
	To []string `yaml:"to"`
	// Labels are added to alerts that lack them.
	Labels map[string]string `yaml:"labels"`
	// Valid is how long a posted alert fires there; 15m by default.
	Valid time.Duration `yaml:"valid"`
	// HTTPConfig is never nil. Its paths start from Options.BaseDir.
	HTTPConfig *commoncfg.HTTPClientConfig `yaml:"http_config"`
}

// Heartbeat is something that has to be heard again and again.
type Heartbeat struct {
	Name string `yaml:"name"`
	// Matchers find the alert that is the beat. Empty: the heartbeat is called by HTTP.
	Matchers Matchers `yaml:"matchers"`
	// By are the labels whose values are each watched by themselves.
	By []string `yaml:"by"`
	// After is how long it may go unheard; 5m by default.
	After time.Duration `yaml:"after"`
	// Labels are added to the alert that says that it is lost.
	Labels map[string]string `yaml:"labels"`
}

// The alert that says that a heartbeat is lost has this name, and the heartbeat's in this label.
const (
	HeartbeatLost  = "HeartbeatLost"
	HeartbeatLabel = "heartbeat"
	// LastBeatAnnotation names the last beat before the loss. Only an alert that has it is a loss.
	LastBeatAnnotation = "tocsin_last_beat"
)

// Ping notifies a receiver regularly, so that an outside service pages when that stops.
type Ping struct {
	Receiver string `yaml:"receiver"`
	// Every is 1m by default.
	Every time.Duration `yaml:"every"`
	// Heard are heartbeats and Delivers are receivers: pings stop while one of them fails.
	Heard    []string `yaml:"heard"`
	Delivers []string `yaml:"delivers"`
}

// Partner is a second cluster that gets the same alerts.
type Partner struct {
	Name string `yaml:"name"`
	// To and HTTPConfig are as in Forward.
	To         []string                    `yaml:"to"`
	HTTPConfig *commoncfg.HTTPClientConfig `yaml:"http_config"`
	// Home are the alerts that this cluster notifies at once. Never empty.
	Home Matchers `yaml:"home"`
	// After is how long the others wait for a partner that is not heard; 1m by default.
	After time.Duration `yaml:"after"`
}

// Matchers must all match. Without any, every alert matches.
type Matchers struct {
	match.Set
	// List is what Set was compiled from.
	List labels.Matchers
}

// Empty reports whether there are none.
func (m Matchers) Empty() bool { return len(m.List) == 0 }

// String is the matchers in braces.
func (m Matchers) String() string { return m.List.String() }

func newMatchers(list ...*labels.Matcher) Matchers {
	return Matchers{Set: match.NewSet(list), List: list}
}

// targets are the receivers that are notified without a route.
func (e *Extensions) targets() []string {
	var names []string
	for _, p := range e.Receivers {
		if p.Fallback != nil {
			names = append(names, p.Fallback.To)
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

// clients are all HTTP settings.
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
