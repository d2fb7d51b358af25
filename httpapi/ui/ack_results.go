package ui

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/text/walltime"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// afterAckURL returns the view of the group with the given ID, or the list of alerts if that is empty.
func afterAckURL(group string) string {
	if group == "" {
		return "./"
	}
	return buildURL("group", "id", group)
}

// ackResult confirms the acknowledgement with the given ID. It names the alerts, so that a wrong one is noticed.
func (u *UI) ackResult(id, group string, zone *time.Location) result {
	return result{describe: func() (string, toast) {
		a := u.svc.Acks.Latest(id)
		if a == nil || !a.IsActive(model.MillisOf(u.now())) {
			return afterAckURL(group), toast{Text: "The acknowledgement has ended since."}
		}
		alerts := plainAlerts(u.firingAlerts(a.Alerts))
		if len(alerts) == 0 {
			return afterAckURL(group), toast{Text: "The acknowledged alerts no longer fire."}
		}
		until := a.Until.Time().In(zone)
		effect := "Repeats stop for up to " + walltime.FormatLength(until.Sub(u.now())) + ", until " + until.Format(zonedLayout) + "."
		if u.svc.IsShadow {
			effect = "This is a shadow, so Alertmanager still notifies."
		}
		undo := buildURL("ack-end", "ack", a.ID)
		if group != "" {
			undo = buildURL("ack-end", "ack", a.ID, "group", group)
		}
		return afterAckURL(group), toast{Text: "You are on " + describeAcked(alerts) + ". " + effect, Undo: undo}
	}}
}

// describeAcked counts and names alerts.
func describeAcked(alerts []*alert.Alert) string {
	text := count(len(alerts), "alert") + ": " + strings.TrimSuffix(titleOf(alerts), ".")
	if where := describe.Where(alerts).String(); where != "" {
		text += " · " + clip(where)
	}
	return text
}

// ackEndResult confirms that an acknowledgement of the alerts has ended, and says whether they notify again.
func (u *UI) ackEndResult(alerts model.AlertSet, group string) result {
	return result{describe: func() (string, toast) {
		return afterAckURL(group), toast{Text: "Acknowledgement ended. " + u.describeAttendance(u.firingAlerts(alerts))}
	}}
}

// describeAttendance says who is on the alerts, or else whether they notify.
func (u *UI) describeAttendance(alerts []*dispatcher.GroupedAlert) string {
	var authors []string
	acked, notifying := 0, 0
	for _, a := range alerts {
		acks := u.svc.Acks.Of(a.Alert, u.now())
		for _, x := range acks {
			authors = wording.AppendNew(authors, x.By)
		}
		if len(acks) > 0 {
			acked++
		} else if why.StateOf(a) == why.Firing {
			notifying++
		}
	}
	who := clip(strings.Join(authors, ", ")) + " is"
	if len(authors) > 1 {
		who = clip(strings.Join(authors, ", ")) + " are"
	}
	switch {
	case acked > 0 && notifying > 0:
		return fmt.Sprintf("Notifications resume for %s, and %s still on %d more.", count(notifying, "alert"), who, acked)
	case acked > 0:
		return who + " still on it, so repeats stay off."
	case notifying > 0:
		return "Notifications resume."
	default:
		return "The alerts are resolved or muted."
	}
}

// firingAlerts returns those alerts of the set that are in a group now, muted or not.
func (u *UI) firingAlerts(set model.AlertSet) (alerts []*dispatcher.GroupedAlert) {
	isInSet := func(a *alert.Alert, _ dispatcher.AlertStatus) bool { return set.Has(a.Hash) }
	for _, g := range u.svc.Dispatcher.Groups(dispatcher.GroupFilter{Alert: isInSet}) {
		for i := range g.Alerts {
			alerts = append(alerts, &g.Alerts[i])
		}
	}
	return slices.DeleteFunc(withoutDuplicates(alerts), func(a *dispatcher.GroupedAlert) bool { return !set.Has(a.Alert.Hash) })
}
