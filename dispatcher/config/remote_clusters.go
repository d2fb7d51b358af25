package config

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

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
			r.w.report(name, "the receiver %q forwards, so it cannot have integrations; "+
				"move them to another receiver, and route to both with continue: true", name.Value)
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
			c.extWalker.rejectOwnURLs(c.extWalker.forwardNode(name), o)
		}
	}
	if c.extensions.Partner != nil {
		c.extWalker.rejectOwnURLs(lookup(c.extWalker.doc.root, "partner"), o)
	}
}

// forwardNode returns the forward settings of a receiver in tocsin.yml.
func (w *walker) forwardNode(receiver string) *yaml.Node {
	return lookup(lookup(lookup(w.doc.root, "receivers"), receiver), "forward")
}

// rejectOwnURLs reports the addresses below n that point to this node. Alerts that a cluster forwards
// to itself would never resolve.
func (w *walker) rejectOwnURLs(n *yaml.Node, o Options) {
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
		i, err := f.build(name, l.buildOptions(name))
		if err != nil {
			return Problems{{File: ExtensionsFile, Message: l.checker.redact(err.Error())}}
		}
		r.Integrations = append(r.Integrations, i)
		w := l.checker.extWalker
		l.depend(w, w.forwardNode(name), f.HTTPConfig, dependency{receiver: name, name: "forward", identity: i.Identity(), build: i.BuildError})
	}
	for r := range c.Routes.All() {
		if f := c.Extensions.Receivers[r.Receiver].Forward; f != nil {
			r.RepeatInterval = min(r.RepeatInterval, f.Valid/4)
			r.GroupInterval = min(r.GroupInterval, f.Valid/12)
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
	return notify.BuildForward(receiver, forward, o), nil
}

// addPartner builds the client for the partner cluster, if there is one.
func (l *loader) addPartner() {
	p := l.config.Extensions.Partner
	if p == nil {
		return
	}
	dial := commoncfg.WithDialContextFunc(l.options.Dial)
	transport := &lazyTransport{build: func() (http.RoundTripper, error) {
		return commoncfg.NewRoundTripperFromConfig(*p.HTTPConfig, "partner", dial)
	}}
	l.config.PartnerClient = &http.Client{
		Transport: transport,
		// Do not follow redirects: only the configured addresses are trusted to report which
		// notifications were sent.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	w := l.checker.extWalker
	l.depend(w, lookup(w.doc.root, "partner"), p.HTTPConfig, dependency{name: "partner", build: func() error {
		_, err := transport.get()
		return err
	}})
}

// lazyTransport builds its transport when it is needed, so that a missing certificate fails only the
// requests, and only until the file appears. It is safe for concurrent use.
type lazyTransport struct {
	build func() (http.RoundTripper, error)
	built atomic.Pointer[http.RoundTripper]
}

func (t *lazyTransport) get() (http.RoundTripper, error) {
	if t.built.Load() == nil {
		next, err := t.build()
		if err != nil {
			return nil, err
		}
		t.built.CompareAndSwap(nil, &next)
	}
	return *t.built.Load(), nil
}

// RoundTrip implements http.RoundTripper.
func (t *lazyTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	next, err := t.get()
	if err != nil {
		return nil, err
	}
	return next.RoundTrip(req)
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
			lines = append(lines, fmt.Sprintln(r.LedgerKey(alert.Labels{}), r.GroupBy,
				r.GroupByAll, r.GroupWait, r.GroupInterval, r.RepeatInterval, r.Receiver, i.Identity()))
		}
	}
	slices.Sort(lines)
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(lines, ""))))
}
