package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// Describe returns the entry for one run, or for runs that share an entry.
func (s *Summary) Describe(runs []*Run) apitypes.ReportEntry {
	first := runs[0]
	e := apitypes.ReportEntry{
		Rule: first.Name, Severity: first.Severity.String(), Title: cmp.Or(first.Title, first.Name, "Unnamed alert"), Where: where(runs),
		Runs: len(runs), Groups: countGroups(runs), Start: model.At(first.Start),
		Notifications: countNotifications(runs), NeedsAttention: first.needsAttention(),
		EscalatedTo: receivers(runs, history.Escalated),
	}
	if e.Groups == 1 {
		e.Group = first.ID
	}
	for _, r := range runs {
		if r.Title != first.Title {
			e.Title = cmp.Or(first.Name, e.Title)
		}
		if r.End.After(e.End.Time) {
			e.End = model.At(r.End)
		}
		e.EndUnknown = e.EndUnknown || r.EndUnknown
		if r.Answer != nil {
			e.AcknowledgedBy = wording.AppendNew(e.AcknowledgedBy, r.Answer.By)
		}
	}
	if len(runs) == 1 {
		s.describeRun(&e, first)
	} else {
		s.describeFold(&e, runs)
	}
	e.Outcome = wording.InShadow(s.IsShadow, e.Outcome)
	e.Detail = wording.InShadow(s.IsShadow, e.Detail)
	e.Detail = strings.TrimPrefix(e.Detail+otherRules(runs), "; ")
	return e
}

// maxOthers limits each list of other rules or places in an entry.
const maxOthers = 5

// otherRules names the known rules of runs that their title does not. Each part begins with "; ".
func otherRules(runs []*Run) string {
	var firing, all []alert.Labels
	for _, r := range runs {
		firing = append(firing, r.Firing...)
		all = append(all, r.Alerts...)
	}
	named := map[string]bool{"": true, runs[0].Name: true}
	var text string
	if names := newRules(firing, named); len(names) > 0 {
		text += "; also firing: " + listUpTo(names, maxOthers)
	}
	if names := newRules(all, named); len(names) > 0 {
		text += "; also fired: " + listUpTo(names, maxOthers)
	}
	return text
}

// newRules returns the rules of alerts that are not in named, most severe first, and adds them to it.
func newRules(alerts []alert.Labels, named map[string]bool) []string {
	var bySeverity [alert.Info + 1][]string
	for _, ls := range alerts {
		if name := ls.Get("alertname"); !named[name] {
			bySeverity[ls.Severity()] = append(bySeverity[ls.Severity()], name)
		}
	}
	var names []string
	for _, same := range bySeverity {
		slices.Sort(same)
		for _, name := range same {
			if !named[name] {
				named[name] = true
				names = append(names, name)
			}
		}
	}
	return names
}

// describeRun sets the outcome, detail and comment of an entry with one run.
func (s *Summary) describeRun(e *apitypes.ReportEntry, r *Run) {
	runs := []*Run{r}
	details := s.troubles(runs)
	ack, silenced := r.lastAck(), r.First(history.Silenced)
	wait, _ := r.timeToAck()
	holder := r.Holder(s.Now)
	isAttended := holder != nil && r.Open && r.State() == Acknowledged
	switch {
	case isAttended && r.Answer == nil: // the alerts that kept notifying have ended
		e.Outcome, e.Comment = holder.By+" is on it since "+s.Clock(holder.At.Time()), holder.Comment
	case ack != nil && (r.Answer == nil || r.Open && r.State() == Unacknowledged):
		e.Outcome = "No longer acknowledged"
		if r.PartlyAcked {
			e.Outcome = "Only partly acknowledged"
		}
		details = slices.Insert(details, 0, "acknowledged by "+ack.Ack.By+" at "+s.Clock(ack.At))
	case ack != nil:
		e.Outcome, e.Comment = r.Answer.By+" acknowledged after "+Length(wait), r.Answer.Comment
		if r.PartlyAcked && !isAttended {
			details = slices.Insert(details, 0, "not all of its alerts")
		}
	case r.IsHeld():
		mute := r.Muted[len(r.Muted)-1]
		e.Outcome = s.noOneWas("notified", runs)
		details = []string{MuteText(&mute)}
		if mute.Silence != nil {
			e.Comment = mute.Silence.Comment
		}
	case silenced != nil && (!r.Open || r.State() == Muted):
		e.Outcome = silenced.Silence.CreatedBy + " silenced it at " + s.Clock(silenced.At)
		e.Comment = silenced.Silence.Comment
	case r.isIncident() && r.Reached():
		e.Outcome = "Not acknowledged"
	default:
		e.Outcome = s.notifiedText(runs)
		if n := len(r.Notifications); n > 1 && len(details) == 0 {
			details = append(details, "the last at "+s.Clock(r.Notifications[n-1].At))
		}
		// An inhibited alert often outlasts its source by a moment, so it is not muted at its end.
		if n := len(r.Muted); n > 0 && !r.Open && r.firstAttempt.IsZero() {
			details = append(details, MuteText(&r.Muted[n-1]))
		}
	}
	if a := holder; a != nil && r.State() != Unacknowledged && r.Answer != nil && a.At > r.Answer.At {
		details = slices.Insert(details, 0, "first acknowledged by "+r.Answer.By+" after "+Length(wait))
		e.Outcome, e.Comment = a.By+" is on it since "+s.Clock(a.At.Time()), a.Comment
	}
	if ack != nil && silenced != nil {
		details = append(details, "silenced at "+s.Clock(silenced.At))
	}
	if r.Open && r.State() == Muted && !r.IsHeld() && silenced == nil {
		details = append(details, MuteText(&r.Muted[len(r.Muted)-1]))
	}
	if r.Open && s.Next != nil && (e.NeedsAttention || r.firstAttempt.IsZero() && r.State() == Unacknowledged) {
		if next := s.Next(r.ID); next != "" {
			details = append(details, next)
		}
	}
	if to := receivers(runs, history.Notified); len(details) == 0 && e.Comment == "" && r.isIncident() && len(to) > 0 {
		details = append(details, "sent to "+list(to))
	}
	if len(r.Gaps) > 0 {
		details = append(details, "fired "+wording.Count(len(r.Gaps)+1, "time"))
	}
	e.Detail = strings.Join(details, ", ")
}

// describeFold sets the outcome and detail of an entry with several runs.
func (s *Summary) describeFold(e *apitypes.ReportEntry, runs []*Run) {
	var waits, lengths []time.Duration
	var holders []string
	for _, r := range runs {
		if a := r.Holder(s.Now); a != nil && (r.Answer == nil || a.By != r.Answer.By) {
			holders = wording.AppendNew(holders, a.By)
		}
		if wait, acked := r.timeToAck(); acked {
			waits = append(waits, wait)
		}
		if !r.Open && !r.EndUnknown {
			lengths = append(lengths, r.End.Sub(r.Start))
		}
	}
	first, details := runs[0], s.troubles(runs)
	wasAcked := slices.ContainsFunc(runs, func(r *Run) bool { return r.lastAck() != nil })
	switch {
	case wasAcked && first.Open && first.State() == Unacknowledged:
		e.Outcome = "Has unacknowledged alerts"
	case len(waits) > 0 && !e.NeedsAttention:
		share := "all"
		if len(waits) < len(runs) {
			share = fmt.Sprintf("%d of %d", len(waits), len(runs))
		}
		e.Outcome = list(e.AcknowledgedBy) + " acknowledged " + share
		details = slices.Insert(details, 0, "after "+Length(median(waits))+" (median)")
		if len(holders) > 0 {
			e.Outcome += "; now with " + list(holders)
		}
	case len(holders) > 0 && !slices.ContainsFunc(runs, func(r *Run) bool { return r.State() != Acknowledged }):
		e.Outcome = "Now with " + list(holders)
	case slices.ContainsFunc(runs, func(r *Run) bool { return r.PartlyAcked }) && !e.NeedsAttention:
		e.Outcome = "Only partly acknowledged"
	case first.IsHeld():
		e.Outcome = s.noOneWas("notified", runs)
		details = nil
		for _, r := range runs {
			details = wording.AppendNew(details, MuteText(&r.Muted[len(r.Muted)-1]))
		}
	case first.isIncident() && slices.ContainsFunc(runs, (*Run).Reached):
		e.Outcome = "Not acknowledged"
	default:
		e.Outcome = s.notifiedText(runs)
	}
	if len(details) == 0 && len(lengths) == len(runs) {
		details = append(details, "typically lasted "+Length(median(lengths)))
	}
	e.Detail = list(details)
}

// troubles describes the failures, fallbacks and escalations of runs.
func (s *Summary) troubles(runs []*Run) (texts []string) {
	var failed []string
	var nodes model.FailedNodes
	recovered, anyDegraded := true, false
	for _, r := range runs {
		failing := make(map[model.DeliveryKey]bool)
		for i := range r.Events {
			switch e := &r.Events[i]; {
			case IsFailure(e):
				name := why.IntegrationName(s.Running, e.Delivery.Key.Receiver, e.Delivery.Key.Integration)
				failed = wording.AppendNew(failed, name)
				failing[e.Delivery.Key] = true
				nodes.Add(model.NodesOf(e.Delivery))
			case isSent(e):
				anyDegraded = anyDegraded || e.Delivery.Degraded
				key := e.Delivery.Key
				delete(failing, key)
				for _, key.Integration = range e.Replaces {
					delete(failing, key)
				}
			}
		}
		recovered = recovered && len(failing) == 0
	}
	switch onNodes := nodes.Describe(s.Peers); {
	case len(failed) == 0 && anyDegraded:
		texts = append(texts, "sent without a quorum, so failed attempts may be missing")
	case len(failed) == 0:
	case !recovered:
		texts = append(texts, list(failed)+" failed"+onNodes)
	case onNodes == "":
		texts = append(texts, list(failed)+" failed and later succeeded")
	default:
		texts = append(texts, list(failed)+" failed"+onNodes+", and later succeeded")
	}
	if to := receivers(runs, history.Escalated); len(to) > 0 {
		texts = append(texts, "escalated to "+list(to))
	}
	if to := receivers(runs, history.FellBack); len(to) > 0 {
		texts = append(texts, "fell back to "+list(to))
	}
	return texts
}

// notifiedText says who was notified of runs.
func (s *Summary) notifiedText(runs []*Run) string {
	var to []string
	for _, r := range runs {
		for _, e := range r.Notifications {
			to = wording.AppendNew(to, e.Delivery.Key.Receiver)
		}
	}
	switch forwarded := receivers(runs, history.Forwarded); {
	case len(to) > 0 && s.IsShadow:
		return "Would have notified " + list(to) + " " + wording.Count(countNotifications(runs), "time")
	case len(to) > 0:
		return wording.Count(countNotifications(runs), "notification") + " to " + list(to)
	case slices.ContainsFunc(runs, (*Run).Reached):
		return "Notified outside this period"
	case len(forwarded) > 0:
		return "Forwarded to " + list(forwarded)
	case slices.ContainsFunc(runs, (*Run).hasFailure):
		return s.noOneWas("reached", runs)
	default:
		// Another cluster may have notified, or the record may be older than the retention.
		return noRecord
	}
}

const noRecord = "No notification on record"

// noOneWas says that no one was notified of runs, or reached, as far as the history shows. It lacks what a
// partner did, and what happened before its beginning or a recovery.
func (s *Summary) noOneWas(verb string, runs []*Run) string {
	if slices.ContainsFunc(runs, func(r *Run) bool {
		return r.MayBeInherited() || r.Start.Before(s.completeFrom) || s.Recovery != nil && r.Start.Before(s.Recovery.At.Time)
	}) {
		return noRecord
	}
	if s.Partner != "" {
		return "This cluster " + verb + " no one"
	}
	return "No one was " + verb
}

// IncompleteText says which part of its period a report lacks, or returns "".
func IncompleteText(r *apitypes.Report, zone *time.Location) string {
	if r.CompleteFrom.IsZero() {
		return ""
	}
	return "This period may be incomplete: the history only goes back to " + r.CompleteFrom.In(zone).Format("Mon 2 Jan 15:04") +
		". Earlier notifications and incidents are not counted."
}

// PartnerText says what a report lacks because of a partner cluster. It returns "" if there is none.
func PartnerText(r *apitypes.Report) string {
	if r.Partner == "" {
		return ""
	}
	return "Only this cluster's notifications and incidents are counted. Partner " + r.Partner + " has its own history."
}

// MuteText says why a group was muted, as in "inhibited by NodeDown".
func MuteText(m *history.Mute) string {
	switch m.Kind {
	case history.BySilence:
		return strings.TrimSuffix("silenced by "+m.By, " by ")
	case history.ByInhibition:
		return "inhibited by " + cmp.Or(m.By, "another alert")
	case history.OutsideTimeInterval:
		return "muted outside of " + m.By
	default:
		return "muted by " + cmp.Or(m.By, "a time interval")
	}
}

// receivers returns the receivers of the events of one kind, without duplicates.
func receivers(runs []*Run, kind history.Kind) (names []string) {
	for _, r := range runs {
		for i := range r.Events {
			if e := &r.Events[i]; e.Kind == kind {
				names = wording.AppendNew(names, e.Delivery.Key.Receiver)
			}
		}
	}
	return names
}

// where returns the location of runs. It counts pods or hosts only if the labels of all alerts are
// known, and otherwise names just their places. Of an open run, it counts the alerts that fire now.
func where(runs []*Run) describe.Location {
	if !slices.ContainsFunc(runs, func(r *Run) bool { return !slices.Equal(r.Where, runs[0].Where) }) {
		return withOtherPlaces(runs)
	}
	var alerts, places []*alert.Alert
	complete := true
	seen := make(map[alert.Labels]bool) // an alert that flaps is in many runs
	for _, r := range runs {
		known := r.Firing
		if len(known) == 0 {
			known = r.Alerts
			if len(known) == 0 {
				known = []alert.Labels{r.Labels}
			}
			// If alerts came and went, the record has an unknown share of them.
			complete = complete && !r.Partial && len(known) == r.Count
		}
		for _, ls := range known {
			if !seen[ls] && ls.Get("alertname") == r.Name { // the title is about this rule
				seen[ls] = true
				alerts = append(alerts, &alert.Alert{Labels: ls})
			}
		}
	}
	if complete {
		return describe.Place(alerts)
	}
	isKept := isPlaceLabel
	if slices.ContainsFunc(alerts, describe.HasProcessID) { // the namespace may be that of a collector
		isKept = func(name string) bool { return name == "job" || name == "exported_job" || name == "cluster" }
	}
	for _, r := range runs {
		places = append(places, &alert.Alert{Labels: r.Labels.Select(isKept)})
	}
	return describe.Place(places)
}

// withOtherPlaces returns the location that runs share, and the names of the other places where they fired.
func withOtherPlaces(runs []*Run) describe.Location {
	where, prefix := runs[0].Where, "also "
	if runs[0].Open {
		prefix = "earlier "
	}
	names := strings.Split(strings.ReplaceAll(strings.Join(where, ", "), " (", ", "), ", ")
	named := len(names)
	for _, r := range runs {
		for _, place := range r.OtherPlaces() {
			for i, part := range place { // the same host may have another mount point, or be in another cluster
				if i >= len(where) || part != where[i] {
					for name := range strings.SplitSeq(part, ", ") {
						names = wording.AppendNew(names, name)
					}
					break
				}
			}
		}
	}
	if len(names) == named {
		return where
	}
	return append(slices.Clip(where), prefix+listUpTo(slices.Sorted(slices.Values(names[named:])), maxOthers))
}

func isPlaceLabel(name string) bool {
	return name == "namespace" || name == "rack" || name == "zone" || name == "cluster"
}
