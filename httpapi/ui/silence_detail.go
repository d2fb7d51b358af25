package ui

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/walltime"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// silenceDetail holds the data for silence-detail.html, which shows one silence and its alerts.
type silenceDetail struct {
	Row silenceRow
	// Comment is the whole comment, if the heading does not show it properly.
	Comment     string
	State       string
	IsActive    bool
	MatcherSets []string
	// Start, End and Updated are formatted in the time zone named Zone.
	Start, End, Updated, Zone string
	// Planned is the period in the zone that the silence was planned in, if that zone or that period is not the one above.
	Planned     string
	Annotations []model.Pair
	// Copy is the URL of the form for a similar silence, or empty.
	Copy string
	// Successor is the silence that has replaced this one, or nil.
	Successor *successorLink
	Alerts    []matchedAlert
	Pager     pager
}

// successorLink leads from a silence to the last one that has replaced it. State is from describeState.
type successorLink struct{ URL, Matchers, State string }

// matchedAlert is a firing alert that a silence matches. URL is empty if it would be too long.
type matchedAlert struct{ ID, Kind, Severity, Title, Labels, URL string }

// maxHeading is the length in bytes of the longest comment that serves as a heading.
const maxHeading = 120

func (u *UI) getSilence(c echo.Context) error {
	s, found := u.svc.Silences.Silence(c.QueryParam("id"))
	if !found {
		return u.showMissingSilence(c)
	}
	ctx, zone := c.Request().Context(), formZone(c.Request())
	vb := u.newBuilder(ctx)
	section := silenceSectionOf(s, model.MillisOf(vb.now))
	format := func(t model.Millis) string { return t.Time().In(zone).Format(zonedLayout) }
	b := silenceDetail{
		Row: vb.silenceRow(listedSilence{s, section}, muteCount{}), MatcherSets: matcherSetTexts(s), IsActive: section <= sectionActive,
		State: [...]string{
			sectionExpiring: "Active",
			sectionActive:   "Active",
			sectionPending:  "Starts later",
			sectionExpired:  "Expired",
		}[section],
		Start: format(s.StartsAt), End: format(s.EndsAt), Updated: format(s.UpdatedAt), Zone: zone.String(),
		Annotations: slices.DeleteFunc(slices.Clone(s.Annotations), silence.IsRuleAnnotation),
	}
	b.Planned = u.plannedText(s, zone)
	if len(s.Comment) > maxHeading || strings.Contains(s.Comment, "://") {
		b.Row.Comment, b.Comment = wording.Truncate(b.Row.Comment, maxHeading), s.Comment
	}
	if vb.mayCopy(s) && !b.Row.Expired && !u.svc.IsShadow {
		b.Copy = buildURL("silence-new", "copy", s.ID)
	}
	if latest := silence.Latest(s, u.svc.Silences.Silence); latest.ID != s.ID && b.Row.Expired {
		b.State = "Replaced"
		b.Successor = &successorLink{buildURL("silence", "id", latest.ID), clip(latest.MatcherText()), u.describeState(latest, zone)}
	}
	alerts, err := vb.matchingAlerts(s)
	if err != nil {
		return err
	}
	sortByUrgency(alerts)
	alerts, b.Pager = paginate(alerts, c.QueryParam("page"), func(page string) string { return buildURL("silence", "id", s.ID, "page", page) })
	for _, a := range alerts {
		b.Alerts = append(b.Alerts, newMatchedAlert(a))
	}
	return u.show(c, "silence-detail", frame{Title: "Silence: " + b.Row.Comment, Tab: "Silences", Live: true, Body: b})
}

// plannedText names the zone that s was planned in, with the planned period there. It is empty if s has no other
// zone than the given one, unless s was expired before its start.
func (u *UI) plannedText(s *model.Silence, shown *time.Location) string {
	zone, err := walltime.LoadZone(cmp.Or(s.Annotation(model.SilenceZone), shown.String()))
	if err != nil || zone.String() == shown.String() && s.StartsAt < s.EndsAt {
		return ""
	}
	if s = u.asPlanned(*s); s.StartsAt >= s.EndsAt { // expiring has replaced both times
		return ""
	}
	return zone.String() + ": " + s.StartsAt.Time().In(zone).Format(wallLayout) + " to " + s.EndsAt.Time().In(zone).Format(wallLayout)
}

func newMatchedAlert(a *dispatcher.GroupedAlert) matchedAlert {
	labelText := labelMatchers(maps.Collect(a.Alert.Labels.All()), ", ")
	m := matchedAlert{ID: alertID(a.Alert), Title: clip(describe.Title([]*alert.Alert{a.Alert})), Labels: clip(labelText)}
	m.Kind, m.Severity = severityMark(a.Alert)
	query := alertQuery{Text: labelText}
	if state := why.StateOf(a); state != why.Firing {
		query.State = state // otherwise the alerts view would fold the alert away
	}
	m.URL = query.With("page", "")
	if len(m.URL) > maxURLBytes {
		m.URL = ""
	}
	return m
}

// showMissingSilence responds to a link to an unknown silence with the list.
func (u *UI) showMissingSilence(c echo.Context) error {
	return u.showSilencesWith(c, http.StatusNotFound, toast{Text: "There is no such silence. It may have expired long ago, and been deleted."})
}
