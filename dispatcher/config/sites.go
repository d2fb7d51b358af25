package config

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	commoncfg "github.com/prometheus/common/config"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify"
)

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
	forward := notify.Forward{Labels: f.Labels, Valid: f.Valid, HTTP: *f.HTTPConfig}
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
	client, err := commoncfg.NewClientFromConfig(*p.HTTPConfig, "partner", l.options.HTTP...)
	if err != nil {
		return l.masked(fmt.Errorf("build the client for partner %q: %w", p.Name, err))
	}
	// Only the addresses in the configuration may say what was sent.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	l.config.PartnerClient = client
	return nil
}

// RoutesSum is a hash of the routes and integrations that notify people. Clusters with the same
// sum know each other's notifications by the same keys.
func (c *Config) RoutesSum() string {
	var lines []string
	for r := range c.Routes.All() {
		if c.Extensions.Receivers[r.Receiver].Forward != nil || c.Receivers[r.Receiver] == nil {
			continue
		}
		for _, i := range c.Receivers[r.Receiver].Integrations {
			lines = append(lines, fmt.Sprintln(r.LedgerKey(nil), r.GroupBy, r.GroupByAll, r.GroupWait, r.GroupInterval, r.RepeatInterval, r.Receiver, i.Identity()))
		}
	}
	slices.Sort(lines)
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(lines, ""))))
}
