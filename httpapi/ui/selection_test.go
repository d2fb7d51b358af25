package ui_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert/describe"
	"tocsin/fsm/model"
)

// join is like add, but puts the alert into the group that has only its alertname as a label.
func (n *node) join(labels, summary string, ago time.Duration) {
	a := *n.add(labels, summary, ago)
	g := &n.groups[len(n.groups)-1]
	g.Labels = g.Labels.Select(func(name string) bool { return name == "alertname" })
	g.Key, g.LedgerKey = g.Labels.String(), g.Labels.String()
	if i := slices.IndexFunc(n.groups, func(o dispatcher.GroupView) bool { return o.Key == g.Key }); i < len(n.groups)-1 {
		n.groups[i].Alerts, n.groups = append(n.groups[i].Alerts, a), n.groups[:len(n.groups)-1]
	}
}

// nodesDown returns a node with one group of three alerts in two clusters.
func nodesDown() *node {
	n := newNode()
	for _, at := range []string{"a.example.com:9100 cluster=staging", "b.example.com:9100 cluster=prod", "c.example.com:9100 cluster=prod"} {
		n.join("NodeDown severity=critical instance="+at, "Node is unreachable.", time.Hour)
	}
	return n
}

// expectAcked checks which hosts are acknowledged.
func (n *node) expectAcked(t *testing.T, want string) {
	t.Helper()
	var got []string
	for _, g := range n.groups {
		for _, a := range g.Alerts {
			if host := a.Alert.Labels.Get("instance"); len(n.page(t, "/?q=instance%3D"+host).all("calm")) > 0 {
				got = append(got, describe.ShortHost(host))
			}
		}
	}
	if strings.Join(got, " ") != want {
		t.Errorf("acknowledged hosts = %q, want %q", got, want)
	}
}

// follow returns the target of the first link with the given text or class.
func (p page) follow(h http.Handler, caption string) page {
	p.t.Helper()
	for _, a := range p.all("<a>") {
		if text(a) == caption || attr(a, "class") == caption {
			return parsePage(p.t, get(h, "/"+strings.TrimPrefix(attr(a, "href"), "./")))
		}
	}
	p.t.Fatalf("no link says %q", caption)
	return p
}

func TestButtonsActOnTheirRow(t *testing.T) {
	const silence = `alertname="NodeDown" 3 cluster="staging" 1 instance="a.example.com:9100" 1 severity="critical" 3`
	for _, query := range []string{"q=cluster%3Dstaging", "q=a.example", "by=cluster", "by=instance"} {
		t.Run(query, func(t *testing.T) {
			n := nodesDown()
			h := n.handler(t)
			list := parsePage(t, get(h, "/?"+query))
			list.expectText("row", "Node is unreachable. a · staging NodeDown")
			pane := list.follow(h, "what")
			pane.expectText("<article>", "This is 1 of the group's 3 alerts.")
			for _, p := range []page{list, pane} {
				p.follow(h, "Silence").expectText("chips", silence)
			}
			list.press(h, "Ack")
			n.expectAcked(t, "a")
			parsePage(t, get(h, "/")).press(h, "Ack")
			parsePage(t, get(h, "/?"+query)).press(h, "Unack")
			n.expectAcked(t, "b c")
			pane.press(h, "Acknowledge").expectText("#toast", "You are on 1 alert: ")
		})
	}
}

func TestAckOfFilteredFold(t *testing.T) {
	n := newNode()
	for i, cluster := range []string{"staging", "staging", "staging", "prod"} {
		n.add(fmt.Sprintf("Down severity=critical instance=h%d cluster=%s", i, cluster), "Down.", time.Hour)
	}
	h := n.handler(t)
	p := parsePage(t, get(h, "/?q=staging"))
	p.expectText("fold", "h0, h1, h2 · staging")
	p.press(h, "Ack")
	n.expectAcked(t, "h0 h1 h2")
}

func TestAckSkipsAlertsThatArriveLater(t *testing.T) {
	n := nodesDown()
	list := n.page(t, "/")
	n.join("NodeDown severity=critical instance=d", "Node is unreachable.", time.Second)
	list.follow(n.handler(t), "Silence").expectText("#preview", "3 critical alerts would be silenced")
	list.press(n.handler(t), "Ack")
	n.expectAcked(t, "a b c")
}

// If a late alert has an old start time, the button cannot tell it from those that were shown.
func TestAckAsksIfTheRowHasChanged(t *testing.T) {
	n := nodesDown()
	list := n.page(t, "/")
	n.join("NodeDown severity=critical instance=d", "Node is unreachable.", 2*time.Hour)
	form := list.press(n.handler(t), "Ack")
	form.expectText("#toast", "the alerts have changed")
	form.expectText("preview", "4 critical alerts", "Node is unreachable. a · staging")
	n.expectAcked(t, "")

	n.join("NodeDown severity=critical instance=e", "Node is unreachable.", 3*time.Hour)
	form.submit(n.handler(t), url.Values{})
	n.expectAcked(t, "a b c d")
}

// submit posts the page's form with its hidden fields and the given values.
func (p page) submit(h http.Handler, values url.Values) {
	for _, e := range p.all("<input>") {
		if attr(e, "type") == "hidden" {
			values.Set(attr(e, "name"), attr(e, "value"))
		}
	}
	post(h, "/"+attr(p.all("form")[0], "action"), values.Encode())
}

func TestGroupInTheAddress(t *testing.T) {
	n := nodesDown()
	id := model.GroupID("team", n.groups[0].LedgerKey)
	p := n.page(t, "/?group="+id)
	p.expectText("#pane", "a, b, c · prod, staging", "Acknowledge 3 alerts", "3 alerts, all with alertname NodeDown severity critical")
	p.expectText("each", "b · prod 01:03 UTC Silence")
	n.page(t, "/?q=nothing&group="+id).expectText("#pane", "Acknowledge 3 alerts")
	n.groups = nil
	if got, want := get(n.handler(t), "/?group="+id).Header().Get("Location"), "history?group="+id; got != want {
		t.Errorf("a resolved group redirects to %q, want %q", got, want)
	}
	if body := n.page(t, "/?q=db1").body; !strings.Contains(body, `href="history?q=db1"`) {
		t.Error("a search without matches does not link to the history")
	}
}
