package ui_test

import (
	"fmt"
	"net/url"
	"testing"
	"time"
)

func TestWallCountsTheRowsThatItLacks(t *testing.T) {
	n := newNode()
	for i := range 3 {
		n.add(fmt.Sprintf("Acked%d severity=critical", i), "Known", time.Hour)
	}
	n.page(t, "/ack?severity=critical").submit(n.handler(t), url.Values{})
	for i := range 65 {
		n.add(fmt.Sprintf("Slow%d severity=warning", i), "It is slow", time.Hour)
	}
	n.page(t, "/wall").expectText("#rest", "and 45 more")
}

func TestWallLooksPastAPageOfAcknowledgedRows(t *testing.T) {
	n := newNode()
	for i := range 45 {
		n.add(fmt.Sprintf("Down%d severity=critical", i), fmt.Sprint("Outage ", i), time.Hour)
	}
	n.page(t, "/ack?severity=critical").submit(n.handler(t), url.Values{})
	p := n.page(t, "/wall")
	p.expectText("#groups", "All firing alerts are acknowledged")
	p.expectText("<title>", "Outage")
	n.add("Slow severity=warning", "It is slow", time.Minute)
	n.page(t, "/wall").expectText("#groups", "It is slow")
}
