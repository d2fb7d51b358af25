package ui

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/why"
	"tocsin/dispatcher/why/timeline"
)

// groupBody holds the data for group.html.
type groupBody struct {
	Row         row
	Description string
	Receiver    string
	Notified    []integrationStatus
	Alerts      []alertDetail
	MoreAlerts  int
	// Why is the heading of the timeline.
	Why   string
	story timeline.Story
	// CanWrite is set if the caller may write notes.
	CanWrite bool
	// Gone is set if the group has no firing alerts. In that case the view shows only the timeline.
	Gone bool
}

// integrationStatus is the notification state of one integration.
type integrationStatus struct {
	// Name is the name of the integration, and To is the name of its receiver. For an escalation,
	// To also describes when the receiver is notified.
	Name, To string
	Outlook  dispatcher.Outlook
}

func integrationStatuses(to string, out []dispatcher.Outlook) (all []integrationStatus) {
	for i, name := range why.IntegrationNames(out) {
		all = append(all, integrationStatus{name, to, out[i]})
	}
	return all
}

// alertDetail is one alert with its labels.
type alertDetail struct {
	Title, State string
	Since        time.Time
	Labels       []labelDetail
	Links        []link
}

// labelDetail is one label. Query is a matcher for the label, or empty if the matcher is too long
// for a URL.
type labelDetail struct{ Name, Value, Query string }

// maxAlerts limits the alerts shown for a group.
const maxAlerts = 50

func (u *UI) getGroup(c echo.Context) error {
	b, ok := u.newBuilder(c.Request().Context()).group(c.QueryParam("id"))
	if !ok {
		return u.show(c, "group", frame{Status: http.StatusNotFound, Title: "Not firing", Live: true, Toast: u.ackToast(c), Body: groupBody{Gone: true}})
	}
	return u.show(c, "group", frame{Title: b.Row.Title, Live: true, Toast: u.ackToast(c), Body: b})
}

// group returns the view of the group with the given ID, whether it is firing or resolved.
func (vb *viewBuilder) group(id string) (groupBody, bool) {
	for i := range vb.groups {
		if v := &vb.groups[i]; why.GroupID(v.Receiver, v.LedgerKey) == id {
			g := why.NewGroup(v)
			return vb.firingGroupBody(&g), true
		}
	}
	return vb.resolvedGroupBody(id)
}

// resolvedGroupBody returns the view of a resolved group.
func (vb *viewBuilder) resolvedGroupBody(id string) (groupBody, bool) {
	b := groupBody{Row: row{ID: id}, CanWrite: vb.canWrite, Gone: true, Why: "What happened"}
	story, ok := vb.ui.svc.Why.EndedStory(id)
	b.Receiver, b.Row.Title, b.story = clip(story.Receiver), groupTitle(story.Group), story
	return b, ok
}

// storyLine is a step of the timeline, with an optional link.
type storyLine struct {
	Step           timeline.Step
	Link, LinkText string
}

// Story returns the lines of the timeline.
func (b groupBody) Story() []storyLine {
	s := &b.story
	out := make([]storyLine, len(s.Steps))
	for i, step := range s.Steps {
		out[i].Step = step
		switch {
		case step.Kind == timeline.Routed:
			out[i].Link, out[i].LinkText = buildURL("routing", "labels", labelMatchers(s.Labels, " ")), "Show the route"
		case step.Silence != "":
			out[i].Link, out[i].LinkText = "silences", "Show the silences"
		case step.By != nil:
			out[i].Link, out[i].LinkText = buildURL("./", "q", labelMatchers(step.By, ",")), "Show that alert"
		}
		if len(out[i].Link) > maxURLBytes {
			out[i].Link = ""
		}
	}
	return out
}

// labelMatchers returns equality matchers for the given labels, joined by separator.
func labelMatchers(labelSet map[string]string, separator string) string {
	var parts []string
	for _, n := range slices.Sorted(maps.Keys(labelSet)) {
		parts = append(parts, matcherText(n, labelSet[n]))
	}
	return strings.Join(parts, separator)
}

func (vb *viewBuilder) firingGroupBody(g *why.Group) groupBody {
	b := groupBody{Row: vb.groupRow(g), CanWrite: vb.canWrite, Receiver: clip(g.View.Receiver), Description: clip(strings.TrimSpace(g.Lead.Alert.Annotations.Get("description")))}
	out := vb.ui.svc.Dispatcher.Outlook(g.View)
	b.Notified = integrationStatuses(b.Receiver, out)
	for _, e := range vb.ui.svc.Dispatcher.Escalations(g.View) {
		when := ", after " + timeline.Span(e.Stage.Triggers[0].After) + " without an ack"
		if e.Stage.Triggers[0].Fallback {
			when = ", if " + clip(e.Stage.Triggers[0].From) + " fails"
		}
		b.Notified = append(b.Notified, integrationStatuses(clip(e.Stage.Receiver)+when, e.Outlooks)...)
	}
	b.story, b.Why = vb.ui.svc.Why.Story(g), "Why no one was notified"
	if slices.ContainsFunc(out, func(o dispatcher.Outlook) bool { return o.Notified }) {
		b.Why = "Why you were notified"
	}
	for _, wantFiring := range []bool{true, false} {
		for i := range g.View.Alerts {
			if a := &g.View.Alerts[i]; (why.StateOf(a) == why.Firing) == wantFiring && len(b.Alerts) < maxAlerts {
				b.Alerts = append(b.Alerts, vb.alertDetail(a))
			}
		}
	}
	b.MoreAlerts = len(g.View.Alerts) - len(b.Alerts)
	return b
}

func (vb *viewBuilder) alertDetail(a *dispatcher.GroupedAlert) alertDetail {
	f := alertDetail{Title: alertTitle(a), State: why.StateOf(a), Since: alert.Time(a.Alert.StartsAt), Links: alertLinks(a)}
	if acks := vb.acksOf(a); len(acks) > 0 {
		f.State += ", " + clip(acks[0].By) + " is on it"
	}
	for n, v := range a.Alert.Labels.All() {
		q := matcherText(n, v)
		if len(q) > maxURLBytes {
			q = ""
		}
		f.Labels = append(f.Labels, labelDetail{clip(n), clip(v), q})
	}
	return f
}
