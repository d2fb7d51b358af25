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

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
)

// checkForwarders reports a forwarding receiver that also has integrations, or that is the target
// of a fallback or an escalation. A forwarding receiver is notified again every few minutes (see
// addForwards), which would flood any person on the same receiver.
func (r *extensionsReader) checkForwarders() {
	for name, n := range r.pairs(r.w.doc.root, "receivers", maxEntries) {
		if at := receiverNode(r.mainRoot, name.Value); r.optional(n, "forward") != nil && at != r.mainRoot && hasIntegrations(at) {
			r.w.report(name, "the receiver %q forwards, so it cannot have integrations; move them to another receiver, and route to both with continue: true", name.Value)
		}
		for _, to := range r.steps[name.Value] {
			if r.optional(lookup(lookup(r.w.doc.root, "receivers"), to.Value), "forward") != nil {
				r.w.report(to, "the receiver %q forwards, so only a route may refer to it; name a receiver that has integrations", to.Value)
			}
		}
	}
}

// checkRemoteClusters runs the node-specific checks on the forwarding and partner settings.
func (c *checker) checkRemoteClusters(o Options) {
	for name, p := range c.extensions.Receivers {
		if p.Forward != nil {
			c.extWalker.checkRemoteCluster(lookup(lookup(lookup(c.extWalker.doc.root, "receivers"), name), "forward"), p.Forward.HTTPConfig, o)
		}
	}
	if p := c.extensions.Partner; p != nil {
		c.extWalker.checkRemoteCluster(lookup(c.extWalker.doc.root, "partner"), p.HTTPConfig, o)
	}
}

func (w *walker) checkRemoteCluster(n *yaml.Node, client *commoncfg.HTTPClientConfig, o Options) {
	if _, err := commoncfg.NewClientFromConfig(*client, "check"); err != nil && (unreadablePath(err) == "" || !o.NeedFiles && !o.Elsewhere) {
		w.report(n, "http_config: %v", err)
	}
	if o.OwnURL == nil || !o.NeedFiles {
		return
	}
	for _, to := range elements(lookup(n, "to")) {
		if u, err := url.Parse(to.Value); err == nil && o.OwnURL(u) {
			w.report(to, "%s is a node of this cluster; list the addresses of the other cluster", u.Host)
		}
	}
}

// addForwards adds the forwarding integrations, and shortens the intervals of their routes. A
// forwarded alert expires at the target cluster, so it must be posted again in time. With these
// intervals, that happens after at most a third of its lifetime (Forward.Valid).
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
		case !l.options.Elsewhere || unreadablePath(err) == "":
			return l.redactError(err)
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
	forward := notify.ForwardConfig{Labels: f.Labels, TTL: f.Valid, HTTP: *f.HTTPConfig}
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
		return l.redactError(fmt.Errorf("build the client for partner %q: %w", p.Name, err))
	}
	// Do not follow redirects: only the configured addresses are trusted to report which
	// notifications were sent.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	l.config.PartnerClient = client
	return nil
}

// RoutesHash returns a hash of the routes and their integrations, leaving out those that forward.
// Clusters with the same hash use the same keys for their notifications.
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
