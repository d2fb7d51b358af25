package ui_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/httpapi/access"
)

// Regardless of the number of browsers, the groups are read only after a change and every five
// seconds. A user who creates a silence sees it at once.
func TestOpenBrowsersShareAPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.add("Down severity=critical", "Nobody can pay", time.Minute)
		h := n.handler(t)
		var browsers sync.WaitGroup
		for range 20 {
			browsers.Go(func() {
				for i := range 8 {
					if i < 4 {
						n.changed.Store(uint64(i))
					}
					get(h, "/")
					time.Sleep(1500 * time.Millisecond)
				}
			})
		}
		browsers.Wait()
		if got := n.asked.Load(); got != 5 {
			t.Errorf("the groups were looked at %d times for 20 browsers, want 4 after changes and 1 after a while", got)
		}
		get(h, "/")
		if w := post(h, "/silences", "matcher=a%3Db&for=4h&comment=x"); w.Code != http.StatusSeeOther {
			t.Fatalf("no silence: %d", w.Code)
		}
		n.groups = nil
		if body := get(h, "/").Body.String(); !strings.Contains(body, "1 silence active") {
			t.Error("the page is the one from before the silence")
		}
		read(t, get(h, "/")).expectText("<footer>", "a, signed in as ann")
		n.role = access.Viewer
		if strings.Contains(get(h, "/").Body.String(), "silence-new") {
			t.Error("who may only read got the page of somebody else")
		}
	})
}

// While one browser waits for a new page, the others get the previous one.
func TestBrowsersDoNotQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.add("Down severity=critical", "Nobody can pay", time.Minute)
		h := n.handler(t)
		get(h, "/")
		time.Sleep(6 * time.Second)
		n.slow = make(chan struct{})
		defer close(n.slow)
		go get(h, "/")
		synctest.Wait()
		read(t, get(h, "/")).expectText("row", "Nobody can pay")
	})
}
