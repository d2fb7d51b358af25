package ui_test

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

func TestMostUrgentIsFirst(t *testing.T) {
	n := newNode()
	for i := range 5000 {
		n.add(fmt.Sprintf("Slow%d severity=warning", i), "it is slow", time.Duration(i)*time.Second)
	}
	n.add("Down severity=page", "Nobody can pay", 9*time.Hour)
	p := n.page(t, "/")
	p.expectText("row", "Page: Nobody can pay", "team notified 3 min ago", "9 h")
	p.expectText("counts", "1 critical 5,000 warning 0 info")
	p.expectText("<title>", "(1) Nobody can pay")
	if rows := len(p.all("row")); rows != 40 {
		t.Errorf("got %d rows, want 40", rows)
	}
	p.expectText("bar", "1–40 of 5001")
	n.page(t, "/?page=2").expectText("bar", "41–80 of 5001")
}

// The first page holds every critical alert.
func TestCriticalAlertsAreOnFirstPage(t *testing.T) {
	n := newNode()
	for i := range 90 {
		n.add(fmt.Sprintf("Down%d severity=critical", i), "it is down", time.Hour)
	}
	n.add("Slow severity=warning", "it is slow", time.Hour)
	if rows := len(n.page(t, "/").all("crit")) - 1; rows != 90 { // the counter at the top has the same class
		t.Errorf("got %d critical rows, want 90", rows)
	}
	n.page(t, "/?page=2").expectText("row", "it is slow")
}

func TestWhoWasNotified(t *testing.T) {
	slack, pager := dispatcher.Outlook{Integration: "slack/1"}, dispatcher.Outlook{Integration: "pagerduty/2"}
	with := func(o dispatcher.Outlook, change func(*dispatcher.Outlook)) dispatcher.Outlook {
		change(&o)
		return o
	}
	notified := func(o *dispatcher.Outlook) { o.Notified, o.Last = true, now.Add(-11*time.Minute) }
	failed := func(o *dispatcher.Outlook) { o.Failures, o.Next = 3, now.Add(20*time.Second) }
	for want, all := range map[string][]dispatcher.Outlook{
		"No one is notified receiver team has no integrations":  nil,
		"team notified 11 min ago":                              {with(slack, notified), with(pager, notified)},
		"Slack of team failed PagerDuty notified 11 min ago":    {with(slack, failed), with(pager, notified)},
		"No one reached: Slack of team failed next try in 20 s": {with(slack, failed)},
		"Forwarding to team failed next try in 20 s":            {with(dispatcher.Outlook{Integration: "forward/1", ForwardTTL: time.Hour}, failed)},
		"team will be notified in 28 s":                         {with(slack, func(o *dispatcher.Outlook) { o.Next = now.Add(28 * time.Second) })},
		"team is being notified":                                {with(slack, func(o *dispatcher.Outlook) { o.Sending = true })},
		"Slack 2 of team failed Slack notified 11 min ago":      {with(slack, notified), with(dispatcher.Outlook{Integration: "slack/2"}, failed)},
	} {
		n := newNode()
		n.outlook["team"] = all
		n.add("Down severity=critical", "Nobody can pay", time.Minute)
		n.page(t, "/").expectText("who", want)
	}
}

func TestSuppressedAlerts(t *testing.T) {
	n := newNode()
	n.silences = []*model.Silence{{ID: "s1", StartsAt: 1, EndsAt: millis(6 * time.Hour), CreatedBy: "ben", Comment: "new disk is coming"}}
	source := n.add("ApiDown severity=critical", "The API server is down", time.Minute)
	suppress(n.add("Crash severity=warning", "It crashes", time.Minute), dispatcher.AlertStatus{InhibitedBy: []string{fmt.Sprintf("%016x", source.Alert.Fingerprint)}})
	n.inhibitor = source.Alert
	p := n.page(t, "/")
	p.expectText("#sec-held", "1 alert for which no one is notified", "Inhibited by ApiDown")
	if len(p.all("sec")) != 2 {
		t.Error("the suppressed alert is not in a section of its own")
	}
	for want, s := range map[string]dispatcher.AlertStatus{
		"Silenced by ben for another 6 h: new disk is coming": {SilencedBy: []string{"s1"}},
		"Muted by nights for another 5 h":                     {MutedBy: []string{"nights"}},
	} {
		n.groups = nil
		suppress(n.add("Crash severity=warning", "It crashes", time.Minute), s)
		n.mutedBy = s.MutedBy
		p := n.page(t, "/")
		p.expectText("who", want)
		p.expectText("quiet", "Nothing is firing 1 alert held back")
	}
}

func TestSimilarGroupsAreFolded(t *testing.T) {
	n := newNode()
	for i := range 60 {
		n.add(fmt.Sprintf("Crash severity=warning cluster=eu-%d", i), fmt.Sprintf("Pod %d is crash looping", i), time.Duration(i+1)*time.Minute)
	}
	n.add("Slow severity=warning", "it is slow", time.Hour)
	p := n.page(t, "/")
	p.expectText("row", "Warning: Pod 0 is crash looping, and 59 more 60 clusters Crash newest: eu-0 for 60 s 60 alerts")
	p.expectText("subs", "eu-0 Pod 0 is crash looping")
	p.expectText("fold", "and 20 more groups")
}

func TestSearch(t *testing.T) {
	n := newNode()
	n.add("DiskFull severity=critical instance=db1 cluster=eu", "Disk of db1 is full", time.Minute)
	n.add("DiskFull severity=critical instance=db2 cluster=us", "Disk of db2 is full", time.Minute)
	n.add("Slow severity=warning cluster=eu", "Search is slow", time.Minute)
	for query, want := range map[string][]string{
		"":                                       {"db1", "db2", "slow"},
		"q=disk+DB1":                             {"db1"},
		`q=cluster="eu"`:                         {"db1", "slow"},
		`q={instance=~db[0-9]{1},cluster=us}`:    {"db2"},
		`q=disk+cluster=us`:                      {"db2"},
		`q={cluster=~"e.",severity!="critical"}`: {"slow"},
		`filter={instance="db1"}`:                {"db1"},
		"severity=warning":                       {"slow"},
		"receiver=team":                          {"db1", "db2", "slow"},
		"receiver=te":                            nil,
		"receiver=te.%2B":                        {"db1", "db2", "slow"},
		"state=silenced":                         nil,
		"q=nothing":                              nil,
	} {
		name, value, _ := strings.Cut(query, "=")
		if strings.ContainsAny(value, `"{`) {
			value = url.QueryEscape(value)
		}
		p := n.page(t, "/?"+name+"="+value)
		var got []string
		for _, r := range p.all("row") {
			for _, w := range []string{"db1", "db2", "slow"} {
				if strings.Contains(text(r), w+" is") || strings.Contains(text(r), "is "+w) {
					got = append(got, w)
				}
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("query %s: got %v, want %v", query, got, want)
		}
		if want == nil {
			p.expectText("quiet", "No alerts match", "3 alerts firing")
		}
	}
	n.page(t, "/?q="+url.QueryEscape(`a=~"("`)).expectText("notice", "Invalid matcher")
	n.page(t, "/?q="+url.QueryEscape(`a=~b{2,3}`)).expectText("notice", "Invalid matcher")
}

// Untrusted text is escaped. It is also truncated, except in the list of annotations.
func TestHostileTexts(t *testing.T) {
	long := strings.Repeat(`"<b>`, 15<<10)
	n := newNode()
	for i, bad := range []string{`<script>alert(1)</script>`, `"><img src=x onerror=alert(1)>`, "\u202egnp.exe", "javascript:alert(1)", long} {
		a := n.add(fmt.Sprintf("A%d severity=critical", i), bad, time.Minute)
		a.Alert.Labels = alert.NewLabels(map[string]string{"alertname": bad, "instance": bad})
		a.Alert.Annotations = alert.NewAnnotations(map[string]string{
			"summary": bad, "description": bad, "runbook_url": bad, "dashboard": "javascript://x/%0aalert(1)", bad: "https://" + bad,
		})
		g := &n.groups[i]
		g.Labels, g.Receiver = a.Alert.Labels, bad
	}
	n.silences = []*model.Silence{{ID: "s1", EndsAt: millis(time.Hour), CreatedBy: long, Comment: long}}
	h := n.handler(t)
	list := get(h, "/").Body.String()
	pages := []string{list}
	for _, m := range regexp.MustCompile(`href="(group\?id=[0-9a-f]+)"`).FindAllStringSubmatch(list, -1) {
		pages = append(pages, get(h, "/"+m[1]).Body.String())
	}
	if len(pages) != 6 {
		t.Fatalf("got %d pages, want the list and 5 groups", len(pages))
	}
	for _, body := range pages {
		expectSafeHTML(t, body)
		before, rest, _ := strings.Cut(body, `<dl class="annotations">`)
		_, after, _ := strings.Cut(rest, "</dl>")
		if strings.Contains(body, "\u202e") || len(before)+len(after) > 100_000 {
			t.Errorf("a page of %d bytes is too long or contains a right-to-left override", len(body))
		}
	}
}

// expectSafeHTML checks that a page has no executable content, and links only to HTTP URLs.
func expectSafeHTML(t *testing.T, body string) {
	t.Helper()
	root, err := html.Parse(strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	scripts := 0
	for e := range root.Descendants() {
		if e.Type != html.ElementNode {
			continue
		}
		if e.Data == "script" {
			scripts++
			if e.FirstChild != nil {
				t.Errorf("the page has an inline script: %s", text(e))
			}
		}
		if e.Data == "img" || e.Data == "style" || e.Data == "iframe" {
			t.Errorf("the page has a forbidden <%s> element", e.Data)
		}
		for _, a := range e.Attr {
			if strings.HasPrefix(a.Key, "on") || a.Key == "style" {
				t.Errorf("<%s> has the forbidden attribute %s", e.Data, a.Key)
			}
			if a.Key == "href" || a.Key == "src" || a.Key == "action" {
				address, err := url.Parse(a.Val)
				if err != nil || address.Scheme != "" && address.Scheme != "http" && address.Scheme != "https" || strings.HasPrefix(a.Val, "/") {
					t.Errorf("<%s> links to %.80s, want a relative or HTTP URL", e.Data, a.Val)
				}
				if (e.Data == "script" || e.Data == "link") && address.Host != "" {
					t.Errorf("<%s> loads from another host: %s", e.Data, a.Val)
				}
			}
		}
	}
	if scripts != 1 {
		t.Errorf("got %d scripts, want 1", scripts)
	}
}

func TestResponseHeaders(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Minute)
	h := n.handler(t)
	w := get(h, "/")
	policy := w.Header().Get("Content-Security-Policy")
	if !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") || strings.Contains(policy, "*") {
		t.Errorf("Content-Security-Policy = %s, want default-src 'none' without unsafe sources or wildcards", policy)
	}
	if again := get(h, "/", "If-None-Match", w.Header().Get("ETag")); again.Code != http.StatusNotModified || again.Body.Len() > 0 {
		t.Errorf("unchanged page: got %d with %d bytes, want 304 without a body", again.Code, again.Body.Len())
	}
	n.add("Down severity=critical job=b", "Nobody can log in", time.Minute)
	if again := get(n.handler(t), "/", "If-None-Match", w.Header().Get("ETag")); again.Code != http.StatusOK {
		t.Errorf("changed page: got %d, want 200", again.Code)
	}
	for path, kind := range map[string]string{
		"/app.css": "text/css; charset=utf-8", "/app.js": "text/javascript; charset=utf-8", "/favicon.ico": "image/svg+xml", "/favicon.svg": "image/svg+xml",
	} {
		if w := get(h, path); w.Code != http.StatusOK || w.Header().Get("Content-Type") != kind {
			t.Errorf("GET %s = %d %s, want 200 %s", path, w.Code, w.Header().Get("Content-Type"), kind)
		}
	}
}

func TestMissingConfigurationIsShown(t *testing.T) {
	n := newNode()
	n.config = nil
	n.page(t, "/").expectText("#groups", "There is no configuration yet, so no one is notified.")
}
