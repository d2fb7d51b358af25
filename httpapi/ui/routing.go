package ui

import (
	"cmp"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/inhibit"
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
	// MutedBy describes the silences and the inhibition that mute the test alert on every route.
	MutedBy []mute
	// DroppedBy names the team whose max_alerts would drop the test alert, or is empty.
	DroppedBy string
	Root      *routeNode
	// Omitted counts the routes that the tree lacks.
	Omitted int
	Rules   []ruleRow
}

// NotifiesSomebody reports whether any of the matching routes leads to an integration.
func (b routingBody) NotifiesSomebody() bool {
	return slices.ContainsFunc(b.Matches, func(m routeMatch) bool { return m.To != "" || m.Escalated != "" })
}

// mute names something that mutes an alert. URL leads to it.
type mute struct{ Text, URL string }

// routeMatch describes what happens to an alert on one matching route.
type routeMatch struct {
	Receiver string
	To       string
	// Escalated names who is notified first, if the receiver has no integrations but escalates.
	Escalated string
	// Wait is the time until the first notification, and Repeat the time between the later ones.
	Wait, Repeat string
	// Muted says which time intervals mute the route now, and Until for how long.
	Muted string
	Until time.Time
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

// maxRoutes limits the routes shown, unless the user asks for all. The path to a match is always shown.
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
			b.MutedBy, b.DroppedBy = vb.mutes(ls), vb.droppingTeam(ls)
		}
	}
	for _, r := range matched {
		b.Matches = append(b.Matches, vb.routeMatch(r, &running))
	}
	if running.Routes != nil {
		t := routeTree{vb: vb, running: &running, matched: matched, room: maxRoutes}
		if c.QueryParam("all") != "" {
			t.room = math.MaxInt
		}
		b.Root = t.node(running.Routes.Root())
		b.Omitted = t.omitted
	}
	b.Rules = vb.ruleRows(&running)
	return u.show(c, "routing", frame{Title: "Routing", Tab: "Routing", Live: true, Body: b})
}

// parseLabels parses labels as users paste them, such as Down a="b" c=d. Commas and braces are optional.
func parseLabels(text string) (alert.Labels, error) {
	ms, err := match.ParseTyped([]string{text})
	if err != nil {
		return alert.Labels{}, match.Explain(err)
	}
	set, err := match.LabelSet(ms)
	return alert.NewLabels(set), err
}

func receiverText(receiver string, running *dispatcher.RunningConfig) string {
	var names []string
	for _, id := range running.Integrations[receiver] {
		names = append(names, why.IntegrationNameAmong(running.Integrations[receiver], id))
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
	a := routeMatch{Receiver: clip(r.Receiver), To: receiverText(r.Receiver, running), Policy: policyText(r.Receiver, running)}
	a.Wait, a.Repeat = wording.Period(r.GroupWait), wording.Period(due.RepeatPeriod(r))
	if levels := running.FirstLevels(r); a.To == "" && len(levels) > 0 {
		names := make([]string, len(levels))
		for i, l := range levels {
			names[i] = receiverText(l.Receiver, running) + " of " + why.OnCallName(l.Receiver, l.Rotation)
		}
		a.Escalated, a.Wait = clip(strings.Join(names, ", ")), wording.Period(levels[0].After)
	}
	if by, until := vb.ui.svc.Dispatcher.MutingIntervals(r); len(by) > 0 {
		a.Muted, a.Until = clip(why.MutedText(r, strings.Join(by, ", "))), until
	}
	return a
}

// mutes asks the dispatcher what would mute an alert with the labels now.
func (vb *viewBuilder) mutes(ls alert.Labels) (all []mute) {
	d, a := vb.ui.svc.Dispatcher, alert.FromLabels(ls)
	if by, _, ok := d.InhibitedBy(&a); ok {
		all = append(all, mute{"the inhibiting alert " + clip(by.Name()), buildURL("./", "q", match.EqualText("alertname", by.Name()))})
	}
	for _, id := range d.Describer(vb.now)(alert.NewRecord(a)).Status.SilencedBy {
		all = append(all, mute{"silence " + id[:min(len(id), 8)], buildURL("silence", "id", id)})
	}
	return all
}

// droppingTeam returns the team whose limit would drop a new alert with the labels now, or "".
func (vb *viewBuilder) droppingTeam(ls alert.Labels) string {
	if r, ok := vb.ui.svc.Alerts.Get(ls.Hash()); ok && !r.Load().Resolved(vb.now) {
		return "" // it has its place already
	}
	limits := vb.ui.svc.Teams().Limits()
	i := slices.IndexFunc(limits, func(l alert.TeamLimit) bool { return l.Owns(ls) })
	if i < 0 || !slices.Contains(vb.ui.svc.Alerts.FullTeams(vb.now), limits[i].Name) {
		return ""
	}
	return limits[i].Name
}

// routeTree builds the nodes of the routing tree.
type routeTree struct {
	vb      *viewBuilder
	running *dispatcher.RunningConfig
	matched []*route.Route
	// room is the number of nodes that may still be added. omitted counts the routes that got none.
	room, omitted int
}

// node returns the node of r, or nil if there is no room for it and it leads to no match.
func (t *routeTree) node(r *route.Route) *routeNode {
	t.room--
	hasRoom := t.room >= 0
	n := &routeNode{Matched: slices.Contains(t.matched, r)}
	n.OnPath = n.Matched
	for _, child := range r.Routes {
		if childNode := t.node(child); childNode != nil {
			n.OnPath = n.OnPath || childNode.OnPath
			n.Routes = append(n.Routes, childNode)
		}
	}
	if !hasRoom && !n.OnPath {
		t.omitted++
		return nil
	}
	t.describe(n, r)
	return n
}

func (t *routeTree) describe(n *routeNode, r *route.Route) {
	n.Matchers = routeMatchers(r)
	n.Receiver = clip(r.Receiver)
	n.To = receiverText(r.Receiver, t.running)
	n.Policy = policyText(r.Receiver, t.running)
	n.Notes = append(n.Notes, "repeats every "+wording.Period(due.RepeatPeriod(r)))
	if names := strings.Join(r.MuteTimeIntervals, ", "); names != "" {
		n.Notes = append(n.Notes, "muted by "+clip(names))
	}
	if names := strings.Join(r.ActiveTimeIntervals, ", "); names != "" {
		n.Notes = append(n.Notes, "active only in "+clip(names))
	}
	if by, _ := t.vb.ui.svc.Dispatcher.MutingIntervals(r); len(by) > 0 {
		n.Notes = append(n.Notes, "muted now")
	}
	if r.Continue {
		n.Notes = append(n.Notes, "continues")
	} else if r.Overrides {
		n.Notes = append(n.Notes, "a team's route: later routes that continue also apply")
	}
}

// ruleRows returns the inhibition rules, each with the number of alerts that it inhibits now.
func (vb *viewBuilder) ruleRows(running *dispatcher.RunningConfig) []ruleRow {
	if len(running.InhibitRules) == 0 {
		return nil // saves a pass over all alerts at each refresh
	}
	out := make([]ruleRow, len(running.InhibitRules))
	for i, r := range running.InhibitRules {
		source, target := inhibit.Describe(r)
		out[i] = ruleRow{
			Source: cmp.Or(clip(match.ListText(source)), "any alert"), Target: cmp.Or(clip(match.ListText(target)), "any alert"),
			Equal: clip(strings.Join(r.Equal, ", ")),
		}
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
