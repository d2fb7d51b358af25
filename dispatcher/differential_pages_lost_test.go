package dispatcher_test

import (
	"fmt"
	"slices"
	"time"
)

// lostPages runs the checks for what Tocsin lacks. An incident service has further ones, because only a message that
// opens an incident pages.
func (s pagedService) lostPages(tally pagesTally) []string {
	faults := []string{s.losesFiring(tally)}
	if s.integration.filesIncidents {
		faults = append(faults, s.losesPage(tally), s.lacksIncident(), s.staysOpen(tally))
	}
	return slices.DeleteFunc(faults, func(fault string) bool { return fault == "" })
}

// deliveries returns the times at which Alertmanager has told the service of f, in order.
func (s pagedService) deliveries(f plannedFiring) (times []time.Duration) {
	until := f.next
	if until >= scenarioActivity { // there is no next firing
		until = scenarioLength
	}
	for _, p := range s.upstream {
		for _, m := range p.messages {
			if paged([]streamMessage{m}, f, f.first, until) {
				times = append(times, m.at)
			}
		}
	}
	slices.Sort(times)
	return times
}

// losesFiring checks that each firing which Alertmanager delivers arrives from Tocsin too.
func (s pagedService) losesFiring(tally pagesTally) string {
	for _, f := range s.firings {
		deliveries, reason := s.deliveries(f), ""
		tally[totalFirings] += min(1, len(deliveries))
		for _, at := range deliveries {
			if s.learns(f, at) {
				continue
			}
			reason = s.exemption(f, at)
			if reason == "" {
				return fmt.Sprintf("loses a firing: %s at %v", f.name(), at)
			}
		}
		tally[reason]++
	}
	return ""
}

// learns reports whether Tocsin delivers f by one interval after the given time, or an open incident already has it.
func (s pagedService) learns(f plannedFiring, at time.Duration) bool {
	return slices.ContainsFunc(s.got, func(p *page) bool { return s.learnsIn(p, f, at) })
}

func (s pagedService) learnsIn(p *page, f plannedFiring, at time.Duration) bool {
	var hasIt bool
	for _, m := range p.messages {
		if a, ok := m.alerts[f.name()]; ok && m.at <= at {
			hasIt = a.Ends == 0
		}
	}
	return hasIt && at < p.closed && s.sendsResolved() || paged(p.messages, f, f.first, at+s.lag())
}

// losesPage checks Alertmanager's pages, and counts those that are exempt.
func (s pagedService) losesPage(tally pagesTally) (fault string) {
	for _, want := range s.upstream {
		missed := slices.DeleteFunc(s.missedFirings(want), func(f plannedFiring) bool { // losesFiring counts these
			return s.reachedFormerRecipient(f, want.opened) || !s.learns(f, want.opened) && s.reachesOwnerOrDefault(f, want.opened)
		})
		if len(missed) == 0 {
			continue
		}
		missed = slices.DeleteFunc(missed, func(f plannedFiring) bool { return s.continuesIncident(want, f) })
		switch {
		case len(missed) == 0:
			tally[exemptContinued]++
		case want.followsStrayEnd:
			tally[exemptStrayEnd]++
		case s.followsOwnersEnd(want):
			tally[exemptOwner]++
		case s.followsBriefEnd(want):
			tally[exemptBrief]++
		case fault == "":
			fault = fmt.Sprintf("loses a page: %s at %v", missed[0].name(), want.opened)
		}
	}
	return fault
}

// missedFirings returns the firings of a page of Alertmanager that are new to the service, and for which Tocsin
// did not page. It must page during the firing, or have opened the same incident earlier. Firings and pauses
// that fit between two ticks are ignored.
func (s pagedService) missedFirings(want *page) (missed []plannedFiring) {
	if want.opened-want.quietSince <= incidentLag {
		return nil
	}
	for _, f := range s.firings {
		knew := func(p *page) bool { return paged(p.messages, f, f.first, want.opened-1) }
		isNew := paged(want.messages, f, f.first, want.opened) && !slices.ContainsFunc(s.upstream, knew)
		matches := func(p *page) bool {
			isSame := p.key == want.key && p.opened >= want.quietSince
			return p.opened <= want.opened+incidentLag && (p.opened >= f.first || isSame)
		}
		if isNew && !slices.ContainsFunc(s.got, matches) && s.isLive(f, want.opened) {
			missed = append(missed, f)
		}
	}
	return missed
}

// lacksIncident checks that a live alert has an open incident whenever it has one with Alertmanager.
func (s pagedService) lacksIncident() string {
	if s.byOwner {
		return "" // Alertmanager leaves incidents open when a group's recipient changes, so they prove nothing
	}
	for _, f := range s.firings {
		for at := f.first; at < f.ends; at += 10 * sec {
			end := at + incidentLag
			always := func(p *page) bool { return end < p.closed && paged(p.messages, f, f.first, at) }
			ever := func(p *page) bool { return at < p.closed && paged(p.messages, f, 0, end) }
			if slices.ContainsFunc(s.upstream, always) && !slices.ContainsFunc(s.got, ever) && s.isLive(f, at) && !s.reachedFormerRecipient(f, at) {
				return fmt.Sprintf("lacks an incident: %s at %v", f.name(), at)
			}
		}
	}
	return ""
}

// staysOpen checks that each incident is resolved. After a rejection or an edit of the receivers, that may be
// impossible, so it is required only if Alertmanager delivers the end.
func (s pagedService) staysOpen(tally pagesTally) string {
	if s.byOwner && s.integration.list == "webhook_configs" {
		return "" // in both programs, an end goes to the URL that the labels of its own message choose
	}
	first := s.versions[0]
	mayLoseEnd := s.rejection != 0 || slices.ContainsFunc(s.versions, func(v pagedVersion) bool {
		return v.host != first.host || v.key != first.key || v.suffix != first.suffix || v.token != first.token || v.redirection != first.redirection
	})
	for _, p := range s.got {
		last := p.messages[len(p.messages)-1]
		resolves := func(u *page) bool {
			hadTime := s.versionAt(u.closed+s.lag()).since <= u.closed
			return u.key == p.key && u.closed > last.at && u.end.endsAllOf(last) && hadTime
		}
		resolvesSurely := func(u *page) bool {
			return resolves(u) && !slices.ContainsFunc(s.firings, func(f plannedFiring) bool {
				_, isListed := u.end.alerts[f.name()]
				returnsSoon := u.closed < f.first && f.first < u.closed+s.interval && s.followsBriefPause(f)
				return isListed && (returnsSoon || f.covers(u.closed)) // Alertmanager still sends a pending end
			})
		}
		switch {
		case p.closed < scenarioLength:
		case mayLoseEnd && s.isClosedByChance(p):
			tally[exemptContinued]++
		case !mayLoseEnd || slices.ContainsFunc(s.upstream, resolvesSurely):
			return fmt.Sprintf("stays open: %s from %v", p.key, p.opened)
		case slices.ContainsFunc(s.upstream, resolves):
			tally[exemptBrief]++
		}
	}
	return ""
}

// isClosedByChance reports whether an edit has left p open in both programs, and Alertmanager has closed it only because
// a later edit led other firings into it. Tocsin has paged for those under the key that it continues.
func (s pagedService) isClosedByChance(p *page) bool {
	last := p.messages[len(p.messages)-1]
	return slices.ContainsFunc(s.upstream, func(u *page) bool {
		i := slices.IndexFunc(u.messages, func(m streamMessage) bool { return m.at > last.at+s.lag() })
		if u.key != p.key || u.opened > last.at || i < 0 || s.lastEdit(u.messages[i].at) < last.at {
			return false
		}
		hasEnded := !slices.ContainsFunc(s.firings, func(f plannedFiring) bool {
			return f.covers(u.messages[i].at) && paged(p.messages, f, f.first, last.at)
		})
		return hasEnded && slices.ContainsFunc(s.got, func(o *page) bool {
			return o.key != p.key && (o.opened-u.messages[i].at).Abs() <= s.lag()
		})
	})
}
