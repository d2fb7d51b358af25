package why

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// Verdict returns a summary of who was notified about a group, or why no one is. It is meant
// for lists, so it names integrations only if one has failed.
func (ex *Explainer) Verdict(g *Group) timeline.Verdict {
	if g.Held {
		return ex.mutedVerdict(g)
	}
	return ex.completeVerdict(g, briefVerdict(g.View.Receiver, ex.opts.Dispatcher.Outlook(g.View), ex.opts.Now()))
}

// completeVerdict turns the verdict for a group's own receiver into that for the group.
func (ex *Explainer) completeVerdict(g *Group, own timeline.Verdict) timeline.Verdict {
	hasOtherRoutes := len(g.Lead.Receivers) > 1
	if hasOtherRoutes { // they may have reached somebody
		own.Summary = strings.TrimPrefix(own.Summary, noOneReached)
	}
	v := own
	switch {
	case own.Summary == noOneNotified && (hasOtherRoutes || escalation.Escalates(g.View.Stages)):
		v = ex.withEscalation(g, timeline.Verdict{Summary: "Receiver " + g.View.Receiver + " has no integrations"})
	case own.Failed || own.TimeSuffix != "": // otherwise the first notification is still to come
		v = ex.withEscalation(g, own)
	}
	v.Detail = ex.reword(v.Detail)
	return v
}

// leadVerdict returns the verdict for the lead alert of a group that is not muted.
func (ex *Explainer) leadVerdict(g *Group) timeline.Verdict {
	outlooks, unaware := ex.leadOutlook(g)
	v := ex.completeVerdict(g, outlookVerdict(g.View.Receiver, outlooks, ex.opts.Now()))
	if len(unaware) > 0 && len(unaware) == len(outlooks) && !v.Failed {
		v.Summary = "Fired again, but " + g.View.Receiver + " was not notified (send_resolved: false)"
	}
	return v
}

// briefVerdict is like outlookVerdict, but leaves out the list of integrations unless one has failed.
// It still names the person on call.
func briefVerdict(receiver string, all []dispatcher.Outlook, now time.Time) timeline.Verdict {
	v := outlookVerdict(receiver, all, now)
	if v.Failed || len(all) == 0 {
		return v
	}
	own, member := countOwn(all), all[len(all)-1].Key.Receiver
	if own == 0 {
		receiver = OnCallName(member, receiver)
	}
	if integrations, isList := strings.CutPrefix(v.Summary, receiver+": "); isList {
		v.Summary = receiver
		if strings.HasSuffix(integrations, onCallSuffix) {
			v.Summary += ", " + member + onCallSuffix
		}
	}
	return v
}

// onCallSuffix marks the integrations of a rotation's member beside those of the rotation itself.
const onCallSuffix = " (on call)"

const (
	noOneReached  = "No one reached: "
	noOneNotified = "No one is notified"
)

// outlookVerdict summarizes the outlooks of a receiver. Failures take precedence over successes.
func outlookVerdict(receiver string, all []dispatcher.Outlook, now time.Time) timeline.Verdict {
	if len(all) == 0 {
		return timeline.Verdict{Summary: noOneNotified, Detail: "receiver " + receiver + " has no integrations"}
	}
	names, of := IntegrationNames(all), " of "+receiver
	switch own, member := countOwn(all), all[len(all)-1].Key.Receiver; own {
	case len(all):
	case 0:
		for i := range names {
			names[i] = strings.TrimSuffix(names[i], " of "+member)
		}
		receiver = OnCallName(member, receiver)
		of = " of " + receiver
	default:
		for i := own; i < len(all); i++ {
			names[i] += onCallSuffix
		}
		of = ""
	}
	var notified, failed []string
	var last, next time.Time
	var retryHangsSince time.Time // start of a retry that has no response yet
	for i := range all {
		o := &all[i]
		if o.Sending && o.Failures > 0 && isSlow(o.SendingSince, now) {
			retryHangsSince = o.SendingSince
		}
		switch {
		case o.Failures > 0:
			failed = append(failed, names[i])
			next = o.Next
		case o.Notified:
			notified = append(notified, names[i])
			last = model.MaxTime(last, o.Last)
		default:
			next = model.Sooner(next, o.Next)
		}
	}
	to := receiver + ": " + strings.Join(names, ", ")
	retry := timeline.Verdict{Summary: strings.Join(failed, ", ") + of + " failed", Failed: true}
	if !retryHangsSince.IsZero() {
		retry.Detail, retry.At = "trying again, no response for", model.At(retryHangsSince)
	} else if !next.IsZero() {
		retry.SetDue("next try", next)
	}
	switch {
	case len(failed) > 0 && len(all) == 1 && all[0].ForwardTTL > 0: // people are reached by other routes
		retry.Summary = "Forwarding to " + receiver + " failed"
		return retry
	case len(failed) > 0 && len(notified) == 0 && slices.ContainsFunc(all, isNotified): // only a later message has failed
		return retry
	case len(failed) > 0 && len(notified) == 0:
		retry.Summary = noOneReached + retry.Summary
		return retry
	case len(failed) > 0:
		return timeline.Verdict{
			Summary:    retry.Summary,
			Detail:     strings.Join(notified, ", ") + " notified",
			At:         model.At(last),
			TimeSuffix: "ago",
			Failed:     true,
		}
	case len(notified) > 0 && all[0].ForwardTTL > 0 && all[0].Notified:
		return timeline.Verdict{Summary: receiver, Detail: "forwarded", At: model.At(all[0].Last), TimeSuffix: "ago"}
	case len(notified) > 0:
		return timeline.Verdict{
			Summary:    receiver + ": " + strings.Join(notified, ", "),
			Detail:     "notified",
			At:         model.At(last),
			TimeSuffix: "ago",
		}
	default:
		return waitingVerdict(receiver, to, all, next, now)
	}
}

// waitingVerdict says what the first message to a receiver waits for. to names its integrations, and next is
// when the first of them is due.
func waitingVerdict(receiver, to string, all []dispatcher.Outlook, next, now time.Time) timeline.Verdict {
	hung := slices.IndexFunc(all, func(o dispatcher.Outlook) bool { return o.Sending && isSlow(o.SendingSince, now) })
	v := timeline.Verdict{Summary: to}
	switch {
	case all[0].Limit != nil:
		v.Summary = "Waits"
		v.Detail = "receiver " + cmp.Or(all[0].Key.Receiver, receiver) + " is at " + limitText(all[0].Limit)
	case all[0].Partner.Due:
		v.Detail = "left to partner " + all[0].Partner.Name
	case hung >= 0:
		v.Detail, v.At = "is being notified, no response for", model.At(all[hung].SendingSince)
	case slices.ContainsFunc(all, func(o dispatcher.Outlook) bool { return o.Sending }):
		v.Detail = "is being notified"
	case all[0].AwaitsPermit:
		v.Detail = "waits for a request slot"
	case next.IsZero() && all[0].ComingMute != nil:
		v.SetDue("not notified before a mute begins", all[0].ComingMute.From)
	case next.IsZero():
		v.Detail = "not notified"
	default:
		v.SetDue("will be notified", next)
	}
	return v
}

func isNotified(o dispatcher.Outlook) bool { return o.Notified }

// mutedVerdict returns the verdict for a muted group.
func (ex *Explainer) mutedVerdict(g *Group) timeline.Verdict {
	switch s := g.Lead.Status; StateOf(g.Lead) {
	case Inhibited:
		if by, _, ok := ex.opts.Dispatcher.InhibitedBy(g.Lead.Alert); ok && by.Name() != "" {
			return timeline.Verdict{Summary: "Inhibited by " + by.Name()}
		}
		return timeline.Verdict{Summary: "Inhibited by another alert"}
	case Muted:
		v := timeline.Verdict{Summary: MutedText(g.View.Route, strings.Join(s.MutedBy, ", "))}
		if _, until := ex.opts.Dispatcher.MutingIntervals(g.View.Route); !until.IsZero() {
			v.Detail, v.At = "for another", model.At(until)
		}
		return v
	default:
		last := ex.lastSilence(s.SilencedBy)
		if last == nil {
			return timeline.Verdict{Summary: "Silenced"}
		}
		then := "for another"
		if silence.IsUntilResolved(last) {
			then = "until resolved, at most"
		}
		return timeline.Verdict{Summary: silencedText(last), Detail: then, At: model.AtMillis(last.EndsAt), Note: last.Comment}
	}
}

// AckVerdict returns the verdict for acknowledged alerts.
func AckVerdict(a *model.Ack) timeline.Verdict {
	return timeline.Verdict{Summary: a.By + " is on it", Detail: "acknowledged", At: model.AtMillis(a.At), TimeSuffix: "ago", Note: a.Comment}
}
