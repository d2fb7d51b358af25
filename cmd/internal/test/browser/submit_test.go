//go:build system

package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// doubleClick clicks an element, and clicks the same point again once the page shows the effect. The events
// are 180 ms apart by their own times, so the speed of the machine does not matter.
func (p *tab) doubleClick(selector, effect string) {
	p.t.Helper()
	point, began := p.centerOf(selector), time.Now()
	for _, at := range []time.Time{began, began.Add(180 * time.Millisecond)} {
		p.clickAt(point, at)
		p.awaitText("#groups", effect)
		p.await("nothing is being saved", `!document.querySelector("[aria-busy]")`)
	}
}

// expectSilences checks the number of silences that have not expired.
func expectSilences(t *testing.T, n *testkit.Node, want int) {
	t.Helper()
	body := n.Get("/api/v2/silences").Body
	if got := strings.Count(body, `"state":"active"`); got != want {
		t.Errorf("got %d active silences, want %d: %s", got, want, body)
	}
}

func TestDoubleClickActsOnce(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	n.MustSilence(t, testkit.NewSilence("job", "mine", time.Hour))
	n.MustSilence(t, testkit.NewSilence("job", "theirs", 100*time.Hour))
	p := openTab(t, siteURL(t, n)+"/silences")
	p.doubleClick(`.sil [formaction$="by=1d"]`, "25 h left")
	p.awaitText("#toast", "This silence is active for")
	p.do(chromedp.Reload())
	p.doubleClick(`.sil [formaction^="silence-expire"]`, "Recreate")
	p.awaitText("#toast", "Silence expired")
	expectSilences(t, n, 1)
}

func TestUndoShowsTheRestoredSilence(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	id := n.MustSilence(t, testkit.NewSilence("job", "db", time.Hour))
	p := openTab(t, siteURL(t, n)+"/silence?id="+id)
	p.click(`[formaction^="silence-expire"]`)
	p.awaitText("article header", "Expired")
	p.click("#toast button")
	p.awaitText("article header", "Active")
	p.await("the address names the new silence", fmt.Sprintf(`!location.search.includes(%q)`, id))
}

// TestSlowSave presses a form's button again while it waits, and then reloads the result.
func TestSlowSave(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	p := openTab(t, siteURL(t, n)+"/silence-new?filter=job%3Ddb")
	release := make(chan struct{})
	intercept(t, n, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPost {
			select {
			case <-release:
			case <-t.Context().Done():
			}
		}
		node.ServeHTTP(w, r)
	})
	p.write("[name=name]", "ann")
	p.write("[name=comment]", "slow\r")
	p.awaitElement("#toast progress")
	p.checkState("saving")
	p.click("#go")
	close(release)
	p.awaitText("#toast", "Silenced for 4 h")
	expectSilences(t, n, 1)
	p.eval(`document.body.id = "old"`)
	p.do(chromedp.Reload())
	p.awaitElement("body:not(#old) #toast:empty")
}

// loseResponses lets the node handle each POST, and then drops the connection, while lost is set.
func loseResponses(t *testing.T, n *testkit.Node, lost *atomic.Bool) {
	t.Helper()
	intercept(t, n, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPost && lost.Load() {
			node.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		node.ServeHTTP(w, r)
	})
}

func TestLostResponse(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	var lost atomic.Bool
	lost.Store(true)
	p := openTab(t, siteURL(t, n)+"/silences")
	loseResponses(t, n, &lost)
	p.click(".head [data-open]")
	p.write("dialog .add", "job=db")
	p.write("dialog [name=name]", "ann")
	p.write("dialog [name=comment]", "lost\r")
	p.awaitText("dialog #toast", "Unknown whether it was saved")
	p.checkState("unknown")
	p.await("the toast does not cover the button", `document.querySelector("#toast").getBoundingClientRect().bottom <= document.querySelector("#go").getBoundingClientRect().top`)
	lost.Store(false)
	p.click("#go")
	p.awaitText("#toast", "Already done. Silenced for 4 h")
	expectSilences(t, n, 1)
}

// TestNodeFreezesDuringASave lets a node save a form and then stop responding. The form moves to another node.
func TestNodeFreezesDuringASave(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	advertiseSites(t, c)
	c.Post(t, testkit.A("alertname", "DiskFull", "severity", "critical").API(time.Now()))
	n := c.Nodes[0]
	for _, form := range []struct{ key, want string }{{"n", "Already done. Note added."}, {"s", "Already done. Silenced for 4 h"}} {
		var frozen atomic.Bool
		intercept(t, n, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if r.Method == http.MethodPost && !frozen.Swap(true) {
				node.ServeHTTP(httptest.NewRecorder(), r)
			}
			if frozen.Load() {
				select {
				case <-r.Context().Done():
				case <-t.Context().Done():
				}
				panic(http.ErrAbortHandler)
			}
			node.ServeHTTP(w, r)
		})
		p := openTab(t, siteURL(t, n)+"/")
		p.click(".row .what")
		p.click("#pane [data-key=" + form.key + "]")
		p.write("dialog [name=name]", "ann")
		p.write("dialog [name=comment]", "frozen\r")
		p.awaitText("dialog #toast", "has moved to another node. Unknown whether it was saved")
		p.await("the draft is intact", `document.querySelector("dialog[open] [name=comment]").value == "frozen"`)
		p.click("dialog .end .main")
		p.awaitText("#toast", form.want)
	}
	expectSilences(t, n, 1)
}

func TestBackClosesTheSheet(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	postCritical(n, "DiskFull")
	p := openTab(t, siteURL(t, n)+"/cluster")
	p.click(`.tabs a[href="./"]`)
	p.click(".row [data-key=s]")
	p.write("dialog [name=comment]", "half")
	p.eval("history.back(); ''")
	p.await("only the sheet has closed", `!document.querySelector("dialog[open]") && location.pathname == "/"`)
	p.click(".row [data-key=s]")
	p.await("the draft is intact", `document.querySelector("dialog[open] [name=comment]").value == "half"`)
	p.await("the sheet has stopped sliding", `!document.querySelector("dialog[open]").getAnimations().length`)
	p.click("dialog [data-shut]")
	p.eval("history.back(); ''")
	p.await("Back leaves the page", `location.pathname == "/cluster"`)
}

// TestPressAfterALostResponseActs acknowledges again, after the first acknowledgement has ended.
func TestPressAfterALostResponseActs(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	postCritical(n, "DiskFull")
	var lost atomic.Bool
	lost.Store(true)
	p := openTab(t, siteURL(t, n)+"/")
	loseResponses(t, n, &lost)
	p.eval(`localStorage.setItem("name", "ann"); ""`)
	press := func(path string) {
		button := fmt.Sprintf(`document.querySelector('.row [formaction^="%s?"]')`, path)
		p.await("the row offers "+path, button+` && !document.querySelector("[aria-busy]")`)
		p.eval(button + `.form.requestSubmit(` + button + `); ""`)
	}
	press("ack")
	p.awaitText("#toast", "Try again if it does not show up")
	lost.Store(false)
	press("ack-end")
	p.awaitText("#toast", "Acknowledgement ended")
	press("ack")
	p.awaitText("#groups", "ann is on it")
}

func TestIdleFormFollowsTheAlerts(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	postCritical(n, "DiskFull")
	p := openTab(t, siteURL(t, n)+"/silence-new?filter=severity%3Dcritical")
	p.awaitText("#go", "Silence 1 critical alert")
	postCritical(n, "NodeDown")
	p.awaitText("#go", "Silence 2 critical alerts")
}
