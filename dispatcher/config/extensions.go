package config

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	commoncfg "github.com/prometheus/common/config"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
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
	// ResolveMuted overrides the default of Extensions.ResolvesMuted.
	ResolveMuted *bool `yaml:"resolve_muted"`
}

// incidentTypes keep an incident open until they get a resolved notification.
var incidentTypes = []string{"pagerduty", "opsgenie", "victorops", "incidentio", "jira"}

// ResolvesMuted reports whether the integration of key, if it has send_resolved, gets the
// resolved notification for alerts that were muted or routed elsewhere after it was notified.
func (e Extensions) ResolvesMuted(key model.DeliveryKey) bool {
	if set := e.Receivers[key.Receiver].ResolveMuted; set != nil {
		return *set && !notify.IsForward(key.Integration)
	}
	kind, _, _ := strings.Cut(key.Integration, "/")
	return slices.Contains(incidentTypes, kind)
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

// forwardsAlone complains of receivers that forward and share a group with people. Such a group
// repeats every few minutes: see addForwards.
func (r *reader) forwardsAlone() {
	for name, n := range r.pairs(r.doc.root, "receivers", maxEntries) {
		if at := receiverNode(r.main, name.Value); r.given(n, "forward") != nil && at != r.main && hasIntegrations(at) {
			r.complain(name, "the receiver %q forwards, so it cannot have integrations; move them to another receiver, and route to both with continue: true", name.Value)
		}
		for _, to := range r.steps[name.Value] {
			if r.given(lookup(lookup(r.doc.root, "receivers"), to.Value), "forward") != nil {
				r.complain(to, "the receiver %q forwards, and only a route can lead to it; name one that has integrations", to.Value)
			}
		}
	}
}

// sites checks the other clusters that tocsin.yml names, as far as only this node can.
func (c *check) sites(o Options) {
	for name, p := range c.extensions.Receivers {
		if p.Forward != nil {
			c.second.site(lookup(lookup(lookup(c.second.doc.root, "receivers"), name), "forward"), p.Forward.HTTPConfig, o)
		}
	}
	if p := c.extensions.Partner; p != nil {
		c.second.site(lookup(c.second.doc.root, "partner"), p.HTTPConfig, o)
	}
}

func (w *walker) site(n *yaml.Node, client *commoncfg.HTTPClientConfig, o Options) {
	if _, err := commoncfg.NewClientFromConfig(*client, "check"); err != nil && (unread(err) == "" || !o.NeedFiles && !o.Elsewhere) {
		w.complain(n, "http_config: %v", err)
	}
	if o.OwnURL == nil || !o.NeedFiles {
		return
	}
	for _, to := range elements(lookup(n, "to")) {
		if u, err := url.Parse(to.Value); err == nil && o.OwnURL(u) {
			w.complain(to, "%s is a node of this cluster; write the addresses of the other one", u.Host)
		}
	}
}

// addForwards gives the receivers that forward their integration, and shortens the intervals of
// their routes: the first tick after a quarter of valid is within a third of it.
func (l *loader) addForwards() error {
	c := l.config
	for name, r := range c.Receivers {
		f := c.Extensions.Receivers[name].Forward
		if f == nil {
			continue
		}
		switch i, err := f.build(name, l.buildOptions(name)); {
		case err == nil:
			r.Integrations = append(r.Integrations, i)
		case !l.options.Elsewhere || unread(err) == "":
			return l.masked(err)
		}
	}
	for r := range c.Routes.All() {
		if f := c.Extensions.Receivers[r.Receiver].Forward; f != nil {
			r.RepeatInterval, r.GroupInterval = min(r.RepeatInterval, f.Valid/4), min(r.GroupInterval, f.Valid/12)
		}
	}
	return nil
}

func (f *Forward) build(receiver string, o notify.Options) (*notify.Integration, error) {
	forward := notify.ForwardConfig{Labels: f.Labels, Valid: f.Valid, HTTP: *f.HTTPConfig}
	for _, to := range f.To {
		u, err := url.Parse(to)
		if err != nil {
			return nil, fmt.Errorf("build receiver %q: %w", receiver, err)
		}
		forward.To = append(forward.To, u)
	}
	return notify.BuildForward(receiver, forward, o)
}

func (l *loader) addPartner() error {
	p := l.config.Extensions.Partner
	if p == nil || l.options.Elsewhere {
		return nil
	}
	client, err := commoncfg.NewClientFromConfig(*p.HTTPConfig, "partner", commoncfg.WithDialContextFunc(l.options.Dial))
	if err != nil {
		return l.masked(fmt.Errorf("build the client for partner %q: %w", p.Name, err))
	}
	// Only the addresses in the configuration may say what was sent.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	l.config.PartnerClient = client
	return nil
}

// RoutesHash is a hash of the routes and integrations that notify people. Clusters with the same
// sum know each other's notifications by the same keys.
func (c *Config) RoutesHash() string {
	var lines []string
	for r := range c.Routes.All() {
		if c.Extensions.Receivers[r.Receiver].Forward != nil || c.Receivers[r.Receiver] == nil {
			continue
		}
		for _, i := range c.Receivers[r.Receiver].Integrations {
			lines = append(lines, fmt.Sprintln(r.LedgerKey(alert.Labels{}), r.GroupBy, r.GroupByAll, r.GroupWait, r.GroupInterval, r.RepeatInterval, r.Receiver, i.Identity()))
		}
	}
	slices.Sort(lines)
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(lines, ""))))
}
