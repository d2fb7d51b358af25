package dispatcher_test

import (
	"slices"
	"strings"
	"time"
)

// These are the cases in which Tocsin may lack a message or a page of Alertmanager. I34 lists them. In the first
// four, the times of the flushes decide, so two Alertmanagers can differ too.
const (
	// exemptBrief: the alert could arrive for less than one group_interval. It ended, or a mute, an edit or an
	// outage came between. The same goes for an end that a rejection or an edit later makes impossible.
	exemptBrief = "brief chance"
	// exemptRival: for all but such a period, its message could have an alert that is rejected or has another owner.
	// That alert was firing, or Alertmanager's group could still have its end.
	exemptRival = "rival alert"
	// exemptSecondFiring: without send_resolved, the receiver has an earlier firing, whose end may be unrecorded.
	exemptSecondFiring = "second firing"
	// exemptUnlisted: max_alerts has kept the alert out of a message, as it would in Alertmanager's flush at that time.
	exemptUnlisted = "beyond max_alerts"
	// exemptOwner: Tocsin has told the alert's owner instead of the default recipient. Or both programs have told
	// the default recipient, and Alertmanager only repeats the alert to its owner.
	exemptOwner = "owner or default"
	// exemptFormer: Tocsin has told the recipient from before a file or a template changed, and the route's matchers
	// are the same since. Alertmanager tells the new one only because it sends the group again, or a moment later.
	exemptFormer = "former recipient"
	// exemptStrayEnd: Tocsin delivers the alert, but in an incident that a stray end has closed with Alertmanager.
	// See page.followsStrayEnd.
	exemptStrayEnd = "stray end"
	// exemptContinued: Tocsin delivers the alert, but under the key from before an edit of the matchers.
	exemptContinued = "continued incident"
)

var pageExemptions = []string{exemptBrief, exemptRival, exemptSecondFiring, exemptUnlisted, exemptOwner, exemptFormer, exemptStrayEnd, exemptContinued}

// exemption returns why Tocsin may lack Alertmanager's delivery of f at the given time, or "".
func (s pagedService) exemption(f plannedFiring, at time.Duration) string {
	// lasts reports whether a condition holds for a whole interval that includes the delivery.
	lasts := func(holds func(plannedFiring, time.Duration) bool) bool {
		from := at
		for from > at-s.lag() && holds(f, from-sec/2) {
			from -= sec / 2
		}
		return throughout(from, from+s.lag(), func(t time.Duration) bool { return holds(f, t) })
	}
	switch {
	case s.reachesOwnerOrDefault(f, at):
		return exemptOwner
	case s.reachedFormerRecipient(f, at):
		return exemptFormer
	case !lasts(s.canArrive):
		return exemptBrief
	case !lasts(s.arrivesUnrivaled):
		return exemptRival
	case s.isSecondFiring(f):
		return exemptSecondFiring
	case s.wasUnlisted(f, at):
		return exemptUnlisted
	}
	return ""
}

// canArrive reports whether f fires, unmuted and routed to the service, which is up.
func (s pagedService) canArrive(f plannedFiring, at time.Duration) bool {
	unowned := f.labels.Clone()
	delete(unowned, "owner")
	isRouted := slices.Contains(s.servicesOf(f.labels, at), s.name) || slices.Contains(s.servicesOf(unowned, at), s.name)
	return isRouted && s.outageAt(at) == nil && s.isUnmuted(f, at)
}

// arrivesUnrivaled is like canArrive, but also requires that no alert can get the message rejected or redirected.
func (s pagedService) arrivesUnrivaled(f plannedFiring, at time.Duration) bool {
	owner := f.labels["owner"]
	isRival := func(other plannedFiring) bool {
		spoils := s.rejection != 0 && other.name() == "a0" || owner != "" && other.labels["owner"] != owner
		return spoils && other.first <= at && (at < s.droppedBy(other) || s.retriesEnd(other, at))
	}
	return s.canArrive(f, at) && !slices.ContainsFunc(s.firings, isRival)
}

// retriesEnd reports whether a request of Tocsin with the end of f was rejected, Prometheus still reposts that end, and
// any flush of Alertmanager can have it too. That is so after a mute, or if Alertmanager has met the same rejection.
func (s pagedService) retriesEnd(f plannedFiring, at time.Duration) bool {
	isRejected := func(m pagedMessage) bool {
		return f.ends < m.at && m.at < at && m.status == s.rejection && m.ends(f.name())
	}
	affectsBoth := !s.isUnmuted(f, f.ends-1) || slices.ContainsFunc(s.alertmanager.received, isRejected)
	return at < f.ends+15*minute && affectsBoth && slices.ContainsFunc(s.tocsin.received, isRejected)
}

// droppedBy returns the latest time at which Alertmanager's group has f. If f fired alone and only in an outage,
// its end needs no message, so the outage does not keep it in the group.
func (s *pageScenario) droppedBy(f plannedFiring) time.Duration {
	flushed := f.ends + s.interval
	isAlone := !slices.ContainsFunc(s.firings, func(o plannedFiring) bool {
		return o.first < flushed && (o.name() != f.name() || o.first != f.first)
	})
	if o := s.outageAt(f.first); isAlone && o != nil && flushed < o.to {
		return flushed
	}
	return s.flushedBy(f.ends)
}

// flushedBy returns the latest time of the first flush after t that can arrive.
func (s *pageScenario) flushedBy(t time.Duration) time.Duration {
	for _, o := range s.outages {
		if o.from < t+s.interval && t < o.to {
			t = o.to
		}
	}
	return t + s.interval
}

// isLive reports whether nothing hinders f for incidentLag from the given time.
func (s pagedService) isLive(f plannedFiring, from time.Duration) bool {
	isOwners := f.labels["owner"] == "" || strings.HasSuffix(s.name, "/"+string(f.labels["owner"]))
	return isOwners && throughout(from, from+incidentLag, func(at time.Duration) bool { return s.arrivesUnrivaled(f, at) })
}

func (s pagedService) reachesOwnerOrDefault(f plannedFiring, at time.Duration) bool {
	host, _, _ := strings.Cut(s.name, "/")
	return f.labels["owner"] != "" && slices.ContainsFunc(s.services(), func(other pagedService) bool {
		deliveries := other.deliveries(f)
		isOwners := other.name == host+"/"+string(f.labels["owner"])
		isRepeat := strings.HasPrefix(other.name, host) && (len(deliveries) > 0 && deliveries[0] < at || s.followsBriefPause(f))
		return (isOwners || isRepeat) && other.learns(f, at)
	})
}

// followsOwnersEnd reports whether Alertmanager has closed the default recipient's previous incident with the end of
// an alert that Tocsin has sent to its owner. If an edit has left an incident open there, it stays open with Tocsin.
func (s pagedService) followsOwnersEnd(want *page) bool {
	return s.followsEnd(want, func(f plannedFiring, at time.Duration) bool {
		return slices.ContainsFunc(acceptedOf(s.tocsin.received), func(m pagedMessage) bool {
			isOwners := m.service != s.name && strings.HasSuffix(m.service, "/"+string(f.labels["owner"]))
			return isOwners && m.ends(f.name()) && (m.at-at).Abs() <= s.lag()
		})
	})
}

// followsEnd reports whether Alertmanager has closed the incident before want with a recent end that passes the test.
// The test gets the time of that message.
func (s pagedService) followsEnd(want *page, test func(plannedFiring, time.Duration) bool) bool {
	i := slices.IndexFunc(s.upstream, func(p *page) bool { return p.key == want.key && p.closed == want.quietSince })
	return i >= 0 && slices.ContainsFunc(s.firings, func(f plannedFiring) bool {
		end := s.upstream[i].end
		_, isListed := end.alerts[f.name()]
		isRecent := f.ends <= end.at && end.at <= s.flushedBy(f.ends)
		return isListed && isRecent && test(f, end.at)
	})
}

// followsBriefEnd reports whether Alertmanager has closed the previous incident with an end that had only a brief
// chance: an outage began right after it, or it belongs to a firing that fits between two flushes of Tocsin.
func (s pagedService) followsBriefEnd(want *page) bool {
	return s.followsEnd(want, func(f plannedFiring, at time.Duration) bool {
		isCutShort := slices.ContainsFunc(s.outages, func(o plannedOutage) bool { return at < o.from && o.from < f.ends+s.interval })
		return isCutShort && f.next < want.opened || f.ends-f.first < s.interval && !s.learns(f, at)
	})
}

// reachedFormerRecipient reports whether Tocsin has delivered f before a file or a template led its integration to
// this service, and the group's matchers have not changed since.
func (s pagedService) reachedFormerRecipient(f plannedFiring, at time.Duration) bool {
	now := s.versionAt(at)
	return slices.ContainsFunc(s.tocsin.received, func(m pagedMessage) bool {
		isRedirected := m.fires(f.name()) && m.service != s.name && now.serviceOf(m) == s.name && s.inlineAddress(s.versionAt(m.at), m) == s.inlineAddress(now, m)
		return isRedirected && m.at <= at && !s.hasMoved(f, m.receiver, m.at, at) && s.service(m.service).learns(f, at)
	})
}

// followsBriefPause reports whether the pause before f fits between two flushes, so that f can count as a repeat.
func (s *pageScenario) followsBriefPause(f plannedFiring) bool {
	return slices.ContainsFunc(s.firings, func(o plannedFiring) bool {
		return o.name() == f.name() && o.next == f.first && f.first-o.ends < s.interval
	})
}

// isSecondFiring reports whether Tocsin has delivered an earlier firing of f without send_resolved, and no flush since
// was certain to record its end. That takes a flush without an unmuted alert, while Prometheus reposts the end.
func (s pagedService) isSecondFiring(f plannedFiring) bool {
	i := slices.IndexFunc(s.firings, func(o plannedFiring) bool { return o.name() == f.name() && o.next == f.first })
	if s.sendsResolved() || i < 0 {
		return false
	}
	var delivered time.Duration
	for name, messages := range s.tocsin.accepted {
		for _, m := range messages {
			if (s.byOwner || strings.HasPrefix(name, s.name+" ")) && paged([]streamMessage{m}, f, 0, f.first) {
				delivered = max(delivered, m.at)
			}
		}
	}
	isQuiet := func(at time.Duration) bool {
		return !slices.ContainsFunc(s.firings, func(o plannedFiring) bool { return s.isUnmuted(o, at) })
	}
	ended := s.firings[i].ends
	for from := max(delivered, ended); from+s.lag() < min(f.first, ended+15*minute); from += 5 * sec {
		if throughout(from, from+s.lag(), isQuiet) {
			return false
		}
	}
	return delivered > 0
}

// wasUnlisted reports whether Tocsin has sent a message with f while there were max_alerts alerts that Alertmanager lists
// first. They were firing, or Alertmanager sends their ends at about that time too.
func (s pagedService) wasUnlisted(f plannedFiring, at time.Duration) bool {
	hasEnd := func(m streamMessage, o plannedFiring) bool {
		_, isListed := m.alerts[o.name()]
		return isListed && o.ends <= m.at && m.at < o.next && slices.ContainsFunc(s.alertmanager.received, func(u pagedMessage) bool {
			return u.service == s.name && u.ends(o.name()) && (u.at-m.at).Abs() <= s.lag()
		})
	}
	isFull := func(m streamMessage) bool {
		ahead := slices.DeleteFunc(slices.Clone(s.firings), func(o plannedFiring) bool {
			return o.name() >= f.name() || !s.canArrive(o, m.at) && !hasEnd(m, o)
		})
		return m.at <= at+s.lag() && s.canArrive(f, m.at) && len(ahead) >= s.maxAlerts
	}
	return s.maxAlerts > 0 && slices.ContainsFunc(s.got, func(p *page) bool { return slices.ContainsFunc(p.messages, isFull) })
}

// continuesIncident reports whether Tocsin has f in an incident under another key than want's, after an edit. It must
// have opened that incident after want's key was last closed, unless both happened before the edit.
func (s pagedService) continuesIncident(want *page, f plannedFiring) bool {
	edit := s.lastEdit(want.opened)
	return edit > 0 && slices.ContainsFunc(s.got, func(p *page) bool {
		return p.key != want.key && (want.quietSince < edit || want.quietSince <= p.opened) && s.learnsIn(p, f, want.opened)
	})
}
