package ui_test

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

func TestSignInRedirectsLocally(t *testing.T) {
	h := newNode().handler(t)
	for next, want := range map[string]string{
		"": "./", "silences?by=ann": "./silences?by=ann", "?q=a%20b": "./?q=a%20b",
		"https://evil.example/": "./", "//evil.example": "./", `\\evil.example`: "./", "../x": "./", "javascript:alert(1)": "./",
	} {
		w := post(h, "/sign-in", "token=right&next="+url.QueryEscape(next))
		if got := w.Header().Get("Location"); w.Code != http.StatusSeeOther || got != want || w.Header().Get("Set-Cookie") == "" {
			t.Errorf("next=%q: redirect to %q with status %d, want %q with 303 and a cookie", next, got, w.Code, want)
		}
	}
	w := post(h, "/sign-in", "token=wrong&next=silences")
	p := parsePage(t, w)
	p.expectText("form", "Not signed in: unknown token.")
	if w.Code != http.StatusUnauthorized || !strings.Contains(p.body, `value="silences"`) {
		t.Errorf("wrong token: got %d, want 401 with the next parameter preserved", w.Code)
	}
	if w := post(h, "/sign-out", ""); !strings.Contains(w.Header().Get("Set-Cookie"), "Max-Age=0") {
		t.Error("signing out does not delete the cookie")
	}
}

// A browser breaks a line after any hyphen, so that a phone would show "- -ttl".
func TestFlagsOfCommandsStayInOnePiece(t *testing.T) {
	p := newNode().page(t, "/sign-in")
	p.expectText("<code>", "token create YOU --role operator --ttl 90d")
	var flags []string
	for _, e := range p.all("flag") {
		flags = append(flags, text(e))
	}
	if want := []string{"--role", "--ttl"}; !slices.Equal(flags, want) {
		t.Errorf("flags = %q, want %q", flags, want)
	}
}

func TestSignedInViewerIsNotAskedToSignIn(t *testing.T) {
	if got := text(newTeamNode(t).view("idle", "/").all("top")[0]); strings.Contains(got, "Sign in") {
		t.Errorf("header = %q, want no button to sign in", got)
	}
}

// A caller without the viewer role learns nothing about the cluster.
func TestAnonymousSeesOnlySignIn(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Minute)
	n.status.Peers[1].API = "10.0.0.2:9093"
	n.role = access.None
	p := n.page(t, "/sign-in")
	for _, secret := range []string{"nodes up", "10.0.0.2", "1.2.3", "Silences"} {
		if strings.Contains(p.body, secret) {
			t.Errorf("the sign-in page reveals %q", secret)
		}
	}
}

func TestOtherNodes(t *testing.T) {
	n := newNode()
	n.status.Peers[0].API, n.status.Peers[1].API = "10.0.0.1:9093", "10.0.0.2:9093"
	n.status.Peers[2].API = "x; script-src *:9093"
	n.status.Peers = append(n.status.Peers, model.Peer{ID: "d", Role: model.RoleOutside, API: "10.0.0.4:9093", Alive: true})
	w := get(n.handler(t), "/")
	if policy := w.Header().Get("Content-Security-Policy"); !strings.Contains(policy, "connect-src 'self' 10.0.0.2:9093;") {
		t.Errorf("Content-Security-Policy = %s, want connect-src with only the other member's valid address", policy)
	}
	if got := attr(parsePage(t, w).all("<body>")[0], "data-nodes"); got != "10.0.0.2:9093/ " {
		t.Errorf("data-nodes = %q, want only 10.0.0.2:9093/", got)
	}
}

func TestWall(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Minute)
	for _, c := range []string{"a", "b", "c"} {
		n.add("Slow severity=warning cluster="+c, "It is slow", time.Minute)
	}
	p := n.page(t, "/wall")
	p.expectText("#groups", "Critical", "Nobody can pay", "It is slow a, b, c Slow 3 alerts")
	if len(p.all("<button>"))+len(p.all("<nav>")) > 1 { // one button closes the list of keyboard shortcuts
		t.Error("the wall board has buttons or navigation")
	}
}

func TestEmptyViewWhileAlertsFire(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Minute)
	for target, want := range map[string]string{
		"/?page=2": "Nobody can pay", "/wall?page=2": "Nobody can pay",
		"/wall?q=disk": "No alerts match", "/wall?severity=info": "No alerts match", "/wall?receiver=nobody": "No alerts match",
	} {
		t.Run(target, func(t *testing.T) {
			p := n.page(t, target)
			p.expectText("#groups", want)
			p.expectText("<title>", want)
		})
	}
}

func TestGroupedByALabel(t *testing.T) {
	n := newNode()
	n.add("Slow severity=warning cluster=us", "It is slow", time.Second)
	n.add("Down severity=critical cluster=eu", "Nobody can pay", time.Minute)
	n.add("Slow severity=warning cluster=eu", "It is slow", time.Minute)
	n.add("Odd severity=info", "It is odd", time.Minute)
	p := n.page(t, "/?by=cluster")
	var got []string
	for _, s := range p.all("sec") {
		got = append(got, text(s)[:12])
	}
	if len(got) != 3 || !strings.HasPrefix(got[0], "eu ") || !strings.HasPrefix(got[1], "us ") || !strings.HasPrefix(got[2], "no cluster") {
		t.Errorf("sections = %q, want eu, us and no cluster", got)
	}
	p.expectText("find", "by severity", "by cluster")
}
