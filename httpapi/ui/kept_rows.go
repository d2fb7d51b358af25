package ui

import (
	"net/url"
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/why"
)

// keptRows holds the rows that a user is using, by the rowID of a group or the alertID of a line. A view lists them even
// beyond its limits, for as long as their alerts exist. The value is true if the user has the row among the firing ones,
// where it then stays although it is muted.
//
// app.js names them only if the ordinary page, which all users share, would take them away.
type keptRows map[string]bool

// maxKeptRows limits how far a request can extend a view. app.js has the same limit.
const maxKeptRows = 100

// parseKeptRows reads the parameters "keep" and "keep-held". The latter is for rows that were muted before.
func parseKeptRows(q url.Values) keptRows {
	ids := slices.Concat(q["keep"], q["keep-held"])
	kept := make(keptRows)
	for i, id := range ids[:min(len(ids), maxKeptRows)] {
		kept[id] = i < len(q["keep"])
	}
	return kept
}

// rowID returns the ID of the HTML element that shows a group.
func (a *alertQuery) rowID(g *why.Group) string {
	if a.By == "" {
		return "g-" + g.ID()
	}
	return "g-" + g.ID() + "-" + sectionID(g, a.By)
}

// keptGroup reports whether a group's row is kept, and whether it is kept among the firing ones.
func (a *alertQuery) keptGroup(g *why.Group) (isKept, amongFiring bool) {
	if len(a.kept) > 0 { // an ID costs a hash
		amongFiring, isKept = a.kept[a.rowID(g)]
	}
	return isKept, amongFiring
}

// keptAlert is like keptGroup for the line of an alert.
func (a *alertQuery) keptAlert(x *dispatcher.GroupedAlert) (isKept, amongFiring bool) {
	if len(a.kept) > 0 {
		amongFiring, isKept = a.kept[alertID(x.Alert)]
	}
	return isKept, amongFiring
}

// listsAsHeld reports whether a group's place is among the muted ones.
func (a *alertQuery) listsAsHeld(g *why.Group) bool {
	if !g.Held {
		return false
	}
	_, amongFiring := a.keptGroup(g)
	return !amongFiring
}

// listsAlertAsHeld is like listsAsHeld for the line of an alert.
func (a *alertQuery) listsAlertAsHeld(x *dispatcher.GroupedAlert) bool {
	if why.StateOf(x) == why.Firing {
		return false
	}
	_, amongFiring := a.keptAlert(x)
	return !amongFiring
}

// withKept returns entries[from:to], and those outside of that range that have a kept group.
func (a *alertQuery) withKept(entries []entry, from, to int) (shown []entry) {
	isKept := func(g *why.Group) bool {
		kept, _ := a.keptGroup(g)
		return kept
	}
	for i, e := range entries {
		if from <= i && i < to || slices.ContainsFunc(e, isKept) {
			shown = append(shown, e)
		}
	}
	return shown
}

// mutedKeptGroups returns the kept groups that list leaves out, because a severity selects only firing alerts.
func (a *alertQuery) mutedKeptGroups(views []dispatcher.GroupView) []*why.Group {
	if len(a.kept) == 0 || a.Severity == "" || a.State != "" {
		return nil
	}
	withMuted := *a
	withMuted.State = anyState
	return slices.DeleteFunc(withMuted.list(views), func(g *why.Group) bool { return !g.Held || a.listsAsHeld(g) })
}
