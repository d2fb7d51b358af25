package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// Of a long list of notifications, a story shows only the first few (oldestShown) and the last few
// (newestShown).
const (
	oldestShown = 2
	newestShown = 5
)

// sentQuery selects the records about one firing of an alert in one group.
type sentQuery struct {
	// runs holds the runs of the group that began before the alert ended. receiver is the receiver of
	// the group's route.
	runs     []*history.Run
	receiver string
	// alert is 0 if the story is about a whole run. It fired from since to until, which is zero if it
	// still fires or its end is unknown.
	alert        model.AlertHash
	labels       alert.Labels
	since, until time.Time
	firing       bool
	// firedUntil equals until if that is the alert's own end, and is zero if it is that of its run.
	firedUntil time.Time
	// muteSteps says when the alert was muted and unmuted.
	muteSteps []timeline.Step
}

// deliveries returns the group's notifications since the alert began, oldest first. It omits those
// whose record shows that they were only about other alerts.
func (q *sentQuery) deliveries() []*history.Event {
	var all []*history.Event
	since := q.since.Truncate(time.Millisecond)
	for _, r := range q.runs {
		for i := range r.Events {
			e := &r.Events[i]
			if e.Delivery == nil || e.At.Before(since) {
				continue
			}
			if receiver, group := e.Delivery.Key.Routed(); q.isNamedIn(e.Delivery) || q.wasIn(r, receiver, group) {
				all = append(all, e)
			}
		}
	}
	// Simultaneous notifications are recorded in any order. The route's own receiver comes first.
	otherReceiver := func(e *history.Event) string {
		if e.Delivery.Key.Receiver == q.receiver {
			return ""
		}
		return e.Delivery.Key.Receiver
	}
	slices.SortStableFunc(all, func(a, b *history.Event) int {
		return cmp.Or(cmp.Compare(a.Delivery.FirstAt(), b.Delivery.FirstAt()), cmp.Compare(otherReceiver(a), otherReceiver(b)))
	})
	return slices.DeleteFunc(q.withoutLate(all), func(e *history.Event) bool {
		mayReportEnd := e.Delivery.Resolved > 0 && !q.firing && !e.At.Before(q.firedUntil)
		return e.Kind != history.Failed && !mayReportEnd && q.isLeftOutOf(e.Delivery)
	})
}

// hasAllLabels reports whether labels is complete, so that routes can be matched against it.
func (q *sentQuery) hasAllLabels() bool { return q.labels.Hash() == q.alert }

// wasIn reports whether the alert may have been in a group of the run r.
func (q *sentQuery) wasIn(r *history.Run, receiver, group string) bool {
	return !q.hasAllLabels() || r.WasIn(receiver, group, q.labels, q.since, q.until)
}

// withoutLate ends the list soon after the alert, because its group may fire for much longer. After
// the end, it keeps each integration's next notification, which may be from a tick before the end,
// and its next one with resolved alerts. It starts over if a notification has the alert as firing
// again, which happens if the end is only that of one Prometheus server of a pair.
func (q *sentQuery) withoutLate(all []*history.Event) (kept []*history.Event) {
	hadNext, hadResolved := make(map[model.DeliveryKey]bool), make(map[model.DeliveryKey]bool)
	for _, e := range all {
		d := e.Delivery
		if d.Firing > 0 && q.isNamedIn(d) {
			hadNext[d.Key] = false
			hadResolved[d.Key] = false
		}
		if q.isAfterEnd(e) {
			if hadResolved[d.Key] || hadNext[d.Key] && d.Resolved == 0 {
				continue
			}
			if e.Kind != history.Failed {
				hadNext[d.Key] = true
				hadResolved[d.Key] = d.Resolved > 0
			}
		}
		kept = append(kept, e)
	}
	return kept
}

func (q *sentQuery) isAfterEnd(e *history.Event) bool {
	return !q.until.IsZero() && e.Delivery.FirstAt().Time().After(q.until)
}

// isNamedIn reports whether the record of a notification names the alert. Most records only count
// their alerts; see model.Delivery.Subject.
func (q *sentQuery) isNamedIn(d *model.Delivery) bool {
	return d.Subject != nil && slices.ContainsFunc(d.Subject.Alerts, func(a model.SubjectAlert) bool { return a.Hash == q.alert })
}

// isNamedInPrevious reports whether the last notification before this firing named the alert. It
// considers only r, which may be nil.
func (q *sentQuery) isNamedInPrevious(r *history.Run) bool {
	if r == nil {
		return false
	}
	for _, e := range slices.Backward(r.Events) {
		if e.Kind == history.Notified && e.At.Before(q.since) {
			return q.isNamedIn(e.Delivery)
		}
	}
	return false
}

// isLeftOutOf reports whether the alert is known not to be among the firing alerts of a notification.
func (q *sentQuery) isLeftOutOf(d *model.Delivery) bool {
	if q.alert == 0 || q.isNamedIn(d) {
		return false
	}
	namesAll := d.Subject != nil && d.Firing > 0 && len(d.Subject.Alerts) >= int(d.Firing)
	return namesAll || q.wasSilencedDuring(d) || q.isMutedSince(d)
}

// isMutedSince reports whether the alert has been muted from before a notification until now. This node
// notices a mute late, but then it has not missed its end.
func (q *sentQuery) isMutedSince(d *model.Delivery) bool {
	if !q.firing || d.Degraded || !endsMuted(q.muteSteps) {
		return false
	}
	sent := d.At.Time().Add(-time.Duration(d.Took) * time.Millisecond)
	return q.muteSteps[len(q.muteSteps)-1].At.Add(silenceDelay).Before(sent)
}

// wasSilencedDuring reports whether one silence muted the alert from before a notification was sent
// until it arrived. The times of other mutes are only those at which this node noticed them.
func (q *sentQuery) wasSilencedDuring(d *model.Delivery) bool {
	if d.Degraded { // the sender may not have known the silence
		return false
	}
	arrived := d.At.Time()
	sent := arrived.Add(-time.Duration(d.Took) * time.Millisecond)
	for _, s := range slices.Backward(q.muteSteps) {
		if !s.At.After(arrived) {
			return s.Kind == timeline.Held && s.Silence != "" && s.At.Add(silenceDelay).Before(sent)
		}
	}
	return false
}

// silenceDelay allows for the time that a new silence takes to reach the sending node.
const silenceDelay = 5 * time.Second

// sentSteps describes the selected notifications. Consecutive failures of an integration are merged
// into one step.
func (ex *Explainer) sentSteps(q *sentQuery) []timeline.Step {
	var out []timeline.Step
	failures := make(map[string]*failureStreak) // by integration
	peers := sync.OnceValue(func() []model.Peer { return new(ex.opts.Status()).Senders() })
	running := ex.opts.Dispatcher.RunningConfig()
	for _, e := range q.deliveries() {
		d := new(*e.Delivery)
		if d.Firing > 0 && running.NoResolved[d.Key.Receiver+"/"+d.Key.Integration] {
			d.Resolved = 0 // the record counts them, but the message left them out
		}
		id := d.Key.Integration
		name := IntegrationName(running, d.Key.Receiver, id)
		if d.Rotation != "" {
			id = d.Key.String() + d.Rotation
		} else if d.Key.Receiver != q.receiver {
			id = d.Key.String()
			name += " of receiver " + d.Key.Receiver
		}
		s := deliveryStep(d, name, !q.isNamedIn(d), peers)
		if s.Kind != timeline.Failed {
			// A restore revives a silence with its old start, and this node may have had no tick in the gap.
			if d.Firing > 0 && q.isNamedIn(d) && q.wasSilencedDuring(d) {
				s.Note += ". The silence was not in effect on the sending node then"
			}
			delete(failures, id)
			out = append(out, s)
			continue
		}
		if failures[id] == nil {
			s.At = model.AtMillis(d.FirstAt())
			failures[id] = &failureStreak{step: len(out), first: d, firstErr: s.Note}
			out = append(out, s)
		}
		f := failures[id]
		f.add(d)
		step := &out[f.step]
		step.Text, step.Note = s.Text+f.describeAttempts(peers()), f.describeErrors(s.Note, ex.opts.Now())
		if step.At.Before(q.since.Truncate(time.Millisecond)) { // the group's retries share one record
			step.Text += ", at first for earlier alerts"
		}
	}
	return elideMiddle(out)
}

// failureStreak holds the consecutive failures of an integration.
type failureStreak struct {
	step        int // index of the step that describes them
	first, last *model.Delivery
	firstErr    string
	tries       int
	nodes       model.FailedNodes
}

func (f *failureStreak) add(d *model.Delivery) {
	f.last = d
	f.tries += max(1, int(d.Tries))
	f.nodes.Add(model.NodesOf(d))
}

// describeAttempts returns the words that follow "failed", as in " 2 times on node1".
func (f *failureStreak) describeAttempts(peers []model.Peer) (text string) {
	if f.tries > 1 {
		text = fmt.Sprintf(" %d times", f.tries)
	}
	if first := model.SenderName(peers, f.first.Node); first != "" && f.nodes.Several {
		text += " across the nodes" // the first and the last are often the same
		if !f.first.IsMerged() {
			text += ", first on " + first
		}
	}
	return text + f.nodes.Describe(peers)
}

// describeErrors returns the note of the step, which has the time of the first failure.
func (f *failureStreak) describeErrors(lastErr string, now time.Time) string {
	switch {
	case lastErr != f.firstErr:
		at := timeline.Clock(f.last.At.Time(), now.UTC())
		return fmt.Sprintf("first error: %s; last error, at %s UTC: %s", f.firstErr, at, lastErr)
	case f.last.IsMerged(): // the errors in between are unknown
		return "last error: " + lastErr
	default:
		return lastErr
	}
}

// elideMiddle replaces the middle of a long list with one step.
func elideMiddle(all []timeline.Step) []timeline.Step {
	numHidden := len(all) - oldestShown - newestShown
	if numHidden < 2 {
		return all
	}
	hidden := all[oldestShown : oldestShown+numHidden]
	middle := timeline.Step{At: hidden[0].At, Kind: timeline.Sent, Text: fmt.Sprintf("%d more notifications", numHidden), Omitted: numHidden}
	if slices.ContainsFunc(hidden, func(s timeline.Step) bool { return s.Kind == timeline.Failed }) {
		middle.Note = "Some of them failed."
	}
	return slices.Concat(all[:oldestShown], []timeline.Step{middle}, all[oldestShown+numHidden:])
}

// deliveryStep describes one notification. aboutGroup is set if its record does not name the alert.
func deliveryStep(d *model.Delivery, name string, aboutGroup bool, peers func() []model.Peer) timeline.Step {
	s := timeline.Step{
		At:          model.AtMillis(d.At),
		Delivery:    d.Seq,
		Receiver:    d.Key.Receiver,
		Integration: d.Key.Integration,
		AboutGroup:  aboutGroup,
	}
	via := name
	if d.Rotation != "" {
		name += " of " + OnCallName(d.Key.Receiver, d.Rotation)
	}
	switch d.Outcome {
	case model.OutcomeSent:
		s.Kind, s.Text = timeline.Sent, name+" notified"
		if d.Rotation != "" {
			s.Text = OnCallName(d.Key.Receiver, d.Rotation) + " notified via " + via
		}
		if notify.IsForward(d.Key.Integration) {
			s.Text = "Forwarded to " + d.Key.Receiver
		}
		s.Note = MessageText(d)
		if aboutGroup {
			s.Note += " in its group"
		}
		if d.Note == model.ShadowNote {
			s.Text, s.Note = wording.InShadow(true, s.Text), strings.TrimSuffix(s.Note+". "+d.Error, ". ")
			break
		}
		if d.Resend != nil {
			s.Text += " again at the request of " + d.Resend.By
		}
		s.Note += fmt.Sprintf(", accepted in %d ms", d.Took)
		if d.Tries > 1 { // the record does not keep the error of that attempt
			s.Note += ", after a failed attempt" + model.NodesOf(d).Describe(peers())
		}
		if d.Degraded {
			s.Note += ", sent without a quorum"
		}
		if d.Error != "" {
			s.Note += ". " + d.Error
		}
		if d.Note != "" {
			s.Note += ". " + d.Note
		}
	case model.OutcomeExpired:
		s.Kind = timeline.Failed
		s.Text = name + " may not have been notified"
		s.Note = "The sending node stopped responding. Another node took over."
	default:
		s.Kind = timeline.Failed
		s.Text = name + " failed"
		if d.Resend != nil {
			s.Text += " at a resend that " + d.Resend.By + " requested"
		}
		s.Note = d.Error
	}
	return s
}

// MessageText summarizes a message, for example "2 firing, 1 resolved".
func MessageText(d *model.Delivery) string {
	var parts []string
	if d.Firing > 0 {
		parts = append(parts, fmt.Sprintf("%d firing", d.Firing))
	}
	if d.Resolved > 0 {
		parts = append(parts, fmt.Sprintf("%d resolved", d.Resolved))
	}
	return strings.Join(parts, ", ")
}

// partnerSentSteps describes the last messages that the partner cluster sent. This cluster's
// history does not include them.
func partnerSentSteps(out []dispatcher.Outlook) (steps []timeline.Step) {
	for i, name := range IntegrationNames(out) {
		if o := &out[i]; o.Notified && o.Partner.SentLast {
			steps = append(steps, about(o, timeline.Step{
				At:   model.At(o.Last),
				Kind: timeline.Sent,
				Text: name + " notified by partner " + o.Partner.Name,
			}))
		}
	}
	return steps
}
