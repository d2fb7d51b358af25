package ui

import (
	"context"
	"net/url"
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/authz"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// This file decides which buttons a view offers. It has no rules of its own, so that no button is offered in vain:
// it asks the policy of the button's route, which the server enforces, and the checks that the services run when the
// button is pressed.

// callerAt returns the caller of a route with the given policy, and whether the gate would admit it.
func callerAt(ctx context.Context, policy access.Policy) (caller authz.Caller, isAdmitted bool) {
	caller, err := access.CallerAt(ctx, policy)
	return caller, err == nil && access.MayCall(ctx, policy)
}

// lacksQuorumFor reports whether the server would refuse a route with the given policy for lack of a quorum.
func (u *UI) lacksQuorumFor(policy access.Policy) bool {
	return !policy.WithoutQuorum && !u.svc.Status().Cluster.Quorum.Held
}

// buttons are those of a row, and of its group's view. They act on the shown alerts that the caller may change.
type buttons struct {
	// Own counts those alerts.
	Own int
	// Selection is the query that selects them; see selection. It is empty if they cannot be acknowledged.
	Selection string
	// These are empty if there is no such button. Only the view of a group has a ResendURL.
	AckURL, UnackURL, SilenceURL, ResendURL string
	// AckLimit is the number of alerts that an acknowledgement can cover. It is set only if that keeps AckURL empty.
	AckLimit int
	// needsAck is set if one of those alerts is not acknowledged.
	needsAck bool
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
	b.needsAck = vb.ackOfAll(own) == nil
	switch {
	case b.needsAck && ack.CheckCount(len(own)) == nil:
		b.AckURL = "ack?" + b.Selection
	case b.needsAck:
		b.AckLimit = model.MaxAckAlerts
	case vb.ui.svc.Acks.AuthorizeEnd(vb.writer, plainAlerts(own)) == nil:
		b.UnackURL = "ack-end?" + b.Selection + "&acked=" + formatMillis(vb.newestAck(own))
	}
	return b
}

// resendURL returns the address of the form that sends a row's group again, or "". views is the result of groupsWithID.
// A resend is about the whole group, but is not offered beside alerts that are all muted, acknowledged or foreign.
func (vb *viewBuilder) resendURL(r *row, views []dispatcher.GroupView) string {
	if !r.needsAck {
		return ""
	}
	if _, err := vb.planResend(views); err != nil {
		return ""
	}
	return buildURL("resend", "group", r.Group)
}

// offerNote gives b the button that opens formURL, if the caller can add a note to the groups of b's stories, which
// have the given alerts.
func (vb *viewBuilder) offerNote(b *groupBody, formURL string, alerts ...dispatcher.GroupedAlert) {
	ownsOne := slices.ContainsFunc(alerts, func(a dispatcher.GroupedAlert) bool { return vb.mayHandle(&a) })
	switch {
	case !ownsOne || vb.ui.lacksQuorumFor(quorumPolicy):
	case vb.ui.svc.Notes.CheckRoom(b.stories...) != nil:
		b.IsFullOfNotes = true
	default:
		b.NoteURL = formURL
	}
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
	return vb.canWrite && n != nil && vb.writer.AuthorizeRecord(n.Teams) == nil && !vb.ui.lacksQuorumFor(quorumPolicy)
}
