package ui_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

var diskKey = model.DeliveryKey{Receiver: "team", Integration: "slack/1a2b", Group: `{}:{alertname="DiskFull"}`}

// addEndedRun records that DiskFull fired on a host for ten minutes. Call it for the oldest run first.
func (n *node) addEndedRun(host string, ago time.Duration) alert.Alert {
	a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": "DiskFull", "instance": host, "severity": "critical"}))
	start, end := millis(-ago), millis(-ago+10*time.Minute)
	a.StartsAt, a.EndsAt = start.Time().UnixNano(), end.Time().UnixNano()
	subject := &model.Subject{
		Start: start, First: true, Alerts: []model.SubjectAlert{{Hash: a.Hash, Labels: []string{"instance", host, "severity", "critical"}}},
	}
	n.history = slices.Insert(n.history, 0,
		model.Delivery{Seq: 1, Key: diskKey, Outcome: model.OutcomeSent, At: end, Stamp: end, Resolved: 1, Ended: end},
		model.Delivery{Seq: 1, Key: diskKey, Outcome: model.OutcomeSent, At: start, Stamp: start, Firing: 1, Subject: subject},
	)
	return a
}

func TestNoteBelongsToTheIncidentThatItWasAddedFrom(t *testing.T) {
	for _, firesAgain := range []bool{false, true} {
		n := newNode()
		n.addEndedRun("db0", 3*time.Hour)
		n.addEndedRun("db3", 2*time.Hour)
		if firesAgain {
			n.add("DiskFull instance=db4", "Full", time.Minute)
			n.groups[0].LedgerKey = diskKey.Group
		}
		h := n.handler(t)
		lanes := parsePage(t, get(h, "/history")).all("what")
		ofRun := parsePage(t, get(h, "/"+attr(lanes[len(lanes)-2], "href")))
		form := ofRun.follow(h, "Open the group").follow(h, "Add a note")
		form.expectText("form", "db0")
		submit(t, h, "/"+attr(form.all("form")[0], "action"), "comment=old+WAL").expectText("one", "instance db0", "old WAL")

		parsePage(t, get(h, "/history")).expectText("#notes", "instance=db0")
		stories := parsePage(t, get(h, "/history?group="+model.GroupID(diskKey.Routed()))).all("story")
		for _, story := range stories {
			if got := text(story); strings.Contains(got, "old WAL") != strings.Contains(got, "db0") {
				t.Errorf("fires again: %t: want the note only in db0's run, got %q", firesAgain, got)
			}
		}
		if len(stories) < 2 {
			t.Errorf("got %d timelines, want one for each run", len(stories))
		}
	}
}

func TestRemovingANoteStaysWithItsIncident(t *testing.T) {
	n := newNode()
	n.addEndedRun("db0", 3*time.Hour)
	n.addEndedRun("db3", 2*time.Hour)
	h := n.handler(t)
	lanes := parsePage(t, get(h, "/history")).all("what")
	ofRun := parsePage(t, get(h, "/"+attr(lanes[len(lanes)-2], "href")))
	add := ofRun.follow(h, "Open the group").follow(h, "Add a note").request("/note")
	question := submit(t, h, "/"+add.target, add.form).follow(h, "Remove")
	question.follow(h, "Close").expectText("one", "instance db0")
	remove := question.request("/note-remove")
	submit(t, h, "/"+remove.target, remove.form).expectText("one", "instance db0")
}

func TestEveryRunOfAGroupHasATimeline(t *testing.T) {
	n := newNode()
	for i := range 13 {
		n.addEndedRun(fmt.Sprint("db", i), time.Duration(13-i)*time.Hour)
	}
	h := n.handler(t)
	latest := parsePage(t, get(h, "/history?group="+model.GroupID(diskKey.Routed())))
	latest.expectText("#runs", "db12", "db3", "Show 3 earlier runs")
	link := latest.all("further")[0].FirstChild
	earlier := parsePage(t, get(h, "/"+strings.TrimSuffix(attr(link, "href"), "#runs")))
	earlier.expectText("#runs", "Show 10 later runs", "db2", "db0")
}

func TestResolvedAlertKeepsItsDetails(t *testing.T) {
	n := newNode()
	a := n.addEndedRun("db0", time.Hour)
	path := "/group?id=" + model.GroupID(diskKey.Routed())
	n.page(t, path).expectText("shared", "instance db0", "severity critical")
	a.Annotations = alert.NewAnnotations(map[string]string{"description": "Only 1% is left", "runbook_url": "https://wiki.test/disk"})
	a.UpdatedAt = a.EndsAt
	n.store.Put(now, []alert.Alert{a})
	n.page(t, path).expectText("one", "Not firing any more", "Only 1% is left", "Runbook")
}

func TestEndOfALargeGroupIsAboutAllItsAlerts(t *testing.T) {
	const total = 1030 // more than a timeline reads
	n := newNode()
	first := n.addEndedRun("db0", time.Hour)
	n.history[1].Firing, n.history[0].Resolved = total, total
	n.changes = statelog.New(func() time.Time { return now }, nil)
	for i := range total {
		a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": "DiskFull", "instance": fmt.Sprint("db", i), "severity": "critical"}))
		a.StartsAt, a.EndsAt, a.UpdatedAt = first.StartsAt, first.EndsAt, first.EndsAt
		a.Annotations = alert.NewAnnotations(map[string]string{"description": "One host is full"})
		n.store.Put(now, []alert.Alert{a})
		n.changes.Add(statelog.Change{Kind: statelog.Resolved, At: alert.Time(a.EndsAt), StartsAt: alert.Time(a.StartsAt), Hash: a.Hash, Labels: a.Labels})
	}
	p := n.page(t, "/group?id="+model.GroupID(diskKey.Routed()))
	p.expectText("#al", "one of its 1,030 alerts")
	p.expectCount("annotations", 0)
}
