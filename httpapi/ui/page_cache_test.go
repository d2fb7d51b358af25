package ui_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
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

func groupID(n *node, i int) string {
	return model.GroupID(n.groups[i].Receiver, n.groups[i].LedgerKey)
}

// Describing a large group is slow. If each tab did so, they would use up --web.get-concurrency, and get 503.
func TestTabsShareALargeGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newLoadedNode(10_000, 1)
		h, id := n.handler(t), groupID(n, 0)
		// Each description of a group asks what is due next.
		work := func(tabs int, target string) int64 {
			before := n.outlookCalls.Load()
			var browsers sync.WaitGroup
			for range tabs {
				browsers.Go(func() {
					if w := get(h, target); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), " more</p>") {
						t.Errorf("GET %s = %d, want 200 and the table of the group", target, w.Code)
					}
				})
			}
			browsers.Wait()
			return n.outlookCalls.Load() - before
		}
		once := work(1, "/group?id="+id)
		if once == 0 {
			t.Fatal("the description of a group did not call Outlook")
		}
		time.Sleep(1500 * time.Millisecond)
		if got := work(10, "/group?id="+id); got != 0 {
			t.Errorf("ten polls of an unchanged group called Outlook %d times, want 0", got)
		}
		get(h, "/")
		if got := work(10, "/?group="+id); got != 0 {
			t.Errorf("ten links to an open group called Outlook %d times, want 0", got)
		}
		n.revision.Add(1)
		for _, target := range []string{"/group?id=" + id, "/group?q=ns-7&id=" + id} {
			if got := work(10, target); got != once {
				t.Errorf("after a change, ten requests for %s called Outlook %d times, want %d as for one", target, got, once)
			}
		}
	})
}

// Whoever has opened a view before, each caller gets the page that they would get alone.
func TestSharedPagesFitEachCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTeamNode(t)
		id := groupID(n.node, 0)
		callers := map[string]http.Handler{"anonymous": n.handler}
		for token := range n.secrets {
			callers[token] = n.as(token)
		}
		for _, target := range []string{"/group?id=" + id, "/?group=" + id, "/?q=disk", "/wall?q=disk"} {
			alone := make(map[string]string)
			for name, h := range callers {
				time.Sleep(time.Minute) // empties the cache
				alone[name] = withoutTokens(get(h, target).Body.String())
			}
			for first := range callers {
				time.Sleep(time.Minute)
				get(callers[first], target)
				for name, h := range callers {
					if withoutTokens(get(h, target).Body.String()) != alone[name] {
						t.Errorf("%s: %s gets another page after %s has opened it", target, name, first)
					}
				}
			}
		}
		token := func() string { return formToken.FindString(get(n.as("db"), "/group?id="+id).Body.String()) }
		if first := token(); first == token() {
			t.Errorf("two responses have the token %q", first)
		}
	})
}

var formToken = regexp.MustCompile(`name="once" value="[^"]*"`)

func withoutTokens(page string) string { return formToken.ReplaceAllString(page, "") }

// The revision of this node never changes, so only the action itself can renew the page.
func TestSharedGroupShowsAnActionAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.add("Down severity=critical", "Nobody can pay", time.Minute)
		h, id := n.handler(t), groupID(n, 0)
		get(h, "/group?id="+id)
		if w := post(h, "/ack?group="+id, ""); w.Code != http.StatusSeeOther {
			t.Fatalf("POST /ack = %d, want 303", w.Code)
		}
		for _, isFirst := range []bool{true, false} {
			body := get(h, "/group?id="+id).Body.String()
			if !strings.Contains(body, "Unacknowledge") || strings.Contains(body, ">Undo<") != isFirst {
				t.Errorf("first view %v: want the acknowledgement in each view, and the toast only in the first", isFirst)
			}
		}
	})
}

// A search stops when its browser goes away, and then lacks alerts.
func TestAbortedSearchIsNotShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.add("Down severity=critical", "Nobody can pay", time.Minute)
		h := n.handler(t)
		aborted, abort := context.WithCancel(t.Context())
		abort()
		for _, target := range []string{"/?q=down", "/wall?q=down", "/group?q=down&id=" + groupID(n, 0)} {
			h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(aborted, http.MethodGet, target, http.NoBody))
			if body := get(h, target).Body.String(); strings.Contains(body, "No alert") || !strings.Contains(body, "Nobody can pay") {
				t.Errorf("GET %s lacks the alert after an aborted request", target)
			}
		}
	})
}

func TestSearchesDoNotEvictAPolledPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.add("Down severity=critical", "Nobody can pay", time.Minute)
		h, target := n.handler(t), "/group?id="+groupID(n, 0)
		get(h, target)
		before := n.outlookCalls.Load()
		for i := range 150 {
			time.Sleep(time.Millisecond)
			get(h, fmt.Sprint("/group?id=none&q=", i))
			get(h, target)
		}
		if got := n.outlookCalls.Load() - before; got != 0 {
			t.Errorf("the polls called Outlook %d times, want 0", got)
		}
	})
}
