package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// maxEvents limits the cluster events in a report.
const maxEvents = 40

// lostFailures follows a quorum loss, during which a node keeps only its last failures, and only in memory.
const lostFailures = "Failed attempts of that time may be missing."

// clusterEvents returns the newest cluster events of the period, oldest first, and the number of
// older ones.
func (s *Summary) clusterEvents(h *history.History) (events []apitypes.ReportEvent, more int) {
	events = []apitypes.ReportEvent{}
	for _, v := range h.Versions {
		if s.contains(v.At) {
			events = append(events, apitypes.ReportEvent{Kind: apitypes.EventVersion, At: model.At(v.At), Version: v.Rev, Text: versionText(&v)})
		}
	}
	for _, l := range h.QuorumLosses {
		if from, until := l.From.Time(), l.Until.Time(); until.After(s.Since) && !from.After(s.Until) {
			// The record does not tell whether its author was running when the loss began.
			text := "No quorum for at least " + Length(until.Sub(from)) + ", perhaps from a minute earlier. " + lostFailures
			events = append(events, apitypes.ReportEvent{Kind: apitypes.EventQuorumLoss, At: model.At(from), Until: model.At(until), Text: text})
		}
	}
	if from := s.NoQuorumSince; !from.IsZero() && !from.After(s.Until) {
		text := "This node has had no quorum for " + Length(s.Now.Sub(from)) + " so far. It lacks what the others have sent. " + lostFailures
		events = append(events, apitypes.ReportEvent{Kind: apitypes.EventQuorumLoss, At: model.At(from), Until: model.At(s.Now), Text: text})
	}
	if r := s.Recovery; r != nil && s.contains(r.At.Time) {
		events = append(events, apitypes.ReportEvent{Kind: apitypes.EventRecovery, At: r.At, Text: recoveryText(r)})
	}
	for _, o := range s.foldOutages(h.Outages) {
		events = append(events, apitypes.ReportEvent{
			Kind:  apitypes.EventOutage,
			At:    model.At(o.From),
			Until: model.At(o.Until),
			Text:  s.outageText(o),
		})
	}
	slices.SortStableFunc(events, func(a, b apitypes.ReportEvent) int { return a.At.Compare(b.At.Time) })
	more = max(0, len(events)-maxEvents)
	return events[more:], more
}

func versionText(v *history.Version) string {
	var text string
	switch kind, name, _ := strings.Cut(v.Author, ":"); {
	case v.Author == "":
		text = fmt.Sprintf("Version %d was applied", v.Rev)
	case model.IsFileAuthor(v.Author):
		text = fmt.Sprintf("Version %d was loaded from the %s", v.Rev, v.Author)
	case kind == "unix" || v.Author == model.ActorLocal:
		text = fmt.Sprintf("A local administrator applied version %d", v.Rev)
	case kind == "user" || kind == "token":
		text = fmt.Sprintf("%s applied version %d", name, v.Rev)
	default:
		text = fmt.Sprintf("%s applied version %d", v.Author, v.Rev)
	}
	// The comment of a first version from a file only repeats where it came from.
	if v.Comment != "" && (v.Rev > 1 || !model.IsFileAuthor(v.Author)) {
		text += ": " + v.Comment
	}
	return sentence(text)
}

// recoveryText gives no length of a quorum loss, because a recovery discards the log that dates it.
func recoveryText(o *model.Origin) string { return "The cluster " + o.Describe() + "." }

// Outages of an integration share an event if each is shorter than briefOutage, and starts at most
// maxFoldGap after the previous one. A broken node causes such an outage with each of its turns.
const (
	briefOutage = 10 * time.Second
	maxFoldGap  = 6 * time.Hour
)

// foldedOutage is an outage, or several brief ones. It then lasts from the first to the last.
type foldedOutage struct {
	history.Outage
	count int
}

// foldOutages returns the outages of the period, and folds the brief ones.
func (s *Summary) foldOutages(outages []history.Outage) (all []*foldedOutage) {
	type integrationKey struct{ receiver, integration string }
	folds := make(map[integrationKey]*foldedOutage)
	for _, o := range outages {
		if o.Until.Before(s.Since) || o.From.After(s.Until) {
			continue
		}
		key := integrationKey{o.Receiver, o.Integration}
		switch f := folds[key]; {
		case o.Until.Sub(o.From) >= briefOutage || o.FellBack > 0 || !o.Recovered:
			all = append(all, &foldedOutage{o, 1})
		case f == nil || o.From.Sub(f.Until) > maxFoldGap:
			folds[key] = &foldedOutage{o, 1}
			all = append(all, folds[key])
		default:
			f.count, f.Until, f.Error = f.count+1, o.Until, o.Error
			f.Nodes.Add(o.Nodes)
		}
	}
	return all
}

// maxOutageError limits the error in the text of an outage. It has room for a timeout, whose cause follows the address.
const maxOutageError = 300

func (s *Summary) outageText(o *foldedOutage) string {
	text := why.IntegrationName(s.Running, o.Receiver, o.Integration) + " of " + o.Receiver + " failed"
	switch length := o.Until.Sub(o.From); {
	case o.count > 1:
		text += fmt.Sprintf(" %d times in %s", o.count, Length(max(length, time.Second)))
	case length >= time.Second:
		text += " for " + Length(length)
	}
	text += o.Nodes.Describe(s.Peers)
	if o.Error != "" {
		text += " (" + wording.Truncate(strings.TrimSpace(o.Error), maxOutageError) + ")"
	}
	if o.count > 1 {
		text += ", with successes in between"
	}
	if !o.Recovered {
		text += ", with no recovery on record"
	}
	if o.FellBack > 0 {
		text += ". " + wording.Count(o.FellBack, "group") + " fell back to " + list(o.FallbackTo)
	}
	return text + "."
}

// EventText describes an event of a run, without its time.
func (s *Summary) EventText(e *history.Event) string {
	return wording.InShadow(e.Delivery != nil && e.Delivery.Note == model.ShadowNote, s.eventText(e))
}

func (s *Summary) eventText(e *history.Event) string {
	var to string
	if d := e.Delivery; d != nil {
		name := why.IntegrationName(s.Running, d.Key.Receiver, d.Key.Integration)
		to = name + " of " + d.Key.Receiver
		if d.Rotation != "" {
			to = why.OnCallName(d.Key.Receiver, d.Rotation) + " via " + name
		}
		if d.Degraded {
			to += ", without a quorum"
		}
	}
	switch e.Kind {
	case history.Notified:
		if r := e.Delivery.Resend; r != nil {
			to += " again at the request of " + r.By
		}
		return "Notified " + to
	case history.Escalated:
		return "Escalated to " + to
	case history.FellBack:
		return "Fell back to " + to
	case history.NotifiedResolved:
		return "Sent the resolved notification to " + to
	case history.Forwarded:
		return "Forwarded to " + e.Delivery.Key.Receiver
	case history.Failed:
		return "Failed to notify " + to + model.NodesOf(e.Delivery).Describe(s.Peers)
	case history.Acknowledged:
		return e.Ack.By + " acknowledged"
	case history.AckEnded:
		return why.AckEndText(e.Ack, e.Partly)
	case history.Silenced:
		return e.Silence.CreatedBy + " silenced it"
	case history.Rerouted:
		return "A configuration change routed it to " + e.Reroute.To
	default:
		return "Resolved"
	}
}

// EventDetail returns the reason, error or comment of one of the run's events, or "".
func (r *Run) EventDetail(e *history.Event) string {
	switch d := e.Delivery; {
	case e.Kind == history.Acknowledged:
		return e.Ack.Comment
	case e.Kind == history.Silenced:
		return e.Silence.Comment
	case e.Kind == history.Failed && d.IsMerged():
		return "last error: " + d.Error
	case e.Kind == history.Failed:
		return d.Error
	case !isSent(e):
		return ""
	case e.Kind == history.Notified || d.Escalation == nil:
		text := wording.Count(int(d.Firing), "alert") + ": " + d.Reason.String()
		if where := r.WhereOf(d); len(where) > 0 && len(r.Alerts) > 1 {
			text += " (" + where.String() + ")"
		}
		if d.Degraded && d.Note != "" {
			text += ". " + d.Note
		}
		return text
	case d.Escalation.Fallback:
		return "Notifications to " + d.Escalation.From + " had failed for " + Length(d.Escalation.After.Duration())
	default:
		return "Unacknowledged for " + Length(d.Escalation.After.Duration())
	}
}
