package sim_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/httpapi/apitypes"
)

// TestOnCall runs random sequences of alerts, acknowledgements, silences, inhibitions, failing
// receivers, handovers, overrides, configuration changes and restarts. It compares what the nodes
// tell the person on call with the receivers' logs and with its own list of actions:
//
//   - Every timer that why shows comes true, and no other notification arrives, within the limits that
//     "tocsin help why" states (oncall_predictions_test.go).
//   - Every statement of why and of the report about the past is true, and none is missing
//     (oncall_past_test.go).
//   - No escalation is early, and an alert that flaps escalates (oncall_escalations_test.go).
//   - Every link in a notification opens its alerts (oncall_links_test.go).
//   - Every alert that needs attention reaches the member of a rotation who is on call, and no
//     member who is off call (oncall_rotations_test.go).
//   - Neither the route's receiver nor its member on call is told that a group has resolved while it
//     has an unmuted firing alert (oncall_resolved_test.go).
//   - A press on a button acknowledges or silences exactly the alerts of its message. A forged,
//     repeated or outdated one changes nothing (oncall_buttons_test.go).
func TestOnCall(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		n := newShift(sim)
		defer n.receivers.Close()
		defer n.chat.server.Close()
		n.flap()
		n.toggle(n.alerts[0])
		n.respondPromptly()
		n.stayQuiet(max(dutyTime+2*time.Second, teamToLeads))
		for range 3 {
			n.toggleAlert()
		}
		for range shiftActions {
			n.stayQuiet(oneOf(sim, []time.Duration{1, 3, 6, 15, 35, 80})*time.Second + sim.randomDuration(time.Second))
			n.checkPast(n.anyNode())
			n.checkLinks()
			n.checkOffCallIsLeftAlone()
			n.checkNoEarlyEscalation()
			if sim.rng.IntN(2) == 0 {
				n.pressButton()
			}
			n.act()
		}
		n.stayQuiet(shiftRepeat)
		if n.checked.countdowns == 0 {
			n.provokeCountdown()
		}
		n.checkPast(n.site.machines...)
		n.checkLinks()
		n.checkOffCallIsLeftAlone()
		n.checkNoEarlyEscalation()
		n.logf("checked %+v", n.checked)
		if c := n.checked; c.countdowns == 0 || c.statements == 0 || c.links == 0 || c.duties == 0 || c.presses == 0 {
			n.fail("one of the checks never ran: %+v", c)
		}
	})
}

// The timing of the configuration. Few of the durations are multiples of another, so that events
// meet in many orders.
const (
	shiftActions   = 24
	shiftGroupWait = 4 * time.Second
	shiftInterval  = 10 * time.Second
	shiftRepeat    = 75 * time.Second
	limitMessages  = 1
	limitPeriod    = 28 * time.Second
)

// shiftRules holds the severity of each rule. Each rule is one group with two hosts, and HostDown
// inhibits the other rules' alerts in its zone.
var shiftRules = map[string]string{"HostDown": "critical", "DiskFull": "critical", "Lagging": "warning", "QueueLong": "warning", rotatedRule: "critical"}

// stormRule is the alert that a rate limit raises. The test does not control it.
const stormRule = "AlertStorm"

// shift is a run of TestOnCall.
type shift struct {
	*multiSite
	site      *site
	receivers *http.Server
	alerts    []*hostAlert
	acks      []shiftAck
	silences  []*shiftSilence
	config    shiftConfig
	// restarted holds the time at which each node last started.
	restarted map[*machine]time.Time
	checked   struct{ countdowns, escalations, statements, links, duties, presses, ends int }
	// rosters and overrides are ordered oldest first.
	rosters   []datedRosters
	overrides []*testOverride
	// watches holds who is on call for each rotation, and duties when each alert is due there.
	watches map[post]watch
	duties  map[duty]time.Time
	// unmutedSince holds when each unmuted firing alert was first seen in that state. endsChecked is
	// the number of requests that checkResolvedIsTrue has seen.
	unmutedSince map[firing]time.Time
	endsChecked  int
	// timers holds the escalation timer of each rule.
	timers map[string]timerModel
	// configs and presses are ordered oldest first.
	configs    []datedConfig
	chat       *chat
	presses    []*press
	carriedOut map[*press]bool

	mu sync.Mutex // guards the fields below
	// requests is the log of all receivers, oldest first.
	requests []*loggedRequest
	failing  map[endpoint]bool
	// lastFailure holds the time of the last request of each integration and rule, if it failed.
	lastFailure map[string]time.Time
}

// hostAlert is one alert, with the times of its latest firing.
type hostAlert struct {
	rule, host, zone string
	began, ended     time.Time
}

func (a *hostAlert) fires() bool { return !a.began.IsZero() && a.ended.IsZero() }

func (a *hostAlert) labels() map[string]string {
	return map[string]string{"alertname": a.rule, "host": a.host, "zone": a.zone, "severity": shiftRules[a.rule]}
}

// firing identifies one firing of an alert.
type firing struct {
	host string
	// began is in Unix milliseconds.
	began int64
}

func (a *hostAlert) firing() firing { return firing{a.host, a.began.UnixMilli()} }

// hasHost reports whether f is any firing of the alert.
func (a *hostAlert) hasHost(f firing) bool { return f.host == a.host }

type shiftAck struct {
	id, by, comment, rule string
	at, until             time.Time
	alerts                []firing
	isUndone              bool
}

type shiftSilence struct {
	id, label, value string
	until            time.Time
	// length is the duration that the silence was made for.
	length time.Duration
}

func (s *shiftSilence) matches(a *hostAlert) bool { return s.value == a.rule || s.value == a.host }

type shiftConfig struct {
	// moved is the rule that goes to the receiver db. renamed is a rule with a route of its own to
	// the default receiver, and so with another group key. Both may be empty.
	moved, renamed string
	limit          bool
}

// endpoint is an integration of a receiver. kind is its type.
type endpoint struct{ receiver, kind string }

var shiftEndpoints = []endpoint{
	{"team", "slack"},
	{"team", "webhook"},
	{"db", "slack"},
	{"ann", "telegram"},
	{"bob", "telegram"},
	{"cem", "telegram"},
	{"ann-phone", "slack"},
	{"leads", "telegram"},
	{"boss", "slack"},
	{"sms", "slack"},
}

// loggedRequest is a notification in a receiver's log.
type loggedRequest struct {
	endpoint
	at       time.Time
	accepted bool
	// turns is set for a failure that follows no recent one, and for a success that does.
	turns            bool
	rule             string
	firing, resolved []firing
	links            []string
	// groupKey is known only for a webhook.
	groupKey string
}

func newShift(sim *multiSite) *shift {
	n := &shift{
		multiSite: sim, site: sim.newSite("home", 3), watches: make(map[post]watch), carriedOut: make(map[*press]bool),
		restarted: make(map[*machine]time.Time), failing: make(map[endpoint]bool), lastFailure: make(map[string]time.Time),
		timers: make(map[string]timerModel),
	}
	for _, zone := range []string{"north", "east"} { // nothing inhibits the first
		n.alerts = append(n.alerts, &hostAlert{rule: rotatedRule, host: "unreachable-" + zone, zone: zone})
	}
	for _, rule := range []string{"HostDown", "DiskFull", "Lagging", "QueueLong"} {
		for _, zone := range []string{"east", "west"} {
			n.alerts = append(n.alerts, &hostAlert{rule: rule, host: strings.ToLower(rule) + "-" + zone, zone: zone})
		}
	}
	l, err := sim.net.Host(sinkIP).Listen(81)
	sim.must(err)
	n.receivers = &http.Server{Handler: http.HandlerFunc(n.receive)}
	sim.dying.Go(func() { _ = n.receivers.Serve(l) })
	n.chat = newChat(sim, func(receiver string, alerts []testkit.MessageAlert) bool {
		return n.record(&loggedRequest{endpoint: endpoint{receiver, "telegram"}, at: time.Now()}, alerts)
	})
	n.config.limit = sim.rng.IntN(3) == 0
	n.drawRosters(shiftRotations...)
	n.writeConfig()
	n.site.startAll()
	sim.everySecond = func() {
		if time.Since(sim.startTime)/time.Second%20 == 0 {
			n.postAlerts()
		}
		n.checkOnCallIsNotified()
		n.checkResolvedIsTrue()
		n.recordStoppedTimers()
	}
	return n
}

func (n *shift) writeConfig() {
	n.configs = append(n.configs, datedConfig{time.Now(), n.config})
	routes := []string{fmt.Sprintf("{matchers: [alertname=%s], receiver: ops}", rotatedRule)}
	if rule := n.config.moved; rule != "" {
		routes = append(routes, fmt.Sprintf("{matchers: [alertname=%s], receiver: db}", rule))
	}
	if rule := n.config.renamed; rule != "" {
		routes = append(routes, fmt.Sprintf("{matchers: [alertname=%s], receiver: team}", rule))
	}
	text := fmt.Sprintf(`route: {receiver: team, group_by: [alertname], group_wait: %s, group_interval: %s, repeat_interval: %s, routes: [%s]}
inhibit_rules: [{source_matchers: [alertname=HostDown], target_matchers: [alertname!=HostDown], equal: [zone]}]
receivers:
  - name: ops
`, shiftGroupWait, shiftInterval, shiftRepeat, strings.Join(routes, ", "))
	for _, e := range shiftEndpoints {
		address := fmt.Sprintf("http://%s:81/%s/%s", sinkIP, e.receiver, e.kind)
		if e.kind == "webhook" {
			text += fmt.Sprintf("    webhook_configs: [{url: %q}]\n", address)
			continue
		}
		if e.kind == "telegram" {
			text += fmt.Sprintf("  - name: %s\n    %s\n", e.receiver, telegramConfigs(e.receiver))
			continue
		}
		// The callback ID carries the alerts, so that the log does not depend on the layout.
		text += fmt.Sprintf("  - name: %s\n    slack_configs: [{api_url: %q, send_resolved: true, callback_id: '{{ .Alerts | toJson }}'}]\n", e.receiver, address)
	}
	n.site.writeFile("alertmanager.yml", text)
	text = fmt.Sprintf(`messages: tocsin
receivers:
  leads:
    buttons: %s
  ops:
    buttons: %[1]s
    rotation: %s
    escalate: [{after: %s, to: db}]
    fallback: {after: 19s, to: sms}
  ann:
    escalate: [{after: %s, to: ann-phone}]
  db:
    rotation: %s
    escalate: [{after: %s, to: leads}]
  team:
    escalate: [{after: %s, to: leads}, {after: %s, to: boss}]
    fallback: {after: 17s, to: sms}
`, shiftButtons, n.rosterAt("ops", time.Now()), opsToDB, annToPhone, n.rosterAt("db", time.Now()), dbToLeads, teamToLeads, teamToBoss)
	if n.config.limit {
		text += fmt.Sprintf("    limit: {messages: %d, per: %s}\n", limitMessages, limitPeriod)
	}
	n.site.writeFile("tocsin.yml", text)
}

var slackLink = regexp.MustCompile(`<(http[^|>]*)\|`)

// receive serves all integrations but those of Telegram.
func (n *shift) receive(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Alerts      []testkit.MessageAlert
		GroupKey    string
		Attachments []struct {
			Text       string
			TitleLink  string `json:"title_link"`
			CallbackID string `json:"callback_id"`
		}
	}
	req := &loggedRequest{at: time.Now()}
	req.receiver, req.kind, _ = strings.Cut(r.URL.Path[1:], "/")
	if json.NewDecoder(r.Body).Decode(&body) != nil {
		return // the sender has exited
	}
	req.groupKey = body.GroupKey
	for _, a := range body.Attachments {
		if err := json.Unmarshal([]byte(a.CallbackID), &body.Alerts); err != nil {
			n.t.Errorf("invalid callback ID %q: %v", a.CallbackID, err)
		}
		req.links = append(req.links, a.TitleLink)
		for _, match := range slackLink.FindAllStringSubmatch(a.Text, -1) {
			req.links = append(req.links, match[1])
		}
	}
	if !n.record(req, body.Alerts) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = w.Write([]byte("ok"))
}

// record adds a request with the given alerts to the log, and reports whether it is accepted.
func (n *shift) record(req *loggedRequest, alerts []testkit.MessageAlert) bool {
	for _, a := range alerts {
		f := firing{a.Labels["host"], a.StartsAt.UnixMilli()}
		req.rule = a.Labels["alertname"]
		if a.Status == "firing" {
			req.firing = append(req.firing, f)
		} else {
			req.resolved = append(req.resolved, f)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	req.accepted = !n.failing[req.endpoint]
	key := fmt.Sprint(req.endpoint, req.rule)
	req.turns = req.accepted == (time.Since(n.lastFailure[key]) < shiftInterval+lateTolerance)
	n.lastFailure[key] = req.at
	if req.accepted {
		delete(n.lastFailure, key)
	}
	n.requests = append(n.requests, req)
	return req.accepted
}

// log returns the requests that keep selects, oldest first.
func (n *shift) log(keep func(*loggedRequest) bool) (found []*loggedRequest) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range n.requests {
		if keep(r) {
			found = append(found, r)
		}
	}
	return found
}

// since returns the requests about a rule from a time on, oldest first.
func (n *shift) since(t time.Time, rule string) []*loggedRequest {
	n.mu.Lock()
	defer n.mu.Unlock()
	i, _ := slices.BinarySearchFunc(n.requests, t, func(r *loggedRequest, t time.Time) int { return r.at.Compare(t) })
	return slices.DeleteFunc(slices.Clone(n.requests[i:]), func(r *loggedRequest) bool { return r.rule != rule })
}

func (n *shift) seconds(t time.Time) float64 { return t.Sub(n.startTime).Seconds() }

func (n *shift) describe(r *loggedRequest) string {
	return fmt.Sprintf("%8.3f  %v got %s: firing %v, resolved %v, accepted %v", n.seconds(r.at), r.endpoint, r.rule, r.firing, r.resolved, r.accepted)
}

// fail ends the run. The actions are already in the test's log, and it adds the receivers' logs.
func (n *shift) fail(format string, args ...any) {
	n.t.Helper()
	for _, r := range n.log(func(*loggedRequest) bool { return true }) {
		n.t.Log(n.describe(r))
	}
	n.violate("-sim.seed=%d: %s", n.seed, fmt.Sprintf(format, args...))
}

func (n *shift) postAlerts() {
	alerts := []testkit.APIAlert{}
	for _, a := range n.alerts {
		ends := a.ended
		if a.fires() {
			ends = time.Now().Add(4 * time.Minute)
		}
		if time.Since(ends) < time.Minute {
			alerts = append(alerts, testkit.APIAlert{
				Labels:      a.labels(),
				Annotations: map[string]string{"summary": summaryOf(a.rule)}, StartsAt: new(a.began), EndsAt: new(ends),
			})
		}
	}
	for _, m := range n.site.running() {
		m.call("POST", "/api/v2/alerts", alerts, nil)
	}
}

func summaryOf(rule string) string { return "Summary of " + rule }

// stateOf returns the state that an alert should have now.
func (n *shift) stateOf(a *hostAlert) string {
	switch {
	case !a.fires():
		return "over"
	case a.rule != "HostDown" && slices.ContainsFunc(n.alerts, func(by *hostAlert) bool { return by.rule == "HostDown" && by.zone == a.zone && by.fires() }):
		return "inhibited"
	case slices.ContainsFunc(n.silences, func(s *shiftSilence) bool { return s.matches(a) && s.until.After(time.Now()) }):
		return "silenced"
	default:
		return "firing"
	}
}

// act takes a random action.
func (n *shift) act() {
	oneOf(n.multiSite, []func(){
		n.toggleAlert, n.toggleAlert, n.toggleAlert, n.toggleAlert, n.toggleAlert, n.acknowledge, n.acknowledge, n.endAck,
		n.silence, n.expireSilence, n.toggleFailure, n.toggleFailure, n.editConfig, n.editConfig, n.restart,
		n.override, n.override, n.endOverride, n.editRotation, n.toggleRotated, n.respondPromptly,
	})()
}

func (n *shift) anyNode() *machine { return oneOf(n.multiSite, n.site.machines) }

func (n *shift) toggleAlert() {
	a := oneOf(n.multiSite, n.alerts)
	if a.rule == "HostDown" && !a.fires() { // less often, because it inhibits so much
		a = oneOf(n.multiSite, n.alerts)
	}
	n.toggle(a)
}

func (n *shift) toggle(a *hostAlert) {
	time.Sleep(time.Millisecond) // give each change a distinct time
	if now := time.Now().Truncate(time.Millisecond); a.fires() {
		a.ended = now
	} else {
		a.began, a.ended = now, time.Time{}
	}
	n.logf("%v fires: %v", a.firing(), a.fires())
	n.postAlerts()
}

// pickAlerts returns a label and a value that select a firing alert or its whole rule. ok is false
// if all alerts are muted or resolved.
func (n *shift) pickAlerts() (label, value string, ok bool) {
	candidates := slices.DeleteFunc(slices.Clone(n.alerts), func(a *hostAlert) bool { return n.stateOf(a) != "firing" })
	if len(candidates) == 0 {
		return "", "", false
	}
	a := oneOf(n.multiSite, candidates)
	if n.rng.IntN(2) == 0 {
		return "host", a.host, true
	}
	return "alertname", a.rule, true
}

// lifetime returns a random duration of an acknowledgement or a silence.
func (n *shift) lifetime() time.Duration {
	return (20*time.Second + n.randomDuration(2*time.Minute)).Truncate(time.Second)
}

func (n *shift) acknowledge() {
	if label, value, ok := n.pickAlerts(); ok {
		n.acknowledgeMatching(label, value)
	}
}

func (n *shift) acknowledgeMatching(label, value string) {
	by, ttl := fmt.Sprint("user", len(n.acks)), n.lifetime()
	n.logf("%s acknowledges %s for %v", by, value, ttl)
	var created apitypes.Ack
	n.anyNode().call("POST", "/api/tocsin/v1/acks", apitypes.CreateAckRequest{Matchers: []string{label + "=" + value}, By: by, Comment: by, TTL: int64(ttl.Seconds())}, &created)
	ack := shiftAck{id: created.ID, by: by, comment: by, at: time.Now(), until: time.Now().Add(ttl)}
	for _, a := range n.alerts {
		if n.stateOf(a) == "firing" && (a.host == value || a.rule == value) {
			ack.rule, ack.alerts = a.rule, append(ack.alerts, a.firing())
		}
	}
	n.acks = append(n.acks, ack)
}

func (n *shift) endAck() {
	for i := range n.acks {
		ack := &n.acks[i]
		if time.Until(ack.until) > time.Second && slices.ContainsFunc(n.alerts, func(a *hostAlert) bool { return a.fires() && slices.Contains(ack.alerts, a.firing()) }) {
			n.logf("end the acknowledgement by %s", ack.by)
			n.anyNode().call("DELETE", "/api/tocsin/v1/acks/"+url.PathEscape(ack.id), nil, nil)
			ack.until, ack.isUndone = time.Now(), true
			return
		}
	}
}

func (n *shift) silence() {
	if label, value, ok := n.pickAlerts(); ok {
		n.silenceMatching(label, value)
	}
}

func (n *shift) silenceMatching(label, value string) {
	ttl := n.lifetime() + time.Second/2 // never just at the limit for a press to count as repeated
	n.logf("silence %s for %v", value, ttl)
	s := &shiftSilence{label: label, value: value, length: ttl, until: time.Now().Add(ttl)}
	var created struct{ SilenceID string }
	n.anyNode().call("POST", "/api/v2/silences", testkit.NewSilence(label, value, ttl), &created)
	s.id, n.silences = created.SilenceID, append(n.silences, s)
}

func (n *shift) expireSilence() {
	for _, s := range n.silences {
		if time.Until(s.until) > time.Second {
			n.checkOnCallIsNotified() // the model must see even a brief silence, which delays an escalation
			n.logf("expire the silence of %s", s.value)
			n.anyNode().call("DELETE", "/api/v2/silence/"+s.id, nil, nil)
			s.until = time.Now()
			return
		}
	}
}

// toggleFailure repairs all receivers, or breaks one or two integrations if all work.
func (n *shift) toggleFailure() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.failing) > 0 {
		clear(n.failing)
	} else {
		n.failing[oneOf(n.multiSite, shiftEndpoints)], n.failing[oneOf(n.multiSite, shiftEndpoints[:6])] = true, true
	}
	n.logf("failing: %v", n.failing)
}

func (n *shift) isFailing(e endpoint) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.failing[e]
}

func (n *shift) editConfig() {
	rule := oneOf(n.multiSite, []string{"", "DiskFull", "Lagging"})
	switch n.rng.IntN(3) {
	case 0:
		n.config.moved = rule
	case 1:
		n.config.renamed = rule
	case 2:
		n.config.limit = !n.config.limit
	}
	n.reload()
}

func (n *shift) reload() {
	n.logf("reload %+v", n.config)
	n.writeConfig()
	n.anyNode().call("POST", "/-/reload", nil, nil)
}

// restart restarts one node, or all nodes one after another.
func (n *shift) restart() {
	for _, i := range n.rng.Perm(3)[:oneOf(n.multiSite, []int{1, 3})] {
		m := n.site.machines[i]
		n.logf("restart %s", m.host.ip)
		m.stop()
		n.advance(n.randomDuration(5 * time.Second))
		n.site.startAll()
		n.restarted[m] = time.Now()
		n.advance(2 * time.Second)
	}
}
