package ui

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"net/url"
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/why"
	"tocsin/fsm/model"
)

// selection holds the alerts that a button or link acts on. These query parameters define
// it, and an alert must satisfy all that are set:
//
//	group, fold                   the IDs of groups, or of a fold
//	q, receiver, severity, state  the search
//	by, in                        the section
//	seen                          the alerts that were shown; see alert.Seen
//	held                          suppressed alerts instead of firing ones
//
// Alternatively, each value of "row" holds such a query, and the selection is their union. The alerts
// of other teams are left out; see ownAlerts.
type selection struct {
	alerts []*dispatcher.GroupedAlert
	// earlier leaves out the alerts that started after the newest one that was shown. It equals
	// alerts unless changed is set.
	earlier []*dispatcher.GroupedAlert
	// current holds the alerts that a new rendering would show, whether or not they were seen.
	current []*dispatcher.GroupedAlert
	// query is the search, if there is only one.
	query *alertQuery
	// changed is set if the alerts that were shown can no longer be identified. In that case,
	// alerts holds those that a new rendering would show.
	changed bool
}

// maxSelectedRows limits the values of "row", because each costs a search.
const maxSelectedRows = 250

func (vb *viewBuilder) selectAlerts(ctx context.Context, q url.Values) selection {
	// The link in a notification can be newer than the cached groups.
	vb.setGroups(vb.ui.svc.Dispatcher.Groups(dispatcher.GroupFilter{}))
	if !q.Has("row") {
		return vb.selectRow(ctx, q)
	}
	all := selection{query: &alertQuery{}}
	for _, text := range q["row"][:min(len(q["row"]), maxSelectedRows)] {
		if one, err := url.ParseQuery(text); err == nil && ctx.Err() == nil {
			s := vb.selectRow(ctx, one)
			all.alerts = append(all.alerts, s.alerts...)
			all.earlier = append(all.earlier, s.earlier...)
			all.current = append(all.current, s.current...)
			all.changed = all.changed || s.changed
		}
	}
	all.alerts, all.earlier = withoutDuplicates(all.alerts), withoutDuplicates(all.earlier)
	return all
}

// selectionRows returns the selection in q as values of "row", which a form can carry.
func selectionRows(q url.Values) []string {
	if q.Has("row") {
		return q["row"]
	}
	row := parseAlertQuery(q).values()
	for _, name := range []string{"group", "fold", "in", "seen", "held"} {
		if q.Has(name) {
			row[name] = q[name]
		}
	}
	return []string{row.Encode()}
}

func (vb *viewBuilder) selectRow(ctx context.Context, q url.Values) selection {
	s := selection{query: parseAlertQuery(q)}
	ids, fold := q["group"], q.Get("fold")
	if len(ids) == 0 && fold == "" && !s.query.IsFiltered() {
		return s
	}
	views := vb.groups
	if len(ids) > 0 {
		views = vb.groupsWithID(ids...)
	}
	var groups []*why.Group
	for _, g := range s.query.list(vb.search(ctx, s.query, views)) {
		if g.Held == q.Has("held") && s.query.inSection(g, q.Get("in")) && (fold == "" || fold == foldKeyOf(g, s.query.By).id()) {
			groups = append(groups, g)
		}
	}
	s.alerts = shownAlerts(groups)
	s.earlier, s.current = s.alerts, s.alerts
	if token := q.Get("seen"); token != "" {
		s.narrowTo(alert.ParseSeen(token))
	}
	s.alerts, s.earlier = vb.ownAlerts(s.alerts), vb.ownAlerts(s.earlier)
	return s
}

// groupsWithID returns the groups that stand for those with the given IDs in the list.
func (vb *viewBuilder) groupsWithID(ids ...string) []dispatcher.GroupView {
	hasID := func(v *dispatcher.GroupView) bool {
		return slices.Contains(ids, model.GroupID(v.Receiver, v.LedgerKey))
	}
	return vb.listedGroups(vb.groups, hasID)
}

// listedGroups returns those of the views that have a row, if the view or one of its parallel groups is wanted.
func (vb *viewBuilder) listedGroups(views []dispatcher.GroupView, wanted func(*dispatcher.GroupView) bool) (found []dispatcher.GroupView) {
	for i := range views {
		v := &views[i]
		parallel := vb.parallel().Of(v)
		hasRow := parallel[0].Receiver == v.Receiver && parallel[0].LedgerKey == v.LedgerKey
		if hasRow && slices.ContainsFunc(parallel, wanted) {
			if len(found) == 1 { // probably all are wanted
				found = slices.Grow(found, len(views)-i)
			}
			found = append(found, *v)
		}
	}
	return found
}

// shownAlerts returns the alerts that a row of these groups stands for, without duplicates.
func shownAlerts(groups []*why.Group) (alerts []*dispatcher.GroupedAlert) {
	for _, g := range groups {
		for i := range g.View.Alerts {
			if a := &g.View.Alerts[i]; g.Held || why.StateOf(a) == why.Firing {
				alerts = append(alerts, a)
			}
		}
	}
	if len(groups) == 1 {
		return alerts
	}
	return withoutDuplicates(alerts)
}

func withoutDuplicates(alerts []*dispatcher.GroupedAlert) []*dispatcher.GroupedAlert {
	seen := make(map[model.AlertHash]bool, len(alerts))
	return slices.DeleteFunc(alerts, func(a *dispatcher.GroupedAlert) bool {
		duplicate := seen[a.Alert.Hash]
		seen[a.Alert.Hash] = true
		return duplicate
	})
}

// narrowTo drops the alerts that started after those that were seen. If the remaining alerts are not
// those that were seen, it sets s.changed instead.
func (s *selection) narrowTo(seen alert.Seen) {
	if seen.Matches(plainAlerts(s.alerts)) {
		return
	}
	s.earlier = slices.DeleteFunc(slices.Clone(s.alerts), func(a *dispatcher.GroupedAlert) bool { return seen.Precedes(a.Alert) })
	s.changed = !seen.Matches(plainAlerts(s.earlier))
	if !s.changed {
		s.alerts = s.earlier
	}
}

// encodeAlerts lists alerts for a hidden form field. A form stays open for longer than a row stays
// unchanged, so it needs more than an alert.Seen.
func encodeAlerts(alerts []*dispatcher.GroupedAlert) string {
	var b []byte
	for _, a := range alerts[:min(len(alerts), model.MaxAckAlerts+1)] { // one more, so that the error still occurs
		b = binary.BigEndian.AppendUint64(b, uint64(a.Alert.Hash))
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// decodeAlerts returns those alerts of an encodeAlerts list that are still firing.
func (vb *viewBuilder) decodeAlerts(text string) (alerts []*dispatcher.GroupedAlert) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil
	}
	listed := make(map[model.AlertHash]bool)
	for ; len(b) >= 8; b = b[8:] {
		listed[model.AlertHash(binary.BigEndian.Uint64(b))] = true
	}
	for i := range vb.groups {
		for j := range vb.groups[i].Alerts {
			if a := &vb.groups[i].Alerts[j]; listed[a.Alert.Hash] && why.StateOf(a) == why.Firing {
				alerts = append(alerts, a)
			}
		}
	}
	return withoutDuplicates(alerts)
}
