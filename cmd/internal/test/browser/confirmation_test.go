//go:build system

package browser_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestFrozenNodeHandlesAnAckLate delivers a press only after it was repeated on another node, and undone there.
func TestFrozenNodeHandlesAnAckLate(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	advertiseSites(t, c)
	diskFull := testkit.A("alertname", "DiskFull", "severity", "critical")
	c.Post(t, diskFull.API(time.Now()))
	n := c.Nodes[0]
	var resume atomic.Pointer[func() int]
	intercept(t, n, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPost {
			body, _ := io.ReadAll(r.Body)
			held := r.Clone(context.WithoutCancel(r.Context()))
			held.Body = io.NopCloser(bytes.NewReader(body))
			resume.CompareAndSwap(nil, new(func() int {
				response := httptest.NewRecorder()
				node.ServeHTTP(response, held)
				return response.Code
			}))
		}
		if resume.Load() != nil {
			panic(http.ErrAbortHandler)
		}
		node.ServeHTTP(w, r)
	})
	p := openTab(t, siteURL(t, n)+"/")
	p.eval(`localStorage.setItem("name", "ann"); ""`)
	const button = `.row [formaction^="ack?"]`
	p.click(button)
	p.awaitText("#toast", "has moved to another node")
	c.Post(t, diskFull.From(-600).API(time.Now())) // a second Prometheus has seen it fire for longer
	p.awaitText(".row", "10 min")
	p.click(button)
	p.awaitText("#toast", "You are on 1 alert")
	p.click("#toast button")
	p.awaitText("#toast", "Notifications resume")
	if code := (*resume.Load())(); code != http.StatusSeeOther {
		t.Errorf("the late press = %d, want 303", code)
	}
	if body := n.Get("/api/tocsin/v1/acks?consistent=true").Body; !strings.Contains(body, `"acks":[]`) {
		t.Errorf("acknowledgements = %s, want none", body)
	}
}

func TestExpireOfAReplacedSilenceLeadsToItsSuccessor(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	postCritical(n, "DiskFull")
	id := n.MustSilence(t, testkit.NewSilence("alertname", "DiskFull", time.Hour))
	p := openTab(t, siteURL(t, n)+"/silence?id="+id)
	intercept(t, n, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPost {
			edited := testkit.NewSilence("severity", "critical", time.Hour)
			edited.ID = id
			n.MustSilence(t, edited)
		}
		node.ServeHTTP(w, r)
	})
	p.click(`[formaction^="silence-expire"]`)
	p.awaitText("#toast", "Not saved: this silence has been replaced")
	p.awaitText("#successor", `severity="critical"`)
	p.await("the toast links to it too", `document.querySelector("#toast a").href == document.querySelector("#successor a").href`)
	p.checkState("replaced")
	p.click("#successor a")
	p.awaitText("article", "Mutes 1 alert")
}
