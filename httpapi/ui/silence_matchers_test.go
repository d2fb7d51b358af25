package ui_test

import (
	"net/url"
	"strings"
	"testing"
	"time"
)

// A silence of several groups uses the shortest matchers that cover them and no others.
func TestSilenceOfSeveral(t *testing.T) {
	n := newNode()
	for _, at := range []string{"eu instance=db1", "eu instance=db2", "us instance=db3"} {
		n.add("DiskFull severity=warning cluster="+at, "The disk of "+at+" is full", time.Minute)
	}
	n.add("Slow severity=critical cluster=eu", "It is slow", time.Minute)
	n.add("Slow severity=warning cluster=us", "It is slow", time.Minute)
	ids := make([]string, 4) // the IDs of the first four groups
	for _, row := range n.page(t, "/?by=instance").all("row") {
		for i, want := range []string{"db1", "db2", "db3", "Critical"} {
			if strings.Contains(text(row), want) {
				ids[i] = strings.Split(attr(row, "id"), "-")[1]
			}
		}
	}
	for query, want := range map[string]string{
		"group=" + ids[0] + "&group=" + ids[1] + "&group=" + ids[2]: `alertname="DiskFull" 3`,
		"group=" + ids[0] + "&group=" + ids[1]:                      `alertname="DiskFull" 3 cluster="eu" 3`,
		"group=" + ids[0]:                                           `alertname="DiskFull" 3 cluster="eu" 3 instance="db1" 1`,
		"group=" + ids[2] + "&group=" + ids[3]:                      `alertname=~"DiskFull|Slow" 5`,
		"severity=critical":                                         `alertname="Slow" 2 cluster="eu" 3`,
		"q=" + url.QueryEscape("disk cluster=\"eu\""):               `alertname="DiskFull" 3 cluster="eu" 3`,
	} {
		n.page(t, "/silence-new?"+query).expectText("chips", want)
	}
	n.page(t, "/silence-new?group="+ids[2]+"&group="+ids[3]).expectText("#preview", "3 of them were not selected")
	p := n.page(t, "/?q=disk")
	p.expectText("push", "Silence 3 alerts")
}
