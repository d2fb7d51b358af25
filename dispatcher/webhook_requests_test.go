package dispatcher_test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// withRealWebhook runs f on a node whose receiver "r" is a real webhook with the given further
// settings. Its service behaves as m says.
func withRealWebhook(t *testing.T, groupInterval, settings string, m *misbehavior, f func(*testCluster)) {
	t.Helper()
	secretFile := filepath.Join(t.TempDir(), "secret")
	withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
		service := newFakeService(tc.t, testedIntegration{name: "webhook"}, m, secretFile)
		defer service.close()
		yaml := "route: {receiver: r, group_by: [job], group_wait: 1s, group_interval: " + groupInterval + "}\n" +
			"receivers: [{name: r, webhook_configs: [{url: 'http://peer.example', " + settings + "}]}]"
		c, err := config.Load(&model.ConfigVersion{Rev: 1, YAML: []byte(yaml)}, config.Options{Dial: service.dial})
		if err == nil {
			err = tc.nodes[0].ApplySetup(dispatcher.NewSetup(c, nil))
		}
		if err != nil {
			tc.t.Fatal(err)
		}
		f(tc)
		stopped, stop := context.WithCancel(tc.t.Context())
		stop()
		_ = tc.nodes[0].Stop(stopped) // aborts the sends in flight
	})
}

// A webhook may act on every request, so a slow response or a redirect must not cause a second one.
func TestWebhookRequests(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, groupInterval, settings string
		respond                       func(*fakeService, http.ResponseWriter, *http.Request) bool
		fails                         bool
	}{
		{name: "18 s", respond: respondsAfter(18 * sec)},
		{name: "50 s", respond: respondsAfter(50 * sec)},
		{name: "slower than the group interval", groupInterval: "5s", respond: respondsAfter(50 * sec)},
		{name: "within its timeout", groupInterval: "5s", settings: "timeout: 8m", respond: respondsAfter(7 * minute)},
		{name: "302", respond: redirects(302)},
		{name: "303", respond: redirects(303)},
		{name: "302 with the strict setting", settings: "http_config: {follow_redirects: false}", respond: redirects(302), fails: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var posts atomic.Int32
			m := &misbehavior{http: func(p *fakeService, w http.ResponseWriter, r *http.Request) bool {
				if r.Method == http.MethodPost {
					posts.Add(1)
				}
				return tt.respond(p, w, r)
			}}
			withRealWebhook(t, cmp.Or(tt.groupInterval, "10m"), tt.settings, m, func(tc *testCluster) {
				tc.fire("a")
				tc.sleepUntil(9 * minute)
				history := historyOf(tc, "r")
				if posts.Load() != 1 || len(history) != 1 {
					tc.t.Fatalf("%d POSTs with the history %+v, want one of each", posts.Load(), history)
				}
				if d := history[0]; (d.Error != "") != tt.fails {
					tc.t.Errorf("delivery = %+v, want failure %v", d, tt.fails)
				}
			})
		})
	}
}

func TestOutageKeepsTheAccessToken(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	t.Parallel()
	for name, fail := range map[string]func(http.ResponseWriter){
		"503":         func(w http.ResponseWriter) { w.WriteHeader(http.StatusServiceUnavailable) },
		"no response": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			var tokens, posts atomic.Int32
			m := &misbehavior{http: func(_ *fakeService, w http.ResponseWriter, r *http.Request) bool {
				if isTokenRequest(r) {
					tokens.Add(1)
					return false
				}
				posts.Add(1)
				fail(w)
				return true
			}}
			const oauth2 = "http_config: {oauth2: {client_id: a, client_secret: b, token_url: 'http://peer.example/token'}}"
			withRealWebhook(t, "5m", oauth2, m, func(tc *testCluster) {
				for i := range 20 {
					tc.sleepUntil(time.Duration(i) * 10 * ms)
					tc.fire(fmt.Sprint("a job=", i))
				}
				tc.sleepUntil(50 * sec)
				if tokens.Load() != 2 || posts.Load() < 100 {
					tc.t.Errorf("%d token requests for %d attempts in 50 s, want 2 for at least 100", tokens.Load(), posts.Load())
				}
			})
		})
	}
}
