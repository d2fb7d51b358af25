package config

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	"gopkg.in/yaml.v3"
)

// Defaults for tocsin.yml.
const (
	defaultHeartbeatAfter = 5 * time.Minute
	defaultPingEvery      = time.Minute
	defaultForwardValid   = 15 * time.Minute
	defaultPartnerAfter   = time.Minute
)

// Limits for tocsin.yml. maxEntries applies to every list and mapping without a specific limit.
const (
	maxExtensionsBytes = 256 << 10
	maxEntries         = 1000
	maxSteps           = 10
	maxAddresses       = 16
	maxLabels          = 32
	maxMessages        = 10_000
)

// extensionsReader builds Extensions from tocsin.yml. Its walker has already checked keys and
// types. A value that failed those checks is treated as absent, and is not reported again.
type extensionsReader struct {
	w *walker
	// mainRoot is the root of the main file. If it is nil, all receivers are assumed to exist.
	mainRoot *yaml.Node
	// steps maps each receiver to the nodes that name its fallback and escalation receivers.
	steps map[string][]*yaml.Node
	teams Teams
}

// readExtensions parses and checks tocsin.yml.
func (c *checker) readExtensions(text []byte) {
	name := ExtensionsPath(c.name)
	if len(text) > maxExtensionsBytes {
		c.parseProblems = append(c.parseProblems, tooLarge(name, len(text), maxExtensionsBytes))
		return
	}
	if isBlank(text) {
		return
	}
	d, problems := newDocument(name, text)
	c.parseProblems = append(c.parseProblems, problems...)
	if d == nil {
		return
	}
	r := extensionsReader{w: newWalker(c.ctx, d), steps: make(map[string][]*yaml.Node)}
	if c.walker != nil {
		r.mainRoot = c.walker.doc.root
	}
	r.w.decodeAs = decodeAs
	r.w.visit(position{node: d.root, typ: extensionsType})
	r.w.reportSecondDocument(text)
	c.extWalker, c.extensions = r.w, r.readAll(d.root)
	c.targets = c.extensions.targets()
}

func (r *extensionsReader) readAll(root *yaml.Node) Extensions {
	r.teams = r.readTeams(root)
	e := Extensions{Receivers: make(map[string]Policy), Teams: r.teams}
	for name, n := range r.pairs(root, "receivers", maxEntries) {
		if r.teams.byPrefix(name.Value) == nil {
			r.receiver(name)
		} else if key, _ := pair(n, "forward"); key != nil {
			r.w.report(key, "a team's receiver cannot forward; use one of %s", MainFile)
		}
		e.Receivers[name.Value] = r.policy(name.Value, n)
	}
	r.checkCycles()
	r.checkForwarders()
	for _, n := range r.items(root, "heartbeats", maxEntries) {
		e.Heartbeats = append(e.Heartbeats, r.heartbeat(n))
	}
	heartbeats := r.w.uniqueNames([]string{"heartbeats"}, "heartbeat")
	var pinged []*yaml.Node
	for _, n := range r.items(root, "pings", maxEntries) {
		e.Pings = append(e.Pings, r.ping(n, heartbeats))
		pinged = append(pinged, r.optional(n, "receiver"))
	}
	r.checkUnique(pinged)
	if n := r.optional(root, "partner"); n != nil {
		e.Partner = r.partner(n)
	}
	return e
}

func (r *extensionsReader) policy(name string, n *yaml.Node) Policy {
	p := Policy{Escalate: r.escalation(name, r.items(n, "escalate", maxSteps))}
	if n := r.optional(n, "fallback"); n != nil {
		step := r.step(name, n)
		p.Fallback = &step
	}
	p.ResolveMuted = valueOf[*bool](r.optional(n, "resolve_muted"))
	if n := r.optional(n, "limit"); n != nil {
		p.Limit = r.limit(n)
	}
	if n := r.optional(n, "forward"); n != nil {
		p.Forward = &Forward{
			To: r.urls(n), Labels: r.labels(n), HTTPConfig: r.client(n),
			Valid: r.duration(r.optional(n, "valid"), defaultForwardValid),
		}
	}
	return p
}

func (r *extensionsReader) escalation(from string, list []*yaml.Node) []Step {
	var steps []Step
	var targets []*yaml.Node
	for i, n := range list {
		s := r.step(from, n)
		if i > 0 && s.After != 0 && s.After <= steps[i-1].After {
			r.w.report(lookup(n, "after"), "every step counts from the first notification; make this one later than the %s before it", lookup(list[i-1], "after").Value)
		}
		steps, targets = append(steps, s), append(targets, r.optional(n, "to"))
	}
	r.checkUnique(targets)
	return steps
}

func (r *extensionsReader) step(from string, n *yaml.Node) Step {
	s := Step{After: r.duration(r.required(n, "after", "15m"), 0)}
	if to := r.required(n, "to", "RECEIVER"); to != nil {
		s.To, r.steps[from] = to.Value, append(r.steps[from], to)
		if t := r.teams.byPrefix(from); t == nil || !t.Owns(s.To) { // a step within one team is checked with the team's file
			r.target(to)
		}
	}
	return s
}

// checkCycles reports each step that closes a cycle.
func (r *extensionsReader) checkCycles() {
	done := make(map[string]bool)
	var follow func(path []string)
	follow = func(path []string) {
		from := path[len(path)-1]
		if done[from] {
			return
		}
		for _, to := range r.steps[from] {
			if i := slices.Index(path, to.Value); i >= 0 {
				r.w.report(to, "this creates a cycle, %s → %s; name another receiver", strings.Join(path[i:], " → "), to.Value)
				continue
			}
			follow(append(path, to.Value))
		}
		done[from] = true
	}
	for name := range r.pairs(r.w.doc.root, "receivers", maxEntries) {
		follow([]string{name.Value})
	}
}

func (r *extensionsReader) limit(n *yaml.Node) *Limit {
	l := &Limit{
		Per:    r.duration(r.required(n, "per", "10m"), 0),
		Always: newMatchers(&labels.Matcher{Type: labels.MatchEqual, Name: "severity", Value: "critical"}),
	}
	if at := r.required(n, "messages", "30"); at != nil {
		if l.Messages = valueOf[int](at); l.Messages < 1 || l.Messages > maxMessages {
			r.w.report(at, "messages: write a number from 1 to %d", maxMessages)
		}
	}
	if r.optional(n, "always") != nil {
		l.Always = r.requiredMatchers(n, "always", `[severity="critical"]`)
	}
	return l
}

func (r *extensionsReader) heartbeat(n *yaml.Node) Heartbeat {
	h := Heartbeat{
		Name: r.name(r.required(n, "name", "prometheus")), Labels: r.labels(n),
		After: r.duration(r.optional(n, "after"), defaultHeartbeatAfter),
	}
	if lookup(n, "matchers") != nil {
		h.Matchers = r.requiredMatchers(n, "matchers", `[alertname="Watchdog"]`)
	} else if key, _ := pair(n, "by"); key != nil {
		r.w.report(key, "a heartbeat without matchers is sent over HTTP and has no labels; add matchers or remove by")
	}
	names := slices.Clone(r.items(n, "by", maxLabels))
	for _, label := range names {
		h.By = append(h.By, r.label(label))
	}
	for label := range r.pairs(n, "labels", maxLabels) {
		names = append(names, label)
	}
	r.checkUnique(names)
	for _, label := range names {
		if label.Value == "alertname" || label.Value == HeartbeatLabel {
			r.w.report(label, "the alert %s sets the label %s itself; remove it here", HeartbeatLost, label.Value)
		}
	}
	return h
}

func (r *extensionsReader) ping(n *yaml.Node, heartbeats []string) Ping {
	p := Ping{Receiver: r.target(r.required(n, "receiver", "RECEIVER")), Every: r.duration(r.optional(n, "every"), defaultPingEvery)}
	for _, name := range r.items(n, "heard", maxEntries) {
		if !slices.Contains(heartbeats, name.Value) {
			r.w.report(name, "there is no heartbeat %q%s", name.Value, cmp.Or(didYouMean(name.Value, heartbeats), "; add it under heartbeats"))
		}
		p.Heard = append(p.Heard, name.Value)
	}
	for _, name := range r.items(n, "delivers", maxEntries) {
		if name.Value == p.Receiver {
			r.w.report(name, "after one outage of %s its pings would never start again; remove it from delivers", name.Value)
		}
		p.Delivers = append(p.Delivers, r.target(name))
	}
	return p
}

func (r *extensionsReader) partner(n *yaml.Node) *Partner {
	return &Partner{
		Name: r.name(r.required(n, "name", "us")), To: r.urls(n), HTTPConfig: r.client(n),
		Home:  r.requiredMatchers(n, "home", `[region="eu"]`),
		After: r.duration(r.optional(n, "after"), defaultPartnerAfter),
	}
}

// receiver returns the name at n, and checks that the main file defines it.
func (r *extensionsReader) receiver(n *yaml.Node) string {
	if t := r.teams.byPrefix(n.Value); t != nil {
		r.w.report(n, "only receivers of the team %s may refer to %q; name a receiver of %s", t.Name, n.Value, MainFile)
	} else if r.mainRoot != nil && receiverNode(r.mainRoot, n.Value) == r.mainRoot {
		var names []string
		for _, e := range elements(lookup(r.mainRoot, "receivers")) {
			names = append(names, valueOf[string](lookup(e, "name")))
		}
		r.w.report(n, "there is no receiver %q%s", n.Value, cmp.Or(didYouMean(n.Value, names), "; add it to the receivers of "+MainFile))
	}
	return n.Value
}

// target is like receiver, but also checks that the receiver notifies someone. n may be nil.
func (r *extensionsReader) target(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	forwards := r.optional(lookup(lookup(r.w.doc.root, "receivers"), n.Value), "forward") != nil
	if at := receiverNode(r.mainRoot, n.Value); at != r.mainRoot && !hasIntegrations(at) && !forwards {
		r.w.report(n, "the receiver %q has no integrations, so it notifies nobody; add one in %s or name another receiver", n.Value, MainFile)
	}
	return r.receiver(n)
}

func hasIntegrations(receiver *yaml.Node) bool {
	for i := 0; i+1 < len(receiver.Content); i += 2 {
		if _, ok := integrationKey(receiver.Content[i].Value); ok && len(receiver.Content[i+1].Content) > 0 {
			return true
		}
	}
	return false
}
