package ui

import (
	"net/url"
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// This file decides which buttons a view offers. It asks the checks that the services use.

// buttons are those of a row, and of its group's view. They act on the shown alerts that the caller may change.
type buttons struct {
	// Own counts those alerts.
	Own int
	// Selection is the query that selects them; see selection. It is empty if they cannot be acknowledged.
	Selection string
	// These are empty if there is no such button. A resend is about the whole group.
	AckURL, UnackURL, SilenceURL, ResendURL string
}

// buttonsFor returns the buttons for the shown alerts, which are either all muted or all firing. query must
// select them, and is modified.
func (vb *viewBuilder) buttonsFor(shown []*dispatcher.GroupedAlert, areHeld bool, query url.Values) buttons {
	if !slices.ContainsFunc(shown, vb.maySilence) {
		return buttons{}
	}
	query.Set("seen", alert.NewSeen(plainAlerts(shown)).String())
	if areHeld {
		return buttons{SilenceURL: "silence-new?held=1&" + query.Encode()}
	}
	own := vb.ownAlerts(shown)
	b := buttons{Own: len(own), Selection: query.Encode()}
	b.SilenceURL = "silence-new?" + b.Selection
	hasForeignAck := func(a *dispatcher.GroupedAlert) bool {
		return slices.ContainsFunc(vb.acksOf(a), func(x *model.Ack) bool { return vb.writer.AuthorizeRecord(x.Teams) != nil })
	}
	if vb.ackOfAll(own) == nil {
		b.AckURL, b.ResendURL = "ack?"+b.Selection, "resend?group="+query.Get("group")
	} else if !slices.ContainsFunc(own, hasForeignAck) {
		b.UnackURL = "ack-end?" + b.Selection + "&acked=" + formatMillis(vb.newestAck(own))
	}
	return b
}

// messagesURL returns the address of the messages of a group and its parallel groups, or "" if the caller may see none.
func (vb *viewBuilder) messagesURL(id string, parallel []*dispatcher.GroupView) string {
	q := url.Values{"id": {id}}
	for _, v := range parallel[1:] {
		q.Add("twin", model.GroupID(v.Receiver, v.LedgerKey))
	}
	if !vb.offersTests || !slices.ContainsFunc(parallel, func(v *dispatcher.GroupView) bool { return vb.writer.MayTest(v.Receiver) }) {
		return ""
	}
	return "messages?" + q.Encode()
}

// ownAlerts returns the alerts that the caller may change. If there are none, it returns all, so that a form
// can say whose they are.
func (vb *viewBuilder) ownAlerts(alerts []*dispatcher.GroupedAlert) []*dispatcher.GroupedAlert {
	if !vb.writer.Scope.IsRestricted() || !slices.ContainsFunc(alerts, vb.mayHandle) {
		return alerts
	}
	return slices.DeleteFunc(slices.Clone(alerts), func(a *dispatcher.GroupedAlert) bool { return !vb.mayHandle(a) })
}

// mayHandle reports whether the caller may acknowledge and silence the alert, and add a note to its group.
func (vb *viewBuilder) mayHandle(a *dispatcher.GroupedAlert) bool {
	_, owned := vb.writer.Scope.Owner(a.Alert.Labels)
	return vb.canWrite && owned
}

// maySilence also holds for an inhibited or muted alert, which notifies once that ends.
func (vb *viewBuilder) maySilence(a *dispatcher.GroupedAlert) bool {
	return len(a.Status.SilencedBy) == 0 && vb.mayHandle(a)
}

// mayCopy reports whether the caller may create a silence with the matchers of s.
func (vb *viewBuilder) mayCopy(s *model.Silence) bool {
	return vb.canWrite && vb.writer.RestrictSilence(&model.Silence{MatcherSets: s.MatcherSets}) == nil
}

// mayRemoveNote reports whether the caller may remove the note with the given ID.
func (vb *viewBuilder) mayRemoveNote(id string) bool {
	n := vb.ui.svc.Notes.Find(id)
	return vb.canWrite && n != nil && vb.writer.AuthorizeRecord(n.Teams) == nil
}
