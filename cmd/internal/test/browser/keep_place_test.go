//go:build system

package browser_test

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"tocsin/cmd/internal/test/testkit"
)

//go:embed testdata/keep_place.js
var keepPlaceScript string

// liveView is an address that updates itself. Its page contains before at first, and after once rows were added.
type liveView struct{ address, before, after string }

// TestUpdatesKeepTheUsersPlace records each live view before and after rows are added at the top. It replays that
// update in both directions, once for each kind of field and link. It then takes rows that are in use past the limits.
func TestUpdatesKeepTheUsersPlace(t *testing.T) {
	t.Parallel()
	n := startRotationNode(t, time.Now().Add(-time.Hour))
	p := openTab(t, siteURL(t, n)+"/")
	p.signInAsAdmin(n)
	start := time.Now().Add(-time.Hour)
	post := func(name, severity string, hosts ...int) {
		var alerts []testkit.APIAlert
		for _, i := range hosts { // a later host is listed first
			host := fmt.Sprint("db", i)
			alerts = append(alerts, testkit.A("alertname", name, "severity", severity, "instance", host).From(float64(i)).
				Annotate("description", strings.Repeat(host+" is in trouble. ", 40)).Link("http://prometheus.test/"+host).API(start))
		}
		n.PostAlerts(alerts...)
	}
	post("Down", "warning", 0, 11, 12)
	post("Muted", "warning", 1, 2)
	silence := n.MustSilence(t, testkit.NewSilence("alertname", "Muted", 2*time.Hour))
	p.awaitText("#groups", "Down")
	group := "/" + p.eval(`document.querySelector(".row .what").getAttribute("href")`)

	views := []liveView{
		{"/", "Muted", "Outage"},
		{strings.Replace(group, "group?id=", "?group=", 1), "db12", "db14"},
		{group + "&q=db1", "db12", "db14"}, // the search hides db0, and so keeps its field
		{"/wall", "Down", "Outage"},
		{"/silences", "Muted", "Sooner"},
		{"/silence?id=" + silence, "db2", "db3"},
		{"/notifications", "Down", "Outage"},
		{"/on-call", "ann", "Overrides"},
		{"/routing?labels=alertname%3DMuted", "Muted now", "</a>, <a"},
		{"/config", "Versions", "Version 2 is in use"},
		{"/cluster", "Single node", "version 2"},
	}
	p.expectNoOtherLiveView(views)
	var before []string
	for _, v := range views {
		before = append(before, p.fetchWith(v.address, v.before))
	}

	post("Down", "warning", 13, 14)
	post("Muted", "warning", 3)
	post("Outage", "critical", 60)
	sooner := testkit.NewSilence("alertname", "Muted", 10*time.Minute)
	sooner.Comment = "Sooner"
	n.MustSilence(t, sooner)
	p.eval(`fetch("override", {method: "POST", body: new URLSearchParams({rotation: "ops", member: "cem", until: "2h"})}).then(() => "")`)
	extensions, err := os.ReadFile(filepath.Join(n.Dir, "tocsin.yml"))
	if err != nil {
		t.Fatal(err)
	}
	withEscalation := strings.Replace(string(extensions), "shift: 1d}}", "shift: 1d}, escalate: [{after: 1h, to: bob}]}", 1)
	if err := n.Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/config", map[string]string{"tocsin": withEscalation}, nil); err != nil {
		t.Fatal(err)
	}

	var after []string
	for _, v := range views {
		after = append(after, p.fetchWith(v.address, v.after))
	}
	p.do(call(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: keepPlaceScript}))
	for i, v := range views {
		p.do(chromedp.Navigate(siteURL(t, n) + v.address))
		p.awaitElement("html.on")
		pages, _ := json.Marshal([]string{before[i], after[i]})
		if problems := p.eval(fmt.Sprintf("replayUpdates(...%s)", pages)); problems != "" {
			t.Errorf("%s:\n%s", v.address, problems)
		}
	}

	post("Slow", "warning", 0)
	const row, line = `[...document.querySelectorAll(".sec .row")].find(e => e.innerText.includes("Slow"))`,
		`[...document.querySelectorAll(".each tr")].find(e => e.innerText.includes("db0 "))`
	inUse := map[string]*tab{
		"row":  focusRow(t, siteURL(t, n)+"/", row),
		"line": focusRow(t, siteURL(t, n)+group, line),
		"pane": focusRow(t, siteURL(t, n)+views[1].address, line),
	}
	var hosts []int
	for i := range 55 {
		hosts = append(hosts, i+1)
		post(fmt.Sprint("Newer", i), "warning", 1)
	}
	post("Down", "warning", hosts...)
	for name, p := range inUse {
		p.await(name+": the list is cut", `document.querySelector(inUse.matches("tr") ? "[data-id=more]" : "[rel=next]")`)
		p.expectRowInUse(name + ", beyond the limit")
	}
	n.MustSilence(t, testkit.NewSilence("instance", "db0", time.Hour))
	for name, p := range inUse {
		p.await(name+": the row is marked as silenced", `/silenced/i.test(inUse.textContent) || !inUse.isConnected`)
		p.expectRowInUse(name + ", silenced")
	}
	list := inUse["row"]
	list.eval(`window.above = inUse.previousElementSibling; ""`)
	list.press("k")
	list.await("k goes to the row above", `above.contains(document.activeElement)`)
	list.await("the row joins the muted ones once it is left", `inUse.closest("#sec-held")`)
}

// focusRow opens a view, and focuses the row that a JavaScript expression finds. The page then has it as inUse.
func focusRow(t *testing.T, address, row string) *tab {
	t.Helper()
	p := openTab(t, address)
	p.awaitElement("html.on")
	p.await("the row is listed", "window.inUse = "+row)
	p.eval(`inUse.querySelector("a").focus(); ""`)
	return p
}

func (p *tab) expectRowInUse(when string) {
	p.t.Helper()
	if !p.isTrue(`inUse.contains(document.activeElement) && inUse.checkVisibility() && !inUse.closest("#sec-held")`) {
		p.t.Fatalf("%s: the row has lost its place or the focus; page text:\n%s", when, p.innerText("main"))
	}
}

// expectNoOtherLiveView fails if the table of routes has a live view that is not among the given ones.
func (p *tab) expectNoOtherLiveView(views []liveView) {
	p.t.Helper()
	table, err := os.ReadFile(routeTable)
	if err != nil {
		p.t.Fatal(err)
	}
	isKnown := make(map[string]bool)
	for _, v := range views {
		isKnown[strings.Split(v.address, "?")[0]] = true
	}
	routes, _, _ := strings.Cut(string(table), "# What differs")
	for _, route := range regexp.MustCompile(`(?m)^GET +(/[^. ]*) .*cookie`).FindAllStringSubmatch(routes, -1) {
		if path := route[1]; !isKnown[path] && strings.Contains(p.fetch(path), " data-live") {
			p.t.Errorf("%s updates itself, so add it to this test", path)
		}
	}
}

func (p *tab) fetch(address string) string {
	return p.eval(fmt.Sprintf(`fetch(%q, {headers: {Accept: "text/html"}}).then(r => r.text())`, address))
}

// fetchWith returns the HTML of a view, once it contains the text.
func (p *tab) fetchWith(address, text string) (html string) {
	p.t.Helper()
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { html = p.fetch(address); return strings.Contains(html, text) }) {
		p.t.Fatalf("%s does not contain %q:\n%s", address, text, html)
	}
	return html
}

// TestKeysDoNothingOnceTheFocusIsRemoved presses keys that were meant for a row and a field that are gone.
func TestKeysDoNothingOnceTheFocusIsRemoved(t *testing.T) {
	t.Parallel()
	n := startHostsNode(t)
	postCritical(n, "Other")
	intercept(t, n, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPost {
			t.Errorf("a key has sent POST %s", r.URL)
		}
		node.ServeHTTP(w, r)
	})
	resolve := func(a testkit.Alert) { n.PostAlerts(a.From(-2).To(-1).API(time.Now())) }
	p := openTab(t, siteURL(t, n)+"/")
	p.eval(`localStorage.setItem("name", "ann"); ""`)
	p.awaitText("#groups", "Down")
	p.awaitText("#groups", "Other")
	p.eval(`[...document.querySelectorAll(".what")].find(a => a.innerText.includes("Other")).focus(); ""`)
	resolve(testkit.A("alertname", "Other", "severity", "critical"))
	p.await("the row is gone", `!document.querySelector("#groups").innerText.includes("Other")`)
	p.press("a")
	p.awaitText("#toast", "that key did nothing")
	p.press("jx")
	p.awaitText("#picked", "Silence 4 alerts")

	p.do(chromedp.Navigate(siteURL(t, n) + "/" + p.eval(`document.querySelector(".what").getAttribute("href")`) + "&q=db1"))
	p.write("article [type=search]", "x")
	for i := range 4 {
		resolve(hostAlert(i))
	}
	p.awaitText("article", "Not firing any more")
	p.press("jn")
	p.awaitText("#toast", "that key did nothing")
}

// TestKeysDoNothingAfterTheRowHasEndedMeanwhile closes what was opened from a row that is gone by then.
func TestKeysDoNothingAfterTheRowHasEndedMeanwhile(t *testing.T) {
	t.Parallel()
	n := startHostsNode(t)
	opened := map[string]struct{ key, selector string }{
		"Sheet": {"s", "dialog.sheet[open]"}, "Help": {"?", "dialog.keys[open]"}, "Pane": {"\r", "#pane article"},
	}
	tabs := make(map[string]*tab)
	for name, c := range opened {
		postCritical(n, name)
		p := focusRow(t, siteURL(t, n)+"/", fmt.Sprintf(`[...document.querySelectorAll(".row")].find(e => e.innerText.includes(%q))`, name))
		p.press(c.key)
		p.awaitElement(c.selector)
		if name == "Pane" {
			p.focus("#pane [data-shut]")
		}
		tabs[name] = p
		n.PostAlerts(testkit.A("alertname", name, "severity", "critical").From(-2).To(-1).API(time.Now()))
	}
	for name, p := range tabs {
		p.await(name+": the row is gone", "!inUse.isConnected")
		p.press(kb.Escape)
		p.await(name+" is closed", fmt.Sprintf("!document.querySelector(%q)", opened[name].selector))
		p.press("a")
		p.awaitText("#toast", "that key did nothing")
	}
}

// TestKeysDoNothingAfterAFailover goes on typing a search after the page has moved to another node.
func TestKeysDoNothingAfterAFailover(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	advertiseSites(t, c)
	c.Post(t, hostAlert(0).API(time.Now()))
	p := openTab(t, siteURL(t, c.Nodes[0])+"/")
	p.awaitText("#groups", "Down")
	p.write("[type=search]", "D")
	c.Nodes[0].Kill()
	p.awaitText("#toast", "A node has failed")
	p.press("n")
	p.awaitText("#toast", "that key did nothing")
}
