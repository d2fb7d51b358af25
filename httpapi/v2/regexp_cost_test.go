package v2_test

import (
	"net/http"
	"net/url"
	"runtime"
	"strings"
	"testing"
)

// Compiling any of these expressions would take seconds.
func TestExpensiveRegexpsAreRejected(t *testing.T) {
	n := newNode(t)
	n.put("alertname=A")
	costly := strings.Repeat(".{0,1000}", 600) + "z"
	matcher := url.QueryEscape(`alertname=~"` + costly + `"`)
	for _, path := range []string{
		"alerts?filter=" + matcher,
		"alerts?receiver=" + url.QueryEscape(costly),
		"alerts/groups?filter=" + matcher,
		"alerts/groups?receiver_matchers=" + matcher,
		"silences?filter=" + matcher,
		"receivers?receiver_matchers=" + matcher,
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		w := n.do("GET", "/api/v2/"+path, "")
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "too costly to match") {
			t.Errorf("%.40s: got %d %.200s, want 400 for a costly expression", path, w.Code, w.Body)
		}
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 16<<20 {
			t.Errorf("%.40s: allocated %d bytes, want at most 16 MiB; was the expression compiled?", path, allocated)
		}
	}
	body := `{"matchers":[{"name":"a","value":"` + strings.Repeat(".{0,1000}", 50) + `z","isRegex":true}],"startsAt":"2026-11-21T02:03:04Z","endsAt":"2027-11-21T02:03:04Z","createdBy":"x","comment":"y"}`
	w := n.do("POST", "/api/v2/silences", body)
	if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "write .* in place of") {
		t.Errorf("silence: got %d %.200s, want 400 with a hint", w.Code, w.Body)
	}
}
