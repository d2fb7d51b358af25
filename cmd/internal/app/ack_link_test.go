package app_test

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	// linkBase has a host name of 30 characters.
	linkBase = "https://alerts.eu-west.example-inc.com"

	linkConfig = `route: {receiver: ann, group_by: [alertname], group_wait: 2s, group_interval: 10s, repeat_interval: 100h}
receivers:
  - {name: ann, webhook_configs: [{url: "http://10.0.0.101:80/", send_resolved: false, payload: {Body: "{{ .RouteLabels.tocsin_sms }}"}}]}
  - {name: boss, webhook_configs: [{url: "http://10.0.0.100:80/hook"}]}
`
	linkPolicy = `access: {anonymous: none}
receivers:
  ann: {form: true, buttons: [%s], escalate: [{after: 10m, to: boss}]}
`
)

var signedLink = regexp.MustCompile(`/tap\?t=([0-9A-Za-z]+)$`)

// linkScenario is a cluster with a closed API, which sends an SMS to ann.
type linkScenario struct {
	buttonScenario
	// rejects makes the service fail, and quote the SMS.
	rejects atomic.Bool

	mu    sync.Mutex
	texts []string
}

func withLinks(t *testing.T, size int, f func(*linkScenario)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := new(linkScenario)
		s.testCluster = newTestClusterWith(t, size, func(n *testNode) {
			for name, text := range map[string]string{"alertmanager.yml": linkConfig, "tocsin.yml": fmt.Sprintf(linkPolicy, "ack")} {
				if err := os.WriteFile(filepath.Join(filepath.Dir(n.opts.Settings.ConfigFile), name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			n.opts.Settings.Web.ExternalURL = linkBase
			n.opts.Logger = slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		})
		l, err := s.net.Host("10.0.0.101").Listen(80)
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: s}
		go server.Serve(l)
		t.Cleanup(func() { server.Close() })
		time.Sleep(10 * time.Second)
		secret := string(s.nodes[0].Machine().View().LinkSecret())
		f(s)
		s.wantNoTokenIn("the log", s.log.String())
		if strings.Contains(s.log.String(), secret) {
			t.Error("the log contains the secret, or there is none")
		}
	})
}

func (s *linkScenario) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.texts = append(s.texts, r.PostFormValue("Body"))
	if s.rejects.Load() {
		w.WriteHeader(http.StatusBadRequest)
		io.WriteString(w, "cannot send "+r.PostForm.Encode())
	}
}

func (s *linkScenario) messages() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.texts
}

// smsAfter returns the first SMS that an action causes.
func (s *linkScenario) smsAfter(action func()) string {
	s.t.Helper()
	before := len(s.messages())
	action()
	waitFor(s.t, 2*time.Minute, "an SMS arrives", func() bool { return len(s.messages()) > before })
	return s.messages()[before]
}

// linkFor fires an alert, and returns the path and the query of the resulting link.
func (s *linkScenario) linkFor(labels string) string {
	s.t.Helper()
	text := s.smsAfter(func() { s.post(labels, time.Now().Add(48*time.Hour)) })
	if !signedLink.MatchString(text) || !strings.Contains(text, " "+linkBase+"/tap") || len(text) > 306 {
		s.t.Fatalf("got the SMS %q, want at most two segments with a signed link", text)
	}
	time.Sleep(2 * time.Second)
	return signedLink.FindString(text)
}

// visit requests a link anonymously, as a browser does over plain HTTP, and checks the response.
func (s *linkScenario) visit(n *testNode, method, link string, want ...string) string {
	s.t.Helper()
	w := n.doRemote(method, link, "", "Origin", "null")
	got := fmt.Sprint(w.Code, " ", w.Header(), w.Body)
	for _, text := range append(want, "Referrer-Policy:[no-referrer]", "no-store", "default-src 'none'", "frame-ancestors 'none'") {
		if !strings.Contains(got, text) {
			s.t.Fatalf("%s %s on %s lacks %q:\n%s", method, link, n.ip, text, got)
		}
	}
	return got
}

func (s *linkScenario) wantNoTokenIn(name, text string) {
	s.t.Helper()
	for _, sms := range s.messages() {
		if m := signedLink.FindStringSubmatch(sms); m != nil && strings.Contains(text, m[1]) {
			s.t.Errorf("%s contains the token %s", name, m[1])
		}
	}
}

// skip lets time pass while the only node is stopped, which costs no CPU time.
func (s *linkScenario) skip(d time.Duration) {
	s.stopPods(s.nodes[0])
	time.Sleep(d)
	s.start(s.nodes[0])
	time.Sleep(10 * time.Second)
}

func TestAckLink(t *testing.T) {
	t.Parallel()
	withLinks(t, 1, func(s *linkScenario) {
		n := s.nodes[0]
		link := s.linkFor(`{"alertname":"Disk","instance":"db1"}`)
		s.linkFor(`{"alertname":"` + strings.Repeat("Long", 50) + `","severity":"critical","instance":"` + strings.Repeat("x", 90) + `"}`)
		s.visit(n, "GET", link, "200 ", "db1", "<button>")
		altered := []string{"/tap", link + "0", link[:len(link)-1], strings.Replace(link, "=", "=0", 1), strings.Replace(link, "=", "=-", 1)}
		for i := len("/tap?t="); i < len(link); i++ {
			other := "1"
			if link[i] == '1' {
				other = "2"
			}
			altered = append(altered, link[:i]+other+link[i+1:])
		}
		for _, forged := range altered {
			s.visit(n, "POST", forged, "404 ", "not valid")
		}
		s.wantState(0, 0)

		s.visit(n, "POST", link, "ann is on it: 1 alert")
		s.visit(n, "POST", link, "Already acknowledged")
		if got := s.visit(n, "GET", link, "Already acknowledged"); strings.Contains(got, "<button>") {
			s.t.Error("an acknowledged alert still has the button")
		}
		n.mustDo(s.t, http.MethodDelete, "/api/tocsin/v1/acks/"+s.wantState(1, 0)[0].ID, "")
		s.visit(n, "POST", link, "ann is on it")
		if audit := s.get("/api/tocsin/v1/audit"); !strings.Contains(audit, "link:ann") || !strings.Contains(audit, "10.0.0.77") {
			s.t.Errorf("the audit log lacks the receiver or the address:\n%s", audit)
		}

		s.apply(map[string]string{"tocsin": fmt.Sprintf(linkPolicy, "")})
		s.visit(n, "POST", link, "not valid")
		if text := s.smsAfter(func() { s.post(`{"alertname":"Load"}`, time.Now().Add(time.Minute)) }); !strings.Contains(text, "/ack?group=") {
			s.t.Errorf("got the SMS %q, want the ordinary link", text)
		}
		s.apply(map[string]string{"tocsin": fmt.Sprintf(linkPolicy, "ack")})
		s.skip(23 * time.Hour)
		s.visit(n, "GET", link, "<button>")
		s.skip(time.Hour)
		s.visit(n, "POST", link, "410 ", "has expired")
		s.wantState(0, 0)
	})
}

// TestAckLinkFormActsOnce repeats a press on another node, after somebody has ended its acknowledgement.
func TestAckLinkFormActsOnce(t *testing.T) {
	t.Parallel()
	withLinks(t, 3, func(s *linkScenario) {
		link := s.linkFor(`{"alertname":"Disk","instance":"db1"}`)
		form := "once=" + regexp.MustCompile(`name="once" value="(\w+)"`).FindStringSubmatch(s.visit(s.nodes[0], "GET", link))[1]
		press := func(n *testNode) (cookie string) {
			w := n.doRemote("POST", link, form, "Origin", "null", "Content-Type", "application/x-www-form-urlencoded")
			if got := w.Header().Get("Location"); w.Code != http.StatusSeeOther || got != "."+link {
				s.t.Fatalf("press = %d to %q, want 303 to the link", w.Code, got)
			}
			cookie, _, _ = strings.Cut(w.Header().Get("Set-Cookie"), ";")
			return cookie
		}
		if got := s.nodes[0].doRemote("GET", link, "", "Cookie", press(s.nodes[0])).Body.String(); !strings.Contains(got, "ann is on it: 1 alert") {
			s.t.Errorf("the result does not confirm the press:\n%s", got)
		}
		s.nodes[0].mustDo(s.t, http.MethodDelete, "/api/tocsin/v1/acks/"+s.wantState(1, 0)[0].ID, "")
		press(s.nodes[1])
		s.visit(s.nodes[1], "GET", link, "<button>")
	})
}

func TestAckLinkCoversOnlyItsMessage(t *testing.T) {
	t.Parallel()
	withLinks(t, 1, func(s *linkScenario) {
		const disk = `{"alertname":"Disk","instance":"db1"}`
		n := s.nodes[0]
		postAt := func(name, instance string, start time.Time) {
			n.mustDo(s.t, http.MethodPost, "/api/v2/alerts", fmt.Sprintf(`[{"labels":{"alertname":%q,"instance":%q},"startsAt":%q,"endsAt":%q}]`,
				name, instance, start.Format(time.RFC3339), start.Add(9*time.Hour).Format(time.RFC3339)))
		}
		link := s.linkFor(disk)
		s.linkFor(`{"alertname":"Disk","instance":"hidden-newer"}`)
		postAt("Disk", "hidden-backdated", time.Now().Add(-time.Hour))
		postAt("Load", "hidden-other-group", time.Now().Add(-time.Hour))
		time.Sleep(time.Minute)
		if got := s.visit(n, "GET", link, "db1") + s.visit(n, "POST", link, "on it: 1 alert,"); strings.Contains(got, "hidden-") {
			s.t.Errorf("the link shows another alert:\n%s", got)
		}

		s.post(disk, time.Now().Add(-time.Millisecond))
		time.Sleep(time.Minute)
		s.visit(n, "POST", link, "have resolved")
		s.post(disk, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		s.visit(n, "POST", link, "Nothing to acknowledge")
		s.wantState(0, 0)

		// The sender's clock is ahead.
		text := s.smsAfter(func() { postAt("Early", "db2", time.Now().Add(time.Minute)) })
		s.visit(n, "POST", signedLink.FindString(text), "on it: 1 alert,")
	})
}

// The filter of a large message has nearly all bits set, and one of its alerts starts in the future.
func TestAckLinkOfALargeMessageCoversNoNewerAlert(t *testing.T) {
	t.Parallel()
	withLinks(t, 1, func(s *linkScenario) {
		postMany := func(prefix string, count int, start time.Time) {
			for i := range count {
				s.nodes[0].mustDo(s.t, http.MethodPost, "/api/v2/alerts", fmt.Sprintf(`[{"labels":{"alertname":"Disk","instance":"%s%d"},"startsAt":%q,"endsAt":%q}]`,
					prefix, i, start.Format(time.RFC3339), start.Add(time.Hour).Format(time.RFC3339)))
			}
		}
		text := s.smsAfter(func() {
			postMany("db", 40, time.Now())
			postMany("ahead", 1, time.Now().Add(10*time.Minute))
		})
		time.Sleep(time.Minute)
		postMany("newer", 50, time.Now())
		s.visit(s.nodes[0], "POST", signedLink.FindString(text), "on it: 41 alerts,")
	})
}

// An alert that flaps between two ticks causes no new message, so the old link must still work.
func TestAckLinkSurvivesAFlap(t *testing.T) {
	t.Parallel()
	withLinks(t, 1, func(s *linkScenario) {
		const disk = `{"alertname":"Disk"}`
		link := s.linkFor(disk)
		for range 2 {
			s.post(disk, time.Now().Add(-time.Millisecond))
			time.Sleep(time.Second)
			s.post(disk, time.Now().Add(time.Hour))
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		s.visit(s.nodes[0], "POST", link, "on it: 1 alert,")
	})
}

func TestMemberIsTestedWithTheLinkOfItsRotation(t *testing.T) {
	t.Parallel()
	withLinks(t, 1, func(s *linkScenario) {
		s.apply(map[string]string{
			"yaml":   linkConfig + "  - {name: ops}\n",
			"tocsin": "access: {anonymous: none}\nreceivers: {ann: {form: true}, ops: {buttons: [ack], rotation: {members: [boss, ann], start: 2000-01-01 00:00}}}",
		})
		text := s.smsAfter(func() { s.nodes[0].mustDo(s.t, http.MethodPost, "/api/tocsin/v1/receivers/ann/test", "{}") })
		s.visit(s.nodes[0], "GET", signedLink.FindString(text), "This is a test")
	})
}

func TestAckLinkSurvivesFailures(t *testing.T) {
	t.Parallel()
	withLinks(t, 3, func(s *linkScenario) {
		first := s.nodes[0]
		partitioned, recovered, restored := s.linkFor(`{"alertname":"A"}`), s.linkFor(`{"alertname":"B"}`), s.linkFor(`{"alertname":"C"}`)
		archive := s.get("/api/tocsin/v1/snapshot")
		s.isolate()
		time.Sleep(time.Minute)
		for _, n := range s.nodes {
			s.visit(n, "GET", partitioned, "<button>")
		}
		s.visit(s.nodes[2], "POST", partitioned, "ann is on it", "has no quorum")
		s.net.Heal()
		time.Sleep(time.Minute)
		s.visit(first, "GET", partitioned, "Already acknowledged")

		s.stopPods(s.nodes...)
		first.recoverStopped(s.t)
		s.start(first)
		time.Sleep(time.Minute)
		s.visit(first, "POST", recovered, "ann is on it")

		// A backup has no alerts, but the link is still recognized.
		s.stopPods(first)
		first.restoreStopped(s.t, archive)
		s.start(first)
		time.Sleep(time.Minute)
		s.visit(first, "GET", restored, "200 ", "sent to ann")
	})
}

func TestAckLinkOfATestNotification(t *testing.T) {
	t.Parallel()
	withLinks(t, 1, func(s *linkScenario) {
		n := s.nodes[0]
		test := func(request map[string]bool) string {
			body, _ := json.Marshal(request)
			return n.mustDo(s.t, http.MethodPost, "/api/tocsin/v1/receivers/ann/test", string(body))
		}
		s.linkFor(`{"alertname":"Disk"}`)
		link := signedLink.FindString(s.smsAfter(func() { test(map[string]bool{}) }))
		s.visit(n, "GET", link, "This is a test", "<button>")
		s.visit(n, "POST", link, "The link works")
		s.wantState(0, 0)

		masked := regexp.MustCompile(`tap%3Ft%3D(<|\\u003c)secret`)
		if got := test(map[string]bool{"dry_run": true}); !masked.MatchString(got) {
			s.t.Errorf("the dry run does not mask the token:\n%s", got)
		}
		s.rejects.Store(true)
		s.linkFor(`{"alertname":"Rejected"}`)
		got := s.get("/api/tocsin/v1/deliveries")
		if s.wantNoTokenIn("the history", got); !masked.MatchString(got) {
			s.t.Errorf("the history lacks the masked error:\n%s", got)
		}
	})
}

// A push has no other link. The page's link must be relative, to work behind a route prefix.
func TestAckLinkLeadsToTheWebUI(t *testing.T) {
	t.Parallel()
	withLinks(t, 1, func(s *linkScenario) {
		link := s.linkFor(`{"alertname":"Disk","instance":"db1"}`)
		s.visit(s.nodes[0], http.MethodGet, link, `<a href="./?group=`)
		s.visit(s.nodes[0], http.MethodPost, link, `<a href="./?group=`)
		s.visit(s.nodes[0], http.MethodGet, link+"0", `<a href="./">`)
	})
}

func TestOldAckLinkMentionsANewerAlert(t *testing.T) {
	t.Parallel()
	withLinks(t, 1, func(s *linkScenario) {
		n, old := s.nodes[0], s.linkFor(`{"alertname":"Disk","instance":"db1"}`)
		s.visit(n, "POST", old, `<h1 class="done">`)
		newer := s.linkFor(`{"alertname":"Disk","instance":"later-host"}`)
		got := s.visit(n, "GET", old, "Only partly acknowledged", "A newer alert of this group is not acknowledged")
		if strings.Contains(got, "later-host") {
			t.Error("the old link describes the newer alert")
		}
		s.visit(n, "POST", newer, `<h1 class="done">`)
		s.visit(n, "GET", old, "Already acknowledged")
	})
}
