package ui_test

import (
	"fmt"
	"net/url"
	"testing"
	"time"
)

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
