// Package reporttest provides the history of a realistic night, for tests of reports and the History
// view.
package reporttest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
)

// Now is the morning after the night: a Friday, at 08:40 in Central European Time.
var Now = time.Date(2027, 1, 15, 8, 40, 0, 0, time.FixedZone("CET", 3600))

// At returns a time of that Friday. Negative hours are on earlier days.
func At(hour, minute int) time.Time {
	return time.Date(2027, 1, 15, hour, minute, 0, 0, Now.Location())
}

// Run builds a history.Run. Its methods take minutes after the start, and must be called in the order of
// the events.
type Run struct{ *history.Run }

// NewRun returns a run that lasts the given number of minutes, or is open if that is 0. Each alert is
// given as "name=value name=value".
func NewRun(severity alert.Severity, rule, title string, start time.Time, minutes int, alerts ...string) Run {
	r := Run{&history.Run{
		ID: fmt.Sprintf("%x", alert.NewLabels(map[string]string{rule: alerts[0]}).Fingerprint()), Start: start, Open: minutes == 0,
		Severity: severity, Name: rule, Title: title, Count: len(alerts),
	}}
	if !r.Open {
		r.End = r.after(minutes)
	}
	var all []*alert.Alert
	for _, text := range alerts {
		set := map[string]string{"alertname": rule, "cluster": "prod-eu1"}
		for _, pair := range strings.Fields(text) {
			name, value, _ := strings.Cut(pair, "=")
			set[name] = value
		}
		a := &alert.Alert{Labels: alert.NewLabels(set)}
		all, r.Alerts = append(all, a), append(r.Alerts, a.Labels)
	}
	r.Where, r.Labels = describe.Place(all), describe.SharedLabels(all)
	return r
}

func (r Run) after(minutes int) time.Time { return r.Start.Add(time.Duration(minutes) * time.Minute) }

// Add adds an event.
func (r Run) Add(minutes int, e history.Event) Run {
	e.At = r.after(minutes)
	r.Events = append(r.Events, e)
	return r
}

// Deliver adds a delivery to an integration that is given as "receiver/type".
func (r Run) Deliver(minutes int, kind history.Kind, to string) Run {
	receiver, integration, _ := strings.Cut(to, "/")
	d := &model.Delivery{Key: model.DeliveryKey{Receiver: receiver, Integration: integration}, Firing: uint32(r.Count), Reason: model.ReasonFirst}
	d.At = model.MillisOf(r.after(minutes))
	switch kind {
	case history.Failed:
		d.Error, d.Tries = "503 Service Unavailable", 2
	case history.FellBack:
		d.Escalation = &model.Escalation{Fallback: true, From: "oncall", After: model.Seconds(60 * minutes)}
	case history.Escalated:
		d.Escalation = &model.Escalation{From: "oncall", After: model.Seconds(60 * minutes)}
	}
	return r.Add(minutes, history.Event{Kind: kind, Delivery: d})
}

// Ack adds an acknowledgement.
func (r Run) Ack(minutes int, by, comment string) Run {
	a := &model.Ack{By: by, Comment: comment, At: model.MillisOf(r.after(minutes))}
	if r.Answer == nil {
		r.Answer = a
	}
	return r.Add(minutes, history.Event{Kind: history.Acknowledged, Ack: a})
}

// Silence adds a silence that lasts until the run's end.
func (r Run) Silence(minutes int, by, comment string) Run {
	s := &model.Silence{CreatedBy: by, Comment: comment}
	r.Muted = append(r.Muted, history.Mute{Kind: history.BySilence, From: r.after(minutes), Until: r.End, By: by, Silence: s})
	return r.Add(minutes, history.Event{Kind: history.Silenced, Silence: s})
}

// HistoryOf returns a history with the runs that q selects, and no cluster events.
func HistoryOf(q history.Query, runs ...Run) *history.History {
	h := &history.History{}
	for _, r := range runs {
		if (r.Open || r.End.After(q.From)) && (q.Until.IsZero() || r.Start.Before(q.Until)) && (q.Group == "" || q.Group == r.ID) && (q.Match == nil || q.Match(r.Run)) {
			h.Runs = append(h.Runs, r.Run)
		}
	}
	slices.SortStableFunc(h.Runs, func(a, b *history.Run) int { return a.Start.Compare(b.Start) })
	return h
}

// Night returns the part of the night that q selects. A rack failed at 02:14, while PagerDuty was
// down. That set off the given number of further groups.
func Night(q history.Query, further int) *history.History {
	h := HistoryOf(q, slices.Concat(incidents(), warnings(), aftermath(further))...)
	h.Versions = []history.Version{
		{Rev: 41, At: At(-10, 5), Author: "bob", Comment: "send payments to their own channel"},
		{Rev: 42, At: At(7, 50), Author: "user:ann", Comment: "NodeDown inhibits pod alerts"},
	}
	h.QuorumLosses = []model.QuorumLoss{{From: model.MillisOf(At(2, 41)), Until: model.MillisOf(At(2, 53))}}
	h.Outages = []history.Outage{{
		Receiver: "oncall", Integration: "pagerduty", From: At(2, 14), Until: At(2, 36), Recovered: true,
		Error: "503 Service Unavailable", FellBack: 2, FallbackTo: []string{"sms"},
	}}
	return h
}

const pager, chat = "oncall/pagerduty", "team-chat/slack"

func incidents() []Run {
	const burn = "The service is burning too much error budget."
	paged := func(rule, title string, start time.Time, minutes int, labels string) Run {
		return NewRun(alert.Critical, rule, title, start, minutes, labels).Deliver(0, history.Notified, pager).Deliver(0, history.Notified, "oncall/email")
	}
	var rack []string
	for i := range 12 {
		rack = append(rack, fmt.Sprintf("instance=node-%02d.example.com:9100 rack=r0", i))
	}
	return []Run{
		paged("ErrorBudgetBurn", burn, At(8, 29), 0, "service=search-api namespace=search"),
		paged("NodeFilesystemAlmostOutOfSpace", "Filesystem has less than 3% space left.", At(5, 37), 0, "instance=node-21:9100 mountpoint=/var/lib/postgresql").
			Ack(3, "ann", "deleting old WAL files"),
		paged("ErrorBudgetBurn", burn, At(-13, 20), 52, "service=checkout-api namespace=checkout").Ack(2, "bob", "rolling back release 4.18"),
		paged("KubePersistentVolumeFillingUp", "PersistentVolume is filling up.", At(-9, 42), 228, "persistentvolumeclaim=data-kafka-2 namespace=kafka").
			Ack(4, "bob", "resizing the volume").Silence(63, "bob", "waiting for the resize"),
		paged("PostgresReplicationLag", "Replica is lagging behind its primary.", At(-1, 48), 11, "instance=pg-orders-2:9187 datname=orders"),
		NewRun(alert.Critical, "NodeDown", "Node is unreachable.", At(2, 14), 118, rack...).
			Deliver(0, history.Failed, pager).Deliver(1, history.Failed, pager).Deliver(5, history.FellBack, "sms/sns").Deliver(15, history.Escalated, "leads/pushover").
			Ack(17, "cem", "switch of r0 is dead, swapping it").Add(118, history.Event{Kind: history.Ended}),
		NewRun(alert.Critical, "KafkaUnderReplicated", "Partitions are under-replicated.", At(2, 19), 84, "service=kafka topic=orders").
			Deliver(0, history.Failed, pager).Deliver(5, history.FellBack, "sms/sns").Ack(7, "ann", "follows from rack r0"),
	}
}

func warnings() []Run {
	cert := NewRun(alert.Warning, "CertManagerCertExpirySoon", "Certificate expires in less than 14 days.", At(-14, 12), 0, "name=shop-tls namespace=ingress")
	for i := range 6 {
		cert.Deliver(240*i, history.Notified, chat)
	}
	held := NewRun(alert.Warning, "TargetDown", "One or more targets are unreachable.", At(2, 24), 110, "job=kubelet")
	held.Muted = []history.Mute{{Kind: history.ByInhibition, From: held.Start, Until: held.End, By: "NodeDown"}}
	job := NewRun(alert.Warning, "KubeJobFailed", "Job failed to complete.", At(4, 30), 165, "job_name=invoice-export namespace=billing").Deliver(0, history.Notified, chat)
	job.EndUnknown = true
	runs := []Run{
		cert, held, job,
		NewRun(alert.Warning, "NodeClockNotSynchronising", "Clock not synchronising.", At(-6, 5), 310, "instance=node-03:9100 cluster=staging").
			Deliver(0, history.Notified, chat).Silence(48, "bob", "new NTP servers"),
	}
	for i := range 13 {
		runs = append(runs, NewRun(alert.Info, "CPUThrottlingHigh", "Processes experience elevated CPU throttling.", At(-15, 11+75*i+i*i%7*4), 8+i*5%18,
			"pod=media-api-rbxrr container=ffmpeg namespace=media").Deliver(0, history.Notified, chat))
	}
	return runs
}

func aftermath(groups int) (runs []Run) {
	for i := range groups {
		start := At(2, 22+i*i%37)
		minutes := 45 + i*29%80
		namespace := fmt.Sprint("namespace=team-", i)
		r := NewRun(alert.Warning, "KubePodCrashLooping", "Pod is crash looping.", start, minutes, namespace+fmt.Sprintf(" pod=api-%dk2x", i), namespace+fmt.Sprintf(" pod=api-%dq7z", i))
		if i%3 == 0 {
			r = NewRun(alert.Warning, "KubeDeploymentReplicasMismatch", "Deployment lacks replicas.", start, minutes, namespace+fmt.Sprint(" deployment=api-", i))
		}
		runs = append(runs, r.Deliver(0, history.Notified, chat))
	}
	return runs
}
