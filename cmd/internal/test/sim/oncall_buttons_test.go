package sim_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// In TestOnCall, the messages to the members of ops and those to leads have both buttons.
const (
	ackButton     = 0
	buttonSilence = time.Minute
	buttonAck     = 8 * time.Hour
	shiftButtons  = "[ack, silence 1m]"
)

// datedConfig is one version of the routes.
type datedConfig struct {
	since time.Time
	shiftConfig
}

// routesSince lists the routes that a rule has taken from t on, in order.
func (n *shift) routesSince(rule string, t time.Time) (routes []string) {
	for _, c := range n.configs {
		if !c.since.After(t) {
			routes = nil
		}
		switch rule {
		case c.moved:
			routes = append(routes, "moved")
		case c.renamed:
			routes = append(routes, "renamed")
		default:
			routes = append(routes, "default")
		}
	}
	return slices.Compact(routes)
}

// pressButton presses a button. It checks the answer, and that every node has exactly the
// acknowledgement or the silence that the press should make, if any.
func (n *shift) pressButton() {
	p := n.chat.draw(n.multiSite, n.presses)
	if p == nil {
		return
	}
	rule, sent := p.message.labels["alertname"], p.message.at
	if rule == stormRule || len(n.routesSince(rule, sent.Add(-settleTime))) != len(n.routesSince(rule, sent)) {
		return // the test cannot tell which group has sent the message
	}
	if p.number == len(n.presses) {
		n.presses = append(n.presses, p)
	}
	n.awaitListener()
	targets, answered, at := n.targetsOf(p), len(n.chat.answersTo(p)), time.Now()
	before, _ := n.effectsOf(n.site.machines[0], p)
	var hosts []string
	for _, a := range targets {
		hosts = append(hosts, a.host)
	}
	slices.Sort(hosts)
	n.logf("%v presses, which should affect %v", p, hosts)
	n.chat.deliver(p)
	time.Sleep(settleTime)
	answers := n.chat.answersTo(p)[answered:]
	// After an edit of its route, a group keeps its key only if it has an open notification.
	if len(answers) == 1 && len(n.routesSince(rule, sent)) > 1 && strings.Contains(answers[0].text, "configuration has changed") {
		targets = nil
	}
	if len(answers) != 1 || answers[0].done != (len(targets) > 0) {
		n.fail("%v should affect %v, but got the answers %+v", p, hosts, answers)
	}
	n.logf("the answer is %q", answers[0].text)
	want := before
	if len(targets) > 0 {
		want = append(want, fmt.Sprint(p.button, hosts))
	}
	var id string
	for _, m := range n.site.machines {
		var got []string
		got, id = n.effectsOf(m, p)
		if !slices.Equal(got, want) {
			n.fail("%v has the effects %v on %s, want %v", p, got, m.host.ip, want)
		}
	}
	n.checked.presses++
	if len(targets) > 0 {
		n.recordPress(p, id, at, targets)
	}
}

// awaitListener waits until a node listens, and no acknowledgement or silence is about to expire.
func (n *shift) awaitListener() {
	isClose := func(t time.Time) bool { return time.Since(t).Abs() < 2*settleTime }
	for began := time.Now(); n.chat.telegram.Listener() == "" ||
		slices.ContainsFunc(n.acks, func(ack shiftAck) bool { return isClose(ack.until) }) ||
		slices.ContainsFunc(n.silences, func(s *shiftSilence) bool { return isClose(s.until) }); n.advance(settleTime) {
		if time.Since(began) > reachTime {
			n.fail("no node listens for presses")
		}
	}
}

// targetsOf returns the alerts that a press should acknowledge or silence now.
func (n *shift) targetsOf(p *press) []*hostAlert {
	m, now := p.message, time.Now()
	rule := m.labels["alertname"]
	hasLeft := slices.Contains(rosterMembers, m.receiver) && !slices.Contains(n.rosterAt("ops", now).members, m.receiver)
	hasMoved := (n.routesSince(rule, m.at)[0] == "moved") != (n.config.moved == rule)
	if p.forged || n.carriedOut[p] || hasLeft || hasMoved {
		return nil
	}
	shown := slices.DeleteFunc(slices.Clone(n.alerts), func(a *hostAlert) bool { return !a.fires() || !m.shows("host", a.host) })
	unmuted := slices.DeleteFunc(slices.Clone(shown), func(a *hostAlert) bool { return n.stateOf(a) != "firing" })
	switch {
	case p.button == ackButton && !slices.ContainsFunc(unmuted, func(a *hostAlert) bool { return !n.isAcked(a) }):
		return nil
	case len(unmuted) > 0:
		return unmuted
	}
	// Muted alerts get a silence too, unless they have one that was made for half as long or more.
	return slices.DeleteFunc(shown, func(a *hostAlert) bool {
		return slices.ContainsFunc(n.silences, func(s *shiftSilence) bool { return s.matches(a) && s.until.After(now) && s.length >= buttonSilence/2 })
	})
}

// effectsOf lists a node's acknowledgements and silences by the user of a press, each as its button
// and the hosts that it covers. id is that of the last one.
func (n *shift) effectsOf(m *machine, p *press) (effects []string, id string) {
	add := func(button int, recordID string, hosts []string) {
		slices.Sort(hosts)
		effects, id = append(effects, fmt.Sprint(button, hosts)), recordID
	}
	for _, ack := range m.acksBy(p.user()) {
		var hosts []string
		for _, a := range ack.Alerts {
			hosts = append(hosts, a.Labels["host"])
		}
		add(ackButton, ack.ID, hosts)
	}
	var silences []struct {
		testkit.APISilence
		MatcherSets [][]testkit.APIMatcher
	}
	m.call("GET", "/api/v2/silences", nil, &silences)
	for _, s := range silences {
		if s.CreatedBy != p.user() {
			continue
		}
		var hosts []string
		for _, a := range n.alerts {
			if slices.ContainsFunc(append(s.MatcherSets, s.Matchers), a.satisfies) {
				hosts = append(hosts, a.host)
			}
		}
		add(ackButton+1, s.ID, hosts)
	}
	return effects, id
}

func (a *hostAlert) satisfies(matchers []testkit.APIMatcher) bool {
	return !slices.ContainsFunc(matchers, func(x testkit.APIMatcher) bool {
		value := a.labels()[x.Name]
		return x.Value != value && (!x.IsRegex || !regexp.MustCompile("^(?:"+x.Value+")$").MatchString(value))
	})
}

// recordPress adds the effect of a press to the test's lists, so that all other checks hold the
// nodes to it.
func (n *shift) recordPress(p *press, id string, at time.Time, targets []*hostAlert) {
	n.carriedOut[p] = true
	if p.button == ackButton {
		ack := shiftAck{id: id, by: p.user(), comment: "Pressed in Telegram", rule: targets[0].rule, at: at, until: at.Add(buttonAck)}
		for _, a := range targets {
			ack.alerts = append(ack.alerts, a.firing())
		}
		n.acks = append(n.acks, ack)
		return
	}
	s := &shiftSilence{id: id, label: "host", value: targets[0].host, length: buttonSilence, until: at.Add(buttonSilence)}
	if len(targets) > 1 {
		s.label, s.value = "alertname", targets[0].rule
	}
	n.silences = append(n.silences, s)
}
