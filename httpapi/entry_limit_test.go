//go:build unix

package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"tocsin/httpapi"
	"tocsin/httpapi/access"
)

// listOf returns n copies of entry, separated by commas.
func listOf(n int, entry string) string { return strings.Repeat(entry+",", n-1) + entry }

// postAsAdmin posts a body of unknown length through the admin socket, which has every role.
func (n *node) postAsAdmin(method, path, contentType string, body io.Reader) *httptest.ResponseRecorder {
	req := httptest.NewRequestWithContext(access.WithPeer(context.Background(), access.Peer{}), method, path, body)
	req.ContentLength = -1
	req.Header.Set("Content-Type", contentType)
	w := httptest.NewRecorder()
	n.server.Handler().ServeHTTP(w, req)
	return w
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

const jsonType, formType = "application/json", "application/x-www-form-urlencoded"

// forCostlyBodies calls post for bodies with as many empty entries as possible.
func forCostlyBodies(post func(contentType, body string)) {
	const size, ordinarySize = httpapi.DefaultMaxBodyBytes - 100, 1<<20 - 100
	for _, list := range []struct{ around, entry string }{
		{`[%s]`, `{}`},
		{`[%s]`, `{"labels":{}}`},
		{`[{"labels":{%s}}]`, `"":""`},
		{`{"put":[%s]}`, `{}`},
		{`{"put":[%s]}`, `{"silence":{"matchers":[{},{},{}]}}`},
		{`{"put":[{"silence":{"matchers":[%s]}}]}`, `null`},
		{`{"put":[{"silence":{"matcherSets":[%s]}}]}`, `[{},{},{}]`},
		{`{"put":[{"silence":{"annotations":{%s}}}]}`, `"":""`},
		{`{"expire_ids":[%s]}`, `""`},
		{`{"expire_keys":[%s]}`, `"a"`},
		{`{"matchers":[%s]}`, `""`},
		{`{"matchers":[%s]}`, `{}`},
		{`{"matchers":["%s"]}`, `a=b`},
		{`{"fingerprints":[%s]}`, `""`},
		{`{"yaml":"x","templates":[%s]}`, `{}`},
		{`{"yaml":"x","teams":[%s]}`, `{}`},
		{`{"recipients":[%s]}`, `""`},
	} {
		fill := func(n int) string { return fmt.Sprintf(list.around, listOf(n, list.entry)) }
		post(jsonType, fill(size/(len(list.entry)+1)))
		// The other bodies are just within a limit, and so reach the handler.
		post(jsonType, fill(ordinarySize/(len(list.entry)+1)))
		if list.entry == `"":""` {
			post(jsonType, fill(1_999_990))
		} else {
			post(jsonType, fill(99_999))
		}
	}
	for _, field := range []string{"matcher", "group", "row", "q"} {
		post(formType, strings.Repeat(field+"=&", size/(len(field)+2)))
		post(formType, strings.Repeat(field+"=&", 9_999))
		post(formType, field+"="+strings.Repeat("a=b,+", ordinarySize/5))
	}
	post(formType, strings.Repeat("row="+strings.Repeat("q%26", 1_000)+"&", 250))
}

// The test is not parallel, because it measures the whole process.
func TestNoBodyExhaustsTheNode(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time, and the race detector multiplies the allocations")
	}
	const maxAllocated = 256 << 20
	n, parameter := newNode(t, nil), regexp.MustCompile(`:\w+`)
	var mostBytes uint64
	var mostCPU time.Duration
	var refusing []string
	forCostlyBodies(func(contentType, body string) {
		for _, route := range n.server.Routes() {
			takesBody := route.Method == http.MethodPost || route.Method == http.MethodPut
			if !takesBody || strings.HasPrefix(route.Path, "/api/") != (contentType == jsonType) {
				continue
			}
			path := parameter.ReplaceAllString(route.Path, "x")
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			began := cpuTime()
			w := n.postAsAdmin(route.Method, path, contentType, strings.NewReader(body))
			cpu := cpuTime() - began
			runtime.ReadMemStats(&after)
			allocated := after.TotalAlloc - before.TotalAlloc
			mostBytes, mostCPU = max(mostBytes, allocated), max(mostCPU, cpu)
			if allocated > maxAllocated || w.Code == http.StatusUnauthorized || w.Code == http.StatusForbidden {
				t.Errorf("%s %s with %d bytes of %.50s: status %d after %v, and %d MiB allocated; want at most %d",
					route.Method, path, len(body), body, w.Code, cpu, allocated>>20, maxAllocated>>20)
			}
			if w.Code == http.StatusRequestEntityTooLarge {
				refusing = append(refusing, route.Path)
			}
		}
	})
	for _, path := range []string{"/api/v1/alerts", "/api/v2/alerts", "/api/v2/silences", "/api/tocsin/v1/silences", "/api/tocsin/v1/config"} {
		if !slices.Contains(refusing, path) {
			t.Errorf("%s never responded with status 413", path)
		}
	}
	t.Logf("highest costs of a request: %d MiB allocated, and %v of CPU time", mostBytes>>20, mostCPU)
}

// A webhook may serve as a heartbeat, whatever the size of its message.
func TestUnreadBodyMayBeLarge(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	if w := n.do(http.MethodPost, "/api/tocsin/v1/heartbeats/x", strings.Repeat(" ", 2<<20)); w.Code != http.StatusNoContent {
		t.Errorf("got %d %s, want 204", w.Code, w.Body)
	}
}

func TestTooManyMatchers(t *testing.T) {
	t.Parallel()
	w := newNode(t, nil).do(http.MethodPost, "/api/tocsin/v1/acks", `{"matchers":["`+listOf(10_001, "a!=b")+`"]}`)
	if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "more than 10000 matchers") {
		t.Errorf("got %d %s, want 400 for too many matchers", w.Code, w.Body)
	}
}

func TestEntryLimits(t *testing.T) {
	t.Parallel()
	inAlert := func(value string) string { return `[{"labels":{"a":"b"},"other":` + value + `}]` }
	list := func(n int) string { return "[" + listOf(n, "0") + "]" }
	for name, tt := range map[string]struct {
		body, refusal string
		maxBytes      int64
	}{
		"longest list":      {body: inAlert(list(100_000))},
		"list too long":     {body: inAlert(list(100_001)), refusal: "100000 entries in one list"},
		"larger body limit": {body: inAlert(list(200_000)), maxBytes: 2 * httpapi.DefaultMaxBodyBytes},
		"too many entries":  {body: inAlert("[" + listOf(5, list(80_000)) + "]"), refusal: "400000 entries in all its lists"},
		"too many fields":   {body: inAlert("{" + listOf(2_000_000, `"":0`) + "}"), refusal: "2000000 fields"},
		"list in a string":  {body: inAlert(`"\\\"` + list(100_001) + `"`)},
		"string ends in \\": {body: inAlert(`["\"\\",` + list(100_001) + `]`), refusal: "100000 entries in one list"},
	} {
		n := newNode(t, func(o *httpapi.Options) { o.Web.MaxBodyBytes = tt.maxBytes })
		// The start of the body arrives whole, or one byte at a time.
		for _, start := range []io.Reader{strings.NewReader(tt.body[:50]), iotest.OneByteReader(strings.NewReader(tt.body[:50]))} {
			w := n.postAsAdmin(http.MethodPost, "/api/v2/alerts", jsonType, io.MultiReader(start, strings.NewReader(tt.body[50:])))
			want := http.StatusOK
			if tt.refusal != "" {
				want = http.StatusRequestEntityTooLarge
			}
			if w.Code != want || !strings.Contains(w.Body.String(), tt.refusal) {
				t.Errorf("%s: got %d %s, want %d %s", name, w.Code, w.Body, want, tt.refusal)
			}
		}
	}
}
