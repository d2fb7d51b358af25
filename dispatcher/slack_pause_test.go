package dispatcher_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

const slackConfig = `
route: {receiver: r, group_by: [job], group_wait: 1s, group_interval: %s, repeat_interval: %s}
receivers:
- name: r
  slack_configs:
  - api_url: https://slack.com/api/chat.postMessage
    http_config: {authorization: {credentials: token}, tls_config: {insecure_skip_verify: true}}
    send_resolved: true
    %s: true
`

// withSlack calls play once with update_message and once with post_updates_to_thread. It passes a function
// that returns Slack's requests so far: "post N" for the Nth new message, and "continue N" for an edit of that
// message or a reply to it.
func withSlack(t *testing.T, groupInterval, repeatInterval string, play func(tc *testCluster, requests func() []string)) {
	for _, option := range []string{"update_message", "post_updates_to_thread"} {
		t.Run(option, func(t *testing.T) {
			secretFile := filepath.Join(t.TempDir(), "secret")
			withCluster(t, 1, simpleConfig("1s", "5m", "4h"), func(tc *testCluster) {
				var requests []string
				posts := 0
				receive := func(service *fakeService, w http.ResponseWriter, r *http.Request) bool {
					var m struct {
						Edits     string `json:"ts"`
						RepliesTo string `json:"thread_ts"`
					}
					if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
						tc.t.Error(err)
					}
					w.Header().Set("Content-Type", "application/json")
					service.locked(func() {
						request := "continue " + m.Edits + m.RepliesTo
						if m.Edits == "" && m.RepliesTo == "" {
							posts++
							request = fmt.Sprint("post ", posts)
						}
						requests = append(requests, request)
						fmt.Fprintf(w, `{"ok": true, "channel": "C", "ts": "%d"}`, posts)
					})
					return true
				}
				service := newFakeService(tc.t, testedIntegration{name: "slack"}, &misbehavior{http: receive}, secretFile)
				defer service.close()
				version := &model.ConfigVersion{Rev: 1, YAML: fmt.Appendf(nil, slackConfig, groupInterval, repeatInterval, option)}
				c, err := config.Load(version, config.Options{Dial: service.dial})
				if err != nil {
					tc.t.Fatal(err)
				}
				if err := tc.nodes[0].ApplySetup(dispatcher.NewSetup(c, nil)); err != nil {
					tc.t.Fatal(err)
				}
				play(tc, func() (all []string) {
					service.locked(func() { all = slices.Clone(requests) })
					return all
				})
			})
		})
	}
}

// An edit or a reply notifies no one, so a new alert must not get one once Alertmanager would have forgotten
// the message.
func TestSlackGetsANewMessageAfterALongPause(t *testing.T) {
	t.Parallel()
	const limit = 2*10*minute + minute
	for _, c := range []struct {
		pause time.Duration
		want  []string
	}{
		{limit - 2*sec, []string{"post 1", "continue 1", "continue 1"}},
		{limit + 2*sec, []string{"post 1", "post 2", "continue 2"}},
	} {
		t.Run(c.pause.String(), func(t *testing.T) {
			withSlack(t, "1m", "10m", func(tc *testCluster, requests func() []string) {
				tc.fire("old")
				tc.silences.put("s", "old", tc.t0.Add(2*sec), tc.t0.Add(time.Hour))
				tc.sleepUntil(c.pause)
				tc.fire("new")
				tc.sleepUntil(c.pause + 2*sec)
				tc.resolve("new")
				tc.sleepUntil(c.pause + 2*minute)
				if got := requests(); !slices.Equal(got, c.want) {
					tc.t.Errorf("Slack got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestRepeatsContinueTheSlackMessage(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, group, repeat string }{
		{"repeat_interval above group_interval", "1m", "9m"},
		{"equal intervals", "5m", "5m"},
		{"repeat_interval below group_interval", "10m", "1m"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withSlack(t, c.group, c.repeat, func(tc *testCluster, requests func() []string) {
				tc.fire("a")
				tc.sleepUntil(31 * minute) // each route repeats every ten minutes
				if got, want := requests(), []string{"post 1", "continue 1", "continue 1", "continue 1"}; !slices.Equal(got, want) {
					tc.t.Errorf("Slack got %q, want %q", got, want)
				}
			})
		})
	}
}

// The old message would otherwise show the alert as firing forever.
func TestResolveContinuesTheSlackMessageAfterALongPause(t *testing.T) {
	t.Parallel()
	withSlack(t, "5m", "5m", func(tc *testCluster, requests func() []string) {
		tc.fire("a")
		tc.silences.put("s", "a", tc.t0.Add(2*sec), tc.t0.Add(31*minute))
		tc.sleepUntil(32 * minute) // before the next tick
		tc.resolve("a")
		tc.sleepUntil(40 * minute)
		if got, want := requests(), []string{"post 1", "continue 1"}; !slices.Equal(got, want) {
			tc.t.Errorf("Slack got %q, want %q", got, want)
		}
	})
}
