package notify_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

func TestResolveGoesToEveryKey(t *testing.T) {
	const key = `'key-{{ or .CommonLabels.severity "undefined" }}'`
	for name, config := range map[string]string{
		"pagerduty":    "pagerduty_configs: [{routing_key: " + key,
		"pagerduty v1": "pagerduty_configs: [{service_key: " + key,
		"opsgenie":     "opsgenie_configs: [{api_key: " + key,
		"victorops":    "victorops_configs: [{api_key: k, routing_key: " + key,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got []string
				s := notifytest.NewGroupSender(t, config, func(w http.ResponseWriter, r *http.Request, body string) {
					_, rest, _ := strings.Cut(r.URL.Path+r.Header.Get("Authorization")+body, "key-")
					got = append(got, rest[:3])
					if rest[:3] == "old" && len(got) > 1 {
						w.WriteHeader(http.StatusUnauthorized) // revoked meanwhile
					}
				})
				s.Send(model.ReasonFirst, "old")
				s.Send(model.ReasonNewAlerts, "one")
				s.Send(model.ReasonFirst, "two") // the earlier alerts ended while muted
				s.Send(model.ReasonAllResolved, "two")
				if want := []string{"old", "one", "two", "two", "old", "one"}; !slices.Equal(got, want) || len(s.Data) > 0 {
					t.Errorf("keys = %v, want %v; data left: %v", got, want, s.Data)
				}
			})
		})
	}
}

// The ledger's keys are encrypted with the wrapped template, so the wrapping is a stored format.
func TestStoredKeysStayReadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const config = "pagerduty_configs: [{routing_key: 'key-{{ .CommonLabels.severity }}'"
		var last string
		s := notifytest.NewGroupSender(t, config, func(_ http.ResponseWriter, _ *http.Request, body string) { last = body })
		s.Data = model.Data{{Key: "tocsin.open.keys", Str: "cNwNNPbW1JBVeFWt1j/qN/UhROSp6Zna9oE/QmL6hRFPfR8"}}
		s.Send(model.ReasonAllResolved, "new")
		if !strings.Contains(last, `"key-old"`) {
			t.Errorf("the last request is %s, want it to resolve the incident under key-old", last)
		}
	})
}
