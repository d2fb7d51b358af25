package dispatcher_test

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// page is an incident at a service. The previous incident with its key closed at quietSince.
type page struct {
	key                        string
	quietSince, opened, closed time.Duration
	messages                   []streamMessage
	// end is the message that closed the incident.
	end streamMessage
	// followsStrayEnd is set if the previous incident was closed only by reposted ends, or by those of alerts that
	// their receiver never had. Its own alerts were muted or rerouted. Tocsin ignores such ends.
	followsStrayEnd bool
}

// pagesAt is the model of a service. Simultaneous messages arrive with the resolved ones last.
func (s *pageScenario) pagesAt(service string, all streams) (pages []*page) {
	byKey := make(streams)
	for name, messages := range all {
		if to, key, _ := strings.Cut(name, " "); to == service {
			byKey[key] = slices.Clone(messages)
		}
	}
	for key, messages := range byKey {
		slices.SortFunc(messages, func(a, b streamMessage) int { return cmp.Or(cmp.Compare(a.at, b.at), b.numFiring()-a.numFiring()) })
		last, isStray := &page{closed: -scenarioLength}, false
		for _, m := range messages {
			if m.numFiring() == 0 {
				if m.at < last.closed {
					last.closed, last.end, isStray = m.at, m, s.isStrayEnd(m, last)
				}
				continue
			}
			if last.closed < scenarioLength {
				last = &page{key: key, quietSince: last.closed, opened: m.at, closed: scenarioLength, followsStrayEnd: isStray}
				pages = append(pages, last)
			}
			last.messages = append(last.messages, m)
		}
	}
	return pages
}

// isStrayEnd reports whether the resolved message m lacks a recent end of an alert that was firing in its receiver's
// last message. An older end is a reposted one.
func (s *pageScenario) isStrayEnd(m streamMessage, p *page) bool {
	var last streamMessage
	for _, earlier := range p.messages {
		if earlier.receiver == m.receiver {
			last = earlier
		}
	}
	return !slices.ContainsFunc(s.firings, func(f plannedFiring) bool {
		_, isListed := m.alerts[f.name()]
		return isListed && f.ends <= m.at && m.at <= s.flushedBy(f.ends) && paged([]streamMessage{last}, f, 0, m.at)
	})
}

// endsAllOf reports whether the resolved message m has all alerts that were firing in an earlier one.
func (m streamMessage) endsAllOf(earlier streamMessage) bool {
	for name, a := range earlier.alerts {
		if _, ok := m.alerts[name]; !ok && a.Ends == 0 {
			return false
		}
	}
	return true
}

// pagedService holds the incidents of both programs at one service. Its checks return a fault, or "".
type pagedService struct {
	*pagesResult
	name          string
	got, upstream []*page
}

func (r *pagesResult) service(name string) pagedService {
	return pagedService{r, name, r.pagesAt(name, r.tocsin.accepted), r.pagesAt(name, r.alertmanager.accepted)}
}

// services returns those that have got a message.
func (r *pagesResult) services() (all []pagedService) {
	names := make(map[string]bool)
	for _, stream := range slices.AppendSeq(slices.Collect(maps.Keys(r.tocsin.accepted)), maps.Keys(r.alertmanager.accepted)) {
		name, _, _ := strings.Cut(stream, " ")
		names[name] = true
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		all = append(all, r.service(name))
	}
	return all
}
