package ui_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"tocsin/dispatcher"
)

// positionOf returns the index of the row with the given id or data-id among the elements of a selector, or -1.
func (p page) positionOf(selector, id string) int {
	return slices.IndexFunc(p.all(selector), func(e *html.Node) bool { return attr(e, "id") == id || attr(e, "data-id") == id })
}

func lineID(a *dispatcher.GroupedAlert) string { return fmt.Sprintf("%016x", uint64(a.Alert.Hash)) }

func TestKeptLineStaysBeyondTheLimit(t *testing.T) {
	n := newNode()
	for i := range 60 {
		n.join(fmt.Sprintf("Hot severity=warning instance=host%02d", i), "It is hot.", time.Duration(i)*time.Minute)
	}
	address, oldest := "/group?id="+n.groupID(0), lineID(&n.groups[0].Alerts[59])
	h := n.handler(t) // its cache must tell the two pages apart
	if at := parsePage(t, get(h, address)).positionOf("<tr>", oldest); at >= 0 {
		t.Fatalf("the shared page lists the oldest alert at %d, want it left out", at)
	}
	p := parsePage(t, get(h, address+"&keep="+oldest))
	if at := p.positionOf("<tr>", oldest); at != 51 { // after the header and 50 lines
		t.Errorf("the kept line is at %d, want 51", at)
	}
	p.expectText("<article>", "and 9 more")
}

func TestKeptLineStaysWhenItIsSilenced(t *testing.T) {
	for _, filter := range []string{"", "&severity=warning"} {
		n, address := mixedGroup()
		alerts := n.groups[0].Alerts
		id := lineID(&alerts[10])
		was := n.page(t, address+filter).positionOf("<tr>", id)
		address += filter + "&keep=" + id

		suppress(&alerts[10], silenced)
		p := n.page(t, address)
		if at := p.positionOf("<tr>", id); at != was || at < 0 || !strings.Contains(text(p.all("<tr>")[at]), "silenced") {
			t.Errorf("%q: the silenced line is at %d, want it at %d and marked", filter, at, was)
		}
		if at := n.page(t, strings.Replace(address, "keep=", "keep-held=", 1)).positionOf("<tr>", id); at != 51 {
			t.Errorf("%q: a line that was silenced before is at %d, want it after the 50 firing ones", filter, at)
		}

		for i := range alerts {
			suppress(&alerts[i], silenced)
		}
		n.page(t, address).expectText("#al", map[string]string{"": "119 alerts", "&severity=warning": "117 alerts"}[filter])
	}
}

func TestKeptRowStaysBeyondThePage(t *testing.T) {
	for name, labels := range map[string]string{"rows": "Rule%d severity=warning", "lines of a fold": "Rule severity=warning instance=db%d"} {
		n := newNode()
		for i := range 60 {
			n.add(fmt.Sprintf(labels, i), "", time.Duration(i)*time.Minute)
		}
		h, oldest := n.handler(t), "g-"+n.groupID(59)
		if at := parsePage(t, get(h, "/")).positionOf("<li>", oldest); at >= 0 {
			t.Fatalf("%s: the shared page lists the oldest group at %d, want it left out", name, at)
		}
		p := parsePage(t, get(h, "/?keep="+oldest))
		if at, want := p.positionOf("<li>", oldest), p.positionOf("<li>", "g-"+n.groupID(39))+1; at != want {
			t.Errorf("%s: the kept row is at %d, want %d, after the last one of the page", name, at, want)
		}
		if strings.Contains(p.body, "keep=") {
			t.Errorf("%s: a link passes the kept row on", name)
		}
	}
}

func TestKeptRowStaysWhenItIsSilenced(t *testing.T) {
	for _, query := range []string{"", "severity=critical", "by=site"} {
		n := newNode()
		for i, name := range []string{"First", "Second", "Third"} {
			n.add(name+" severity=critical site=a", "", time.Duration(i)*time.Minute)
		}
		id := attr(n.page(t, "/?"+query).all("row")[0], "id")
		suppress(&n.groups[0].Alerts[0], silenced)
		p := n.page(t, "/?"+query+"&keep="+id)
		if at := p.positionOf("row", id); at != 0 || p.positionOf("held", id) != 0 {
			t.Errorf("%q: the silenced row is at %d, want it first and marked", query, at)
		}
		p.expectCount("row", 3)
		p.expectText("<title>", "(2) Second")
		if at := n.page(t, "/?keep-held=g-"+n.groupID(0)).positionOf("row", "g-"+n.groupID(0)); at != 2 {
			t.Errorf("a row that was silenced before is at %d, want it last", at)
		}
	}
}

func TestKeptRowIsNotFiring(t *testing.T) {
	n := newNode()
	suppress(n.add("Down severity=critical", "", time.Minute), silenced)
	p := n.page(t, "/?keep=g-"+n.groupID(0))
	p.expectText("<title>", "Nothing is firing")
	p.expectText("#groups", "Nothing is firing", "Down")
	p.expectCount("#sec-held", 0)
}

func TestFoldStaysWhenItsKeptLinesAreSilenced(t *testing.T) {
	n := newNode()
	for i := range 3 {
		n.add(fmt.Sprint("Down severity=critical instance=db", i), "", time.Duration(i)*time.Minute)
	}
	fold := "#" + attr(n.page(t, "/").all("fold")[0], "id")

	suppress(&n.groups[0].Alerts[0], silenced)
	address := "/?keep=g-" + n.groupID(0)
	p := n.page(t, address)
	p.expectText(fold, "2 alerts", "db0", "Ack")
	p.expectCount("held", 0)
	submit(t, n.handler(t), "/"+attr(p.all("<button>")[1], "formaction"), "")
	if acks := n.records.Audit(); len(acks) != 1 {
		t.Errorf("the fold's button has made the changes %q, want one acknowledgement", acks)
	}

	for i := 1; i < 3; i++ {
		suppress(&n.groups[i].Alerts[0], silenced)
		address += "&keep=g-" + n.groupID(i)
	}
	p = n.page(t, address)
	p.expectText(fold, "3 alerts")
	p.expectCount("held", 1)
}
