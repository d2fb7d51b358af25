package app_test

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The warning about a failing receiver ends when the receiver is removed or its address is
// corrected.
func TestRemovedReceiverIsNotWarnedOf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1)
		n := l.nodes[0]
		config := func(hook string) {
			text := strings.Replace(labConfig, "10.0.0.100:80", hook, 1)
			if err := os.WriteFile(n.opts.Settings.ConfigFile, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if w := n.do(http.MethodPost, "/-/reload", ""); w.Code != http.StatusOK {
				t.Fatal(w.Body)
			}
		}
		warned := func() bool {
			return strings.Contains(n.do(http.MethodGet, "/api/tocsin/v1/status", "").Body.String(), "notifications have been failing for team/")
		}
		config("10.0.0.99:80")
		l.post(`{"alertname":"a"}`, time.Now().Add(time.Hour))
		within(t, 5*time.Minute, "the status warns about the receiver", warned)
		config("10.0.0.100:80")
		within(t, 11*time.Second, "the status is silent about an address that is no longer used", func() bool { return !warned() })
	})
}
