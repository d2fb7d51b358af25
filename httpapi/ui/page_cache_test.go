package ui_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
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
						n.revision.Store(uint64(i))
					}
					get(h, "/")
					time.Sleep(1500 * time.Millisecond)
				}
			})
		}
		browsers.Wait()
		if got := n.groupsCalls.Load(); got != 5 {
			t.Errorf("Groups was called %d times for 20 browsers, want 5: 4 after changes and 1 after the cache expired", got)
		}
		get(h, "/")
		if w := post(h, "/silences", "matcher=a%3Db&for=4h&comment=x"); w.Code != http.StatusSeeOther {
			t.Fatalf("POST /silences = %d, want 303", w.Code)
		}
		n.groups = nil
		if body := get(h, "/").Body.String(); !strings.Contains(body, "1 silence active") {
			t.Error("the page does not show the new silence")
		}
		parsePage(t, get(h, "/")).expectText("<footer>", "a, signed in as ann")
		n.role = access.Viewer
		if strings.Contains(get(h, "/").Body.String(), "silence-new") {
			t.Error("a viewer got the cached page of an operator")
		}
	})
}

// While one browser waits for a new page to be rendered, other browsers get the previous page.
func TestBrowsersDoNotQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.add("Down severity=critical", "Nobody can pay", time.Minute)
		h := n.handler(t)
		get(h, "/")
		time.Sleep(6 * time.Second)
		n.groupsGate = make(chan struct{})
		defer close(n.groupsGate)
		go get(h, "/")
		synctest.Wait()
		parsePage(t, get(h, "/")).expectText("row", "Nobody can pay")
	})
}

// Many people follow one link, and the list beside the group is the costly part.
func TestLinksToAGroupShareTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.add("Down severity=critical", "Nobody can pay", time.Minute)
		h, link := n.handler(t), "/?group="+model.GroupID(n.groups[0].Receiver, n.groups[0].LedgerKey)
		get(h, link)
		before := n.silencesCalls.Load() // the list counts the silences
		if body := get(h, link).Body.String(); !strings.Contains(body, "with-pane") || before == 0 || n.silencesCalls.Load() != before {
			t.Error("want the group beside the list of the first request")
		}
		parsePage(t, get(h, link)).expectText("<footer>", "a, signed in as ann")
		if strings.Contains(get(h, "/").Body.String(), "with-pane") {
			t.Error("the shared list has the group of a link")
		}
		time.Sleep(5 * time.Second)
		if get(h, link); n.silencesCalls.Load() == before {
			t.Error("the list is not renewed")
		}
	})
}
