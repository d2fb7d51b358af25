package dispatcher_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/template"
	prommodel "github.com/prometheus/common/model"
)

// webhookMessage is the default JSON, with the time of its arrival.
type webhookMessage struct {
	template.Data
	GroupKey string
	at       time.Duration
}

// webhooks returns the accepted messages.
func (n *pagedNetwork) webhooks() (all []webhookMessage) {
	for _, r := range acceptedOf(n.received) {
		m := webhookMessage{at: r.at}
		all = append(all, *orPanic(&m, json.Unmarshal(r.body, &m)))
	}
	return all
}

func (m webhookMessage) String() string {
	text := fmt.Sprint("\n  ", m.at.Truncate(sec), " ", m.GroupKey, " ", m.Status, " ")
	for _, a := range m.Alerts {
		text += map[string]string{"firing": "+", "resolved": "-"}[a.Status] + a.Labels["instance"]
	}
	return text
}

// consumer is a kind of service that reads webhooks. All page only when an incident opens, but they identify an
// incident in different ways. Each has either byMessage or byLabel.
type consumer struct {
	name string
	// byMessage returns the one incident that a message is about.
	byMessage func(webhookMessage) string
	// byLabel is the label that chooses the incident of each listed alert.
	byLabel prommodel.LabelName
	// derivesStatus is set if the service ignores the message's status, and looks for a listed alert that fires.
	derivesStatus bool
	// skipsBursts is set if the service drops a request that closely follows another.
	skipsBursts bool
}

// The services were chosen after reading their code. Only GoAlert was also run.
var consumers = []consumer{
	{name: "groupKey", byMessage: func(m webhookMessage) string { return m.GroupKey }}, // Grafana OnCall, FireHydrant
	{name: "groupLabels", byMessage: groupLabelsOf},                                    // IMPulse, ServiceNow
	{name: "groupLabels, own status", byMessage: groupLabelsOf, derivesStatus: true},   // jiralert
	{name: "some labels", byLabel: "rack"},                                             // Alerta, Squadcast, GitLab
	{name: "title", byMessage: titleOf},                                                // GoAlert
	{name: "fingerprint", byLabel: "instance"},                                         // Keep, Robusta
	{name: "fingerprint, no bursts", byLabel: "instance", skipsBursts: true},           // OneUptime
}

func groupLabelsOf(m webhookMessage) string { return fmt.Sprint(m.GroupLabels) }

// titleOf returns GoAlert's title, if the summary names the host or is missing.
func titleOf(m webhookMessage) string {
	var hosts []string
	for _, a := range m.Alerts {
		hosts = append(hosts, a.Labels["instance"])
	}
	return cmp.Or(m.CommonLabels["instance"], strings.Join(hosts, ","))
}

// incidentUpdate opens or closes an incident.
type incidentUpdate struct {
	incident string
	fires    bool
}

func (c consumer) updates(m webhookMessage) (all []incidentUpdate) {
	switch {
	case c.derivesStatus:
		return []incidentUpdate{{c.byMessage(m), len(m.Alerts.Firing()) > 0}}
	case c.byMessage != nil:
		return []incidentUpdate{{c.byMessage(m), m.Status == "firing"}}
	}
	for _, a := range m.Alerts {
		all = append(all, incidentUpdate{a.Labels[string(c.byLabel)], a.Status == "firing"})
	}
	return all
}

// covers reports whether somebody who is paged for the incident would find f.
func (c consumer) covers(incident string, f plannedFiring) bool {
	return c.byMessage != nil || incident == string(f.labels[c.byLabel])
}

// consumerResult is what one consumer has made of one program's messages.
type consumerResult struct {
	// paged holds the indexes of the firings that a page has covered.
	paged map[int]bool
	// extra counts the pages that were not the first for any firing.
	extra int
	// falseCloses counts the messages that left an unmuted firing alert without an incident.
	falseCloses int
	// open lists the incidents that are open.
	open []string
}

func (c consumer) read(s *hostScenario, messages []webhookMessage) consumerResult {
	r := consumerResult{paged: make(map[int]bool)}
	for i, m := range messages {
		if c.skipsBursts && i > 0 && m.at-messages[i-1].at < sec {
			continue
		}
		for _, u := range c.updates(m) {
			switch isOpen := slices.Contains(r.open, u.incident); {
			case u.fires && !isOpen:
				c.page(&r, s, u.incident, m.at)
			case !u.fires && isOpen:
				c.close(&r, s, u.incident, m.at)
			}
		}
	}
	return r
}

func (c consumer) page(r *consumerResult, s *hostScenario, incident string, at time.Duration) {
	r.open = append(r.open, incident)
	before := len(r.paged)
	for i, f := range s.firings {
		if s.mayFire(f, at) && !s.isSilenced(f, at) && c.covers(incident, f) {
			r.paged[i] = true
		}
	}
	if len(r.paged) == before {
		r.extra++
	}
}

func (c consumer) close(r *consumerResult, s *hostScenario, incident string, at time.Duration) {
	r.open = slices.DeleteFunc(r.open, func(other string) bool { return other == incident })
	isAbandoned := func(f plannedFiring) bool {
		hasOther := slices.ContainsFunc(r.open, func(other string) bool { return c.covers(other, f) })
		return s.surelyFires(f, at) && !s.isSilenced(f, at) && c.covers(incident, f) && !hasOther
	}
	if slices.ContainsFunc(s.firings, isAbandoned) {
		r.falseCloses++
	}
}
