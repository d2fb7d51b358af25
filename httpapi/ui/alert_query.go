package ui

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/why"
)

// alertQuery holds the query parameters of the alerts view. The zero value selects all alerts.
type alertQuery struct {
	// Text is the search text as typed: words and matchers.
	Text string
	// Receiver is a name, as in links from notifications, or an anchored regular expression, as in
	// Alertmanager's API.
	Receiver string
	// Team holds the names of teams, separated by commas, or allTeams.
	Team string
	// Severity is critical, warning, other or info. State is inhibited, silenced, muted or anyState.
	Severity, State string
	// By is the label that sections are grouped by. If it is empty, they are grouped by severity.
	By   string
	Page int
	// Problem is the error message if the matchers could not be parsed. The search then finds nothing.
	Problem string
	// Hints say how unusual matchers were read.
	Hints []string
	// IsUnfolded gives each group its own row.
	IsUnfolded bool
	// Matchers holds the search text's matchers, for use in a silence. It is empty if the text also
	// contains plain words, which a silence cannot express.
	Matchers string

	// isWall selects the rows of the wall board. It cannot scroll, so acknowledged groups follow all other
	// firing ones, not only those of their severity.
	isWall bool
	kept   keptRows

	pattern  *regexp.Regexp
	words    []string
	typed    labels.Matchers
	parsed   []*match.Matcher
	matchers alert.Filter
}

// anyState also selects the alerts that the list leaves out: heartbeats, and the muted ones of a severity.
const anyState = "any"

func parseAlertQuery(q url.Values) *alertQuery {
	a := &alertQuery{Receiver: q.Get("receiver"), Team: q.Get("team"), Severity: q.Get("severity"), State: q.Get("state"), By: q.Get("by")}
	a.Page, _ = strconv.Atoi(q.Get("page"))
	a.IsUnfolded, a.kept = q.Get("unfold") != "", parseKeptRows(q)
	a.Text = strings.TrimSpace(strings.Join(append([]string{q.Get("q")}, q["filter"]...), " "))
	if re, err := match.CompileRegexp(a.Receiver); err == nil {
		a.pattern = re
	}
	words, texts := match.SplitSearch(a.Text)
	ms, err := match.Parse(texts)
	if len(ms) > 0 {
		words = slices.DeleteFunc(words, match.IsAnd)
		if slices.ContainsFunc(words, match.IsOr) {
			ms, err = nil, match.ErrOr
		}
	}
	if err != nil {
		a.Problem = fmt.Sprintf("Invalid matcher: %v", match.Explain(err))
	}
	a.words, a.Hints = words, typingHints(ms, a.Text)
	a.typed, a.parsed = ms, match.CompileAll(ms)
	a.matchers = match.NewFilter(ms)
	if len(words) == 0 && len(ms) > 0 {
		a.Matchers = match.ListText(ms)
	}
	return a
}

// typingHints returns match.TypingHints as sentences.
func typingHints(ms []*labels.Matcher, typed ...string) []string {
	hints := match.TypingHints(ms, typed...)
	for i, hint := range hints {
		hints[i] = clip(sentence(hint))
	}
	return hints
}

// IsFiltered reports whether the query restricts the list, other than to teams.
func (a *alertQuery) IsFiltered() bool {
	return a.Text != "" || a.Receiver != "" || a.Severity != "" || a.State != ""
}

// params returns the query parameters, except the page number.
func (a *alertQuery) params() map[string]string {
	all := map[string]string{"q": a.Text, "receiver": a.Receiver, "team": a.Team, "severity": a.Severity, "state": a.State, "by": a.By}
	if a.IsUnfolded {
		all["unfold"] = "1"
	}
	return all
}

// With returns the URL of the same query with one parameter replaced. An empty value removes the
// parameter.
func (a *alertQuery) With(name, value string) string {
	q := a.values()
	q.Set(name, value)
	if value == "" {
		q.Del(name)
	}
	return "./" + strings.TrimSuffix("?"+q.Encode(), "?")
}

// values returns the parameters that are set, except the page number.
func (a *alertQuery) values() url.Values {
	q := url.Values{}
	for n, v := range a.params() {
		if v != "" {
			q.Set(n, v)
		}
	}
	return q
}

// rowQuery returns the parameters that reduce a group to the alerts that its row shows.
func (a *alertQuery) rowQuery(g *why.Group) url.Values {
	q := a.values()
	if a.By != "" {
		q.Set("in", sectionID(g, a.By))
	}
	return q
}

// inSection reports whether g is in the section with the given ID. An empty ID matches all.
func (a *alertQuery) inSection(g *why.Group, id string) bool {
	return id == "" || id == sectionID(g, a.By)
}

// textWith returns the search text with further matchers.
func (a *alertQuery) textWith(matchers string) string {
	if strings.Contains(" "+a.Text+" ", " "+matchers+" ") {
		return a.Text
	}
	return strings.TrimSpace(a.Text + " " + matchers)
}

// ruleURL returns the URL that lists each group of a rule, within the same search.
func (a *alertQuery) ruleURL(alertname string) string {
	rule := *a
	rule.IsUnfolded = true
	return rule.With("q", a.textWith(match.EqualText("alertname", alertname)))
}

// HistoryURL returns the URL of the same search in the history.
func (a *alertQuery) HistoryURL() string {
	if a.Text == "" {
		return "history"
	}
	return buildURL("history", "q", a.Text)
}

// PageURL returns the URL of another page of the same list.
func (a *alertQuery) PageURL(page int) string { return a.With("page", strconv.Itoa(page)) }

// wallURL returns the URL of the wall board with the same search.
func (a *alertQuery) wallURL() string { return "wall" + strings.TrimPrefix(a.With("by", ""), "./") }

// silenceURL returns the URL of the form that silences the selected alerts. If the search consists
// only of matchers, the form starts with the same matchers.
func (a *alertQuery) silenceURL(writer config.Scope) string {
	// A silence gets the matchers of its author's only team anyway.
	keepsTeam := a.TeamNames() == "" || len(writer) == 1 && writer[0].Name == a.Team
	if a.Matchers != "" && a.Receiver == "" && a.Severity == "" && keepsTeam {
		return buildURL("silence-new", "filter", a.Matchers)
	}
	return "silence-new" + strings.TrimPrefix(a.With("page", ""), "./")
}

// HiddenParams returns the parameters that the search form carries as hidden fields.
func (a *alertQuery) HiddenParams() map[string]string {
	kept := a.params()
	delete(kept, "q")
	delete(kept, "by") // the form has its own fields for q and by
	delete(kept, "unfold")
	maps.DeleteFunc(kept, func(_, v string) bool { return v == "" })
	return kept
}

// search returns the groups, reduced to the alerts that match the text, the teams and the receiver. Groups
// without a match are left out, and so are heartbeats unless there is a search. Of groups with the
// same alerts, it returns one. It stops early if ctx ends, because matchers can be expensive.
func (vb *viewBuilder) search(ctx context.Context, a *alertQuery, views []dispatcher.GroupView) []dispatcher.GroupView {
	wanted := func(*dispatcher.GroupView) bool { return true }
	if a.Receiver != "" {
		// The link in an escalated notification names the receiver of the escalation.
		escalated := vb.ui.svc.Why.EscalatedTo(vb.ui.svc.Ledger.Entries(), a.matchesReceiver)
		wanted = func(v *dispatcher.GroupView) bool { return a.matchesReceiver(v.Receiver) || escalated(v) }
	}
	views = vb.listedGroups(views, wanted)
	teams, hidesHeartbeats := vb.ui.teamsOf(a), a.Text == "" && a.Receiver == "" && a.State != anyState
	return filterAlerts(views, func(x *dispatcher.GroupedAlert) bool {
		if _, owned := teams.Owner(x.Alert.Labels); !owned {
			return false
		}
		if hidesHeartbeats {
			return a.Problem == "" && !vb.ui.svc.IsHeartbeat(x.Alert)
		}
		return ctx.Err() == nil && a.matchesLabels(x.Alert.Labels) && a.containsWords(x)
	})
}

// list applies the rest of the query to the result of search. A group whose alerts belong in
// several sections is split.
func (a *alertQuery) list(views []dispatcher.GroupView) (groups []*why.Group) {
	for _, v := range a.filterByState(views) {
		for _, part := range splitByLabel(v, a.By) {
			groups = append(groups, new(why.NewGroup(&part)))
		}
	}
	return groups
}

// filterByState returns the groups, reduced to the alerts with the selected severity and state.
func (a *alertQuery) filterByState(views []dispatcher.GroupView) []dispatcher.GroupView {
	if a.Severity == "" && a.State == "" {
		return views
	}
	return filterAlerts(views, func(x *dispatcher.GroupedAlert) bool {
		isKept, _ := a.keptAlert(x)
		hasState := a.State == anyState || why.StateOf(x) == cmp.Or(a.State, why.Firing)
		return (hasState || isKept && a.State == "") && (a.Severity == "" || why.SeverityOf(x).String() == a.Severity)
	})
}

// filterAlerts returns the groups, reduced to the alerts to keep. A group that keeps all shares them with views.
func filterAlerts(views []dispatcher.GroupView, keep func(*dispatcher.GroupedAlert) bool) []dispatcher.GroupView {
	out := make([]dispatcher.GroupView, 0, len(views))
	var kept []dispatcher.GroupedAlert
	for _, g := range views {
		kept = kept[:0]
		for i := range g.Alerts {
			if keep(&g.Alerts[i]) {
				kept = append(kept, g.Alerts[i])
			}
		}
		if len(kept) == 0 {
			continue
		}
		if len(kept) < len(g.Alerts) {
			g.Alerts = slices.Clone(kept)
		}
		out = append(out, g)
	}
	return out
}

func (a *alertQuery) matchesLabels(ls alert.Labels) bool {
	return a.Problem == "" && a.matchers.Match(ls)
}

func (a *alertQuery) matchesReceiver(receiver string) bool {
	return receiver == a.Receiver || a.pattern != nil && a.pattern.MatchString(receiver)
}

// containsWords reports whether each word occurs in a label value, the summary or the description.
func (a *alertQuery) containsWords(x *dispatcher.GroupedAlert) bool {
	return !slices.ContainsFunc(a.words, func(word string) bool {
		for _, v := range x.Alert.Labels.All() {
			if strings.Contains(strings.ToLower(v), word) {
				return false
			}
		}
		for n, v := range x.Alert.Annotations.All() {
			if (n == "summary" || n == "description") && strings.Contains(strings.ToLower(v), word) {
				return false
			}
		}
		return true
	})
}
