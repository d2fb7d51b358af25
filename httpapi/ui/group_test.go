package ui_test

import (
	"regexp"
	"testing"
	"time"

	"tocsin/dispatcher"
)

var groupLink = regexp.MustCompile(`group\?id=[0-9a-f]+`)

func TestGroup(t *testing.T) {
	n := newNode()
	n.add("DiskFull severity=critical instance=db1", "Disk of db1 is full", time.Minute)
	link := groupLink.FindString(n.page(t, "/").body)
	p := n.page(t, "/"+link)
	p.expectText("#what", "Disk of db1 is full")
	p.expectText("badge", "Critical")
	p.expectText("shared", "instance db1")
	n.groups = nil
	n.page(t, "/"+link).expectText("#what", "This alert has resolved")
}

func TestGroupCountsItsSilencedAlerts(t *testing.T) {
	n := nodesDown()
	suppress(&n.groups[0].Alerts[0], dispatcher.AlertStatus{SilencedBy: []string{"s1"}})
	n.page(t, "/group?id="+n.groupID(0)).expectText("one", "3 alerts (1 silenced)", "Acknowledge 2 alerts")
}
