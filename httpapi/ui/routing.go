package ui

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/text/wording"
)

// routingBody holds the data for routing.html.
type routingBody struct {
	// Labels holds the labels of the test alert, as the user typed them. Problem is the error
	// message if they cannot be parsed.
	Labels, Problem string
	Hints           []string
	Matches         []routeMatch
	Root            *routeNode
	Rules           []ruleRow
}

// routeMatch describes what happens to an alert on one matching route.
type routeMatch struct {
	Receiver string
	To       string
	Wait     time.Duration
	Repeat   time.Duration
	MutedBy  string
	Until    time.Time
	// Policy describes the escalations, fallbacks and limit of the receiver.
	Policy string
}

// routeNode is a node of the routing tree. OnPath is set if the tested alert passes through the
// route, and Matched if it ends there.
type routeNode struct {
	Matchers        []string
	Receiver, To    string
	Notes           []string
	Policy          string
	OnPath, Matched bool
	Routes          []*routeNode
}

// ruleRow is an inhibition rule. Inhibited counts the alerts that it currently inhibits.
type ruleRow struct {
	Source, Target, Equal string
	Inhibited             int
}

// maxRoutes limits the routes shown.
const maxRoutes = 500

func (u *UI) getRouting(c echo.Context) error {
	vb := u.newBuilder(c.Request().Context())
	running := u.svc.Dispatcher.RunningConfig()
	b := routingBody{Labels: strings.TrimSpace(c.QueryParam("labels"))}
	b.Hints = parseAlertQuery(url.Values{"q": {b.Labels}}).Hints
	var matched []*route.Route
	if b.Labels != "" && running.Routes != nil {
		ls, err := parseLabels(b.Labels)
		if err != nil {
			b.Problem = err.Error()
		} else {
			matched = running.Routes.Match(ls)
		}
	}
	for _, r := range matched {
		b.Matches = append(b.Matches, vb.routeMatch(r, &running))
	}
	if running.Routes != nil {
		remaining := maxRoutes
		b.Root = vb.routeNode(running.Routes.Root(), matched, &running, &remaining)
	}
	b.Rules = vb.ruleRows(&running)
	return u.show(c, "routing", frame{Title: "Routing", Tab: "Routing", Body: b})
}

// parseLabels parses labels as users paste them, such as a="b" c=d. Commas and braces are optional.
func parseLabels(text string) (alert.Labels, error) {
	words, texts := splitSearch(text)
	if len(words) > 0 {
		return alert.Labels{}, fmt.Errorf("%q is not a label such as team=\"db\"", clip(words[0]))
	}
	ms, err := match.Parse(texts)
	if err != nil {
		return alert.Labels{}, err
	}
	set := make(map[string]string)
	for _, m := range ms {
		if m.Type != labels.MatchEqual {
			return alert.Labels{}, fmt.Errorf("%s is not a label: an alert has one value of each, such as %s=\"x\"", clip(m.String()), clip(m.Name))
		}
		if m.Value != "" {
			set[m.Name] = m.Value
		}
	}
	return alert.NewLabels(set), nil
}

func receiverText(receiver string, running *dispatcher.RunningConfig) string {
	var names []string
	for _, id := range running.Integrations[receiver] {
		names = append(names, why.IntegrationName(id))
	}
	if member := running.OnCall[receiver]; member != "" {
		names = append(names, clip(member)+" (on call)")
	}
	return strings.Join(names, ", ")
}

func policyText(receiver string, running *dispatcher.RunningConfig) string {
	if phrases := why.DescribePolicy(running.Policies, receiver); len(phrases) > 0 {
		return sentence(clip(strings.Join(phrases, "; ")))
	}
	return ""
}

func routeMatchers(r *route.Route) []string {
	var out []string
	for _, m := range r.Matchers {
		out = append(out, clip(m.String()))
	}
	return out
}

func (vb *viewBuilder) routeMatch(r *route.Route, running *dispatcher.RunningConfig) routeMatch {
	a := routeMatch{Receiver: clip(r.Receiver), To: receiverText(r.Receiver, running), Wait: r.GroupWait, Repeat: r.RepeatInterval}
	a.Policy = policyText(r.Receiver, running)
	by, until := vb.ui.svc.Dispatcher.MutingIntervals(r)
	a.MutedBy, a.Until = clip(strings.Join(by, ", ")), until
	return a
}

func (vb *viewBuilder) routeNode(r *route.Route, matched []*route.Route, running *dispatcher.RunningConfig, remaining *int) *routeNode {
	*remaining--
	n := &routeNode{Matchers: routeMatchers(r), Receiver: clip(r.Receiver), To: receiverText(r.Receiver, running)}
	n.Policy = policyText(r.Receiver, running)
	n.Notes = append(n.Notes, "repeats every "+wording.Duration(r.RepeatInterval))
	if names := strings.Join(r.MuteTimeIntervals, ", "); names != "" {
		n.Notes = append(n.Notes, "muted by "+clip(names))
	}
	if names := strings.Join(r.ActiveTimeIntervals, ", "); names != "" {
		n.Notes = append(n.Notes, "active only in "+clip(names))
	}
	if by, _ := vb.ui.svc.Dispatcher.MutingIntervals(r); len(by) > 0 {
		n.Notes = append(n.Notes, "muted now")
	}
	if r.Continue {
		n.Notes = append(n.Notes, "continues")
	}
	for _, t := range matched {
		n.Matched = n.Matched || t == r
	}
	n.OnPath = n.Matched
	for _, child := range r.Routes {
		if *remaining > 0 {
			childNode := vb.routeNode(child, matched, running, remaining)
			n.OnPath = n.OnPath || childNode.OnPath
			n.Routes = append(n.Routes, childNode)
		}
	}
	return n
}

// ruleRows returns the inhibition rules, each with the number of alerts that it inhibits now.
func (vb *viewBuilder) ruleRows(running *dispatcher.RunningConfig) []ruleRow {
	out := make([]ruleRow, len(running.InhibitRules))
	for i, r := range running.InhibitRules {
		source, target := matchersText(r.SourceMatchers), matchersText(r.TargetMatchers)
		for n, v := range r.SourceMatch {
			source = strings.Trim(source+","+match.EqualText(n, v), ",")
		}
		for n, v := range r.TargetMatch {
			target = strings.Trim(target+","+match.EqualText(n, v), ",")
		}
		out[i] = ruleRow{Source: clip(source), Target: clip(target), Equal: clip(strings.Join(r.Equal, ", "))}
	}
	vb.eachAlert(func(a *dispatcher.GroupedAlert) {
		if len(a.Status.InhibitedBy) == 0 {
			return
		}
		if _, rule, ok := vb.ui.svc.Dispatcher.InhibitedBy(a.Alert); ok && rule < len(out) {
			out[rule].Inhibited++
		}
	})
	return out
}
