package dispatcher_test

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	nightsFirst = flag.Uint64("nights.first", 0, "the first seed of TestNightsWithoutQuorum")
	nightsRuns  = flag.Uint64("nights.runs", 150, "how many seeds TestNightsWithoutQuorum runs")
)

// I36: while nodes lose Raft, lag, die, are left alone and rejoin, none of them floods a receiver. Each lasting firing
// for which three Alertmanagers open an incident opens one with Tocsin too.
func TestNightsWithoutQuorum(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	totals := make(map[string]int)
	for seed := *nightsFirst; seed < *nightsFirst+*nightsRuns; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := newNight(seed)
			ours, theirs := s.playTocsin(t), s.playAlertmanagers(t)
			totals["messages of Tocsin"] += len(ours.messages)
			totals["messages of Alertmanager"] += len(theirs.messages)
			fail := func(job, format string, args ...any) {
				t.Errorf("VIOLATION I36: %s\nfaults:%s\nfirings:%s\nTocsin:%s\nAlertmanager:%s",
					fmt.Sprintf(format, args...), s.describeFaults(), s.describeFirings(job), ours.transcript(job), theirs.transcript(job))
			}
			if m, ok := ours.firstExcess(); ok {
				fail(ours.jobOf(m), "%s has sent over %d messages in the group_interval up to %v", m.from, maxPerInterval, m.at)
			}
			for _, p := range slices.Concat(s.newProblems(byGroup), s.newProblems(byAlert)) {
				switch {
				case !theirs.pages(p):
				case ours.pages(p):
					totals["pages of both"]++
				case ours.exceptionFor(p) != "":
					totals[ours.exceptionFor(p)]++
					totals["exceptions"]++
				default:
					fail(p.job, "the incident %q from %.0fs pages only with Alertmanager", p.key, p.from.Seconds())
				}
			}
		})
	}
	t.Log(totals)
	// The exceptions are too wide to check themselves. They take about three pages in a thousand.
	if *nightsRuns >= 50 && 100*totals["exceptions"] >= totals["pages of both"] {
		t.Error("VIOLATION I36: the exceptions cover 1 % of the pages or more")
	}
}

// maxPerInterval allows two ticks at the ends of a group_interval, each with a held resolution and a firing.
const maxPerInterval = 4

// firstExcess returns the first message with which a node exceeds maxPerInterval for a group.
func (b *inbox) firstExcess() (inboxMessage, bool) {
	for i, m := range b.messages {
		count := 0
		for _, earlier := range b.messages[:i+1] {
			if earlier.from == m.from && m.at-earlier.at < nightInterval && b.jobOf(earlier) == b.jobOf(m) {
				count++
			}
		}
		if count > maxPerInterval {
			return m, true
		}
	}
	return inboxMessage{}, false
}

// incidentService is a service that pages only when it opens an incident. It returns the key of a firing's incident.
type incidentService func(firing) string

func byGroup(f firing) string { return "job " + f.job }
func byAlert(f firing) string { return f.name }

// problem is a period in which alerts of one incident fire without a pause.
type problem struct {
	service  incidentService
	key, job string
	// quietSince is the end of the previous problem.
	quietSince, from, to time.Duration
}

// lastingTime is long enough for a flush, and for the turns of three nodes after the grace period. The times of the
// flushes decide whether either program notifies a shorter firing, or a shorter pause.
const lastingTime = nightInterval + 17500*ms + 2*15*sec

// newProblems returns the problems that last, and that follow a lasting pause.
func (s *story) newProblems(service incidentService) (lasting []problem) {
	firings := slices.SortedFunc(slices.Values(s.firings), func(a, b firing) int {
		return cmp.Or(strings.Compare(service(a), service(b)), cmp.Compare(a.from, b.from))
	})
	var all []problem
	for _, f := range firings {
		if last := len(all) - 1; last >= 0 && all[last].key == service(f) && f.from <= all[last].to {
			all[last].to = max(all[last].to, f.to)
		} else {
			all = append(all, problem{service: service, key: service(f), job: f.job, from: f.from, to: f.to})
		}
	}
	for i, p := range all {
		isFirst := i == 0 || all[i-1].key != p.key
		if !isFirst {
			p.quietSince = all[i-1].to
		}
		isNew := isFirst || p.from-p.quietSince > lastingTime
		if isNew && p.to-p.from > lastingTime {
			lasting = append(lasting, p)
		}
	}
	return lasting
}

// lists reports whether one of the firings belongs to the problem's incident.
func (b *inbox) lists(firings []int, p problem) bool {
	return slices.ContainsFunc(firings, func(n int) bool { return p.service(b.firings[n]) == p.key })
}

// closes reports whether a message closes the problem's incident.
func (b *inbox) closes(m inboxMessage, p problem) bool {
	return b.lists(m.resolved, p) && !b.lists(m.firing, p)
}

// notifies reports whether a message lists an alert of the problem as firing.
func (b *inbox) notifies(m inboxMessage, p problem) bool {
	return slices.ContainsFunc(m.firing, func(n int) bool {
		f := b.firings[n]
		return p.service(f) == p.key && p.from <= f.from && f.from <= p.to
	})
}

// pages reports whether a message about the problem has opened an incident.
func (b *inbox) pages(p problem) bool {
	isOpen := false
	for _, m := range b.messages {
		if !isOpen && b.notifies(m, p) {
			return true
		}
		isOpen = b.lists(m.firing, p) || isOpen && !b.closes(m, p)
	}
	return false
}

// exceptionFor returns the exception of I36 that lets a problem join an open incident, or "".
func (b *inbox) exceptionFor(p problem) string {
	senders, joinedAt := []int{0, 1, 2}, p.from // without a message, each node has taken the problem for notified
	if i := slices.IndexFunc(b.messages, func(m inboxMessage) bool { return b.notifies(m, p) }); i >= 0 {
		senders, joinedAt = []int{b.messages[i].sender()}, b.messages[i].at
	}
	var closing inboxMessage
	var firing []inboxMessage // since closing
	for _, m := range b.messages {
		if m.at > joinedAt || b.notifies(m, p) {
			break
		}
		if b.closes(m, p) {
			closing, firing = m, nil
		} else if b.lists(m.firing, p) {
			firing = append(firing, m)
		}
	}
	if len(firing) == 0 {
		return ""
	}
	opening, last := firing[0], firing[len(firing)-1]
	stillFired := slices.DeleteFunc(slices.Clone(opening.firing), func(n int) bool { return b.firings[n].to <= closing.at })
	since := min(last.at, p.quietSince)
	isWitness := func(node int) bool { return b.reachesNode(last, node) && !b.isDownWithin(node, since, joinedAt) }
	switch {
	case !b.lists(stillFired, p) && !b.reachesNode(closing, opening.sender()):
		return "reopened incident"
	case !slices.ContainsFunc(senders, isWitness) && b.isAnyAloneWithin(since, p.from):
		return "end known only elsewhere"
	default:
		return ""
	}
}

// reachesNode reports whether a node learns of a message at once: by gossip, or from the ledger if there is a quorum.
func (s *story) reachesNode(m inboxMessage, node int) bool {
	to, from := s.faultAt(node, m.at), s.faultAt(m.sender(), m.at)
	return node == m.sender() || from != "cut" && (to == "" || to == "lose raft" && m.isDegraded)
}

func (m inboxMessage) sender() int { return nodeIndex(m.from) }

// describeFirings lists the firings of a group.
func (s *story) describeFirings(job string) string {
	var text strings.Builder
	for n, f := range s.firings {
		if f.job == job {
			fmt.Fprintf(&text, " %d: %s %.0fs to %.0fs;", n, f.name, f.from.Seconds(), f.to.Seconds())
		}
	}
	return text.String()
}
