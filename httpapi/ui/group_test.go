package ui_test

import (
	"regexp"
	"testing"
	"time"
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
