package config

import (
	"cmp"
	"maps"
	"slices"
	"time"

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
	// steps maps each receiver to the nodes that name its members, fallback and escalation receivers.
	steps map[string][]*yaml.Node
	teams Teams
	// missing has the nodes that name a receiver which the main file lacks.
	missing []*yaml.Node
	// ambiguous has the nodes of the limits that are ignored; see skipsAmbiguous.
	ambiguous []*yaml.Node
}

// readExtensions parses and checks the tocsin.yml that belongs to the main file.
func (c *checker) readExtensions(text []byte) {
	c.readExtensionsAs(Paths{Main: c.name}.ExtensionsPath(), text)
}

// readExtensionsAs parses and checks tocsin.yml. name is the file name to use in the problems.
func (c *checker) readExtensionsAs(name string, text []byte) {
	if len(text) > maxExtensionsBytes {
		c.parseProblems = append(c.parseProblems, tooLarge(name, len(text), maxExtensionsBytes))
		return
	}
	if isBlank(text) {
		return
	}
	d, problems := newLimitedDocument(name, text, ownLimits)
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
	r.w.reportSecondDocument()
	c.extWalker, c.extensions = r.w, r.readAll(d.root)
	for _, n := range r.missing {
		d := Defect{Receiver: n.Value, kind: unusableSetting, cause: "missing"}
		c.addDefect(r.w, n, d, "there is no receiver %q%s", n.Value, r.missingAdvice(n.Value))
		c.extensions.dropReceiver(n.Value)
	}
	for _, n := range r.ambiguous {
		c.addDefect(r.w, n, Defect{kind: ignoredSetting, cause: n.Value},
			"the limit %s is ambiguous, and has no effect; %s", n.Value, numberAdvice)
	}
	for _, key := range r.w.removedKeys {
		c.addDefect(r.w, key, Defect{kind: ignoredSetting, cause: key.Value},
			"the key %s is not supported, and has no effect; remove it", key.Value)
	}
	if len(r.w.problems) > 0 {
		c.parseProblems = append(c.parseProblems, findOddSpace(name, text)...)
	}
	c.targets = c.extensions.targets()
	if c.walker != nil {
		c.checkForms(&c.extensions, "")
	}
}

func (r *extensionsReader) readAll(root *yaml.Node) Extensions {
	r.teams = r.readTeams(root)
	e := Extensions{Receivers: make(map[string]Policy), Teams: r.teams, Access: r.access(root)}
	e.Messages, e.TimeZone = r.messages(root), r.timeZone(root)
	e.Slack, e.Silences = r.slack(root), r.silenceLimits(root)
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
	r.checkRotations()
	for _, n := range r.items(root, "heartbeats", maxEntries) {
		e.Heartbeats = append(e.Heartbeats, r.heartbeat(n))
	}
	heartbeats := slices.Sorted(maps.Keys(r.w.uniqueNames([]string{"heartbeats"}, "heartbeat")))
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
		p.Fallback = r.fallback(name, n)
	}
	if n := r.optional(n, "rotation"); n != nil {
		p.Rotation = r.rotation(name, n)
	}
	p.Buttons = r.buttons(name, n)
	p.ResolveMuted = valueOf[*bool](r.optional(n, "resolve_muted"))
	p.Form = valueOf[bool](r.optional(n, "form"))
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

func (r *extensionsReader) limit(n *yaml.Node) *Limit {
	l := &Limit{Per: r.duration(r.required(n, "per", "10m"), 0)}
	if at := r.required(n, "messages", "30"); r.skipsAmbiguous(at) {
		return nil
	} else if at != nil {
		l.Messages = valueOf[int](at)
		if l.Messages < 1 || l.Messages > maxMessages {
			r.w.report(at, "messages: write a number from 1 to %d", maxMessages)
		}
	}
	if r.optional(n, "always") != nil {
		l.Always = r.requiredMatchers(n, "always", `[severity="critical"]`)
	}
	return l
}

// skipsAmbiguous reports whether the limit at n, which may be nil, must be ignored, and records it if so.
// Such a limit is only a defect, because a stored version may have one.
func (r *extensionsReader) skipsAmbiguous(n *yaml.Node) bool {
	if n == nil || !isMisreadNumber(n) {
		return false
	}
	r.ambiguous = append(r.ambiguous, n)
	return true
}

func (r *extensionsReader) partner(n *yaml.Node) *Partner {
	return &Partner{
		Name: r.name(r.required(n, "name", "us")), To: r.urls(n), HTTPConfig: r.client(n),
		Home:  r.requiredMatchers(n, "home", `[region="eu"]`),
		After: r.duration(r.optional(n, "after"), defaultPartnerAfter),
	}
}

// receiver returns the name at n, and records it if the main file does not define it.
func (r *extensionsReader) receiver(n *yaml.Node) string {
	if t := r.teams.byPrefix(n.Value); t != nil {
		r.w.report(n, "only receivers of the team %s may refer to %q; name a receiver of %s", t.Name, n.Value, MainFile)
	} else if r.mainRoot != nil && receiverNode(r.mainRoot, n.Value) == r.mainRoot {
		r.missing = append(r.missing, n)
	}
	return n.Value
}

// missingAdvice returns the likely fix for a receiver that the main file lacks.
func (r *extensionsReader) missingAdvice(receiver string) string {
	var names []string
	for _, e := range elements(lookup(r.mainRoot, "receivers")) {
		names = append(names, valueOf[string](lookup(e, "name")))
	}
	return cmp.Or(DidYouMean(receiver, names), "; add it to the receivers of "+MainFile)
}

// target is like the receiver method, but also checks that the named receiver has an integration or
// forwards. n may be nil.
func (r *extensionsReader) target(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	forwards := r.optional(lookup(lookup(r.w.doc.root, "receivers"), n.Value), "forward") != nil
	switch at := receiverNode(r.mainRoot, n.Value); {
	case at == r.mainRoot || hasIntegrations(at) || forwards:
	case r.rotationNode(n.Value) != nil:
		r.w.report(n, "the rotation %q has no integrations of its own, and its members don't count here; name another receiver", n.Value)
	default:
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
