package httpapi_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"tocsin/dispatcher/alert"
	"tocsin/httpapi"
	"tocsin/httpapi/backend"
)

func TestOptionsAreChecked(t *testing.T) {
	if _, err := httpapi.New(httpapi.Options{}); !errors.Is(err, httpapi.ErrOptions) {
		t.Errorf("New with empty options = %v, want ErrOptions", err)
	}
	opts := newNode(t, nil).opts
	opts.Registerer, opts.Web.CORSOrigin = nil, "("
	if _, err := httpapi.New(opts); !errors.Is(err, httpapi.ErrOptions) {
		t.Errorf("New with an invalid CORS expression = %v, want ErrOptions", err)
	}
}

func TestRoutePrefix(t *testing.T) {
	external, err := url.Parse("https://example.com/am/")
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range []func(*httpapi.Options){
		func(o *httpapi.Options) { o.Web.RoutePrefix = "/am" },
		func(o *httpapi.Options) { o.Web.RoutePrefix = "am/" },
		func(o *httpapi.Options) { o.Web.ExternalURL = external },
	} {
		n := newNode(t, change)
		for target, want := range map[string]int{
			"/": 302, "/am": 301, "/am/": 200, "/am/-/healthy": 200, "/am/api/v2/status": 200, "/am/api/v1/status": 200,
			"/am/api/tocsin/v1/status": 200, "/am/metrics": 200, "/am/favicon.ico": 200,
			"/-/healthy": 404, "/api/v2/status": 404, "/metrics": 404, "/amx/-/healthy": 404, "/am/nope": 404,
		} {
			if w := get(n, target); w.Code != want {
				t.Errorf("%s: got %d, want %d", target, w.Code, want)
			}
		}
		if got := get(n, "/").Header().Get("Location"); got != "/am" {
			t.Errorf("/ redirects to %q, want /am", got)
		}
		if got := get(n, "/am").Header().Get("Location"); got != "/am/" {
			t.Errorf("/am redirects to %q, want /am/", got)
		}
		if got := get(n, "/am/api/v2/foo").Body.String(); got != `{"code":404,"message":"path /api/v2/foo was not found"}` {
			t.Errorf("unknown API path: got %s, want a 404 message without the prefix", got)
		}
	}
	w := get(newNode(t, func(o *httpapi.Options) { o.Web.RoutePrefix, o.Web.ExternalURL = "/", external }), "/-/healthy")
	if w.Code != http.StatusOK {
		t.Errorf("route prefix / with a path in the external URL: got %d, want 200", w.Code)
	}
}

// Paths with extra slashes are served directly, because not every client follows Alertmanager's
// redirect.
func TestSuperfluousSlashes(t *testing.T) {
	for _, prefix := range []string{"", "/am"} {
		n := newNode(t, func(o *httpapi.Options) { o.Web.RoutePrefix, o.Web.Pprof = prefix, true })
		for target, want := range map[string]int{
			"//api/v2/alerts": 200, "/api//v2///alerts//": 200, "/api/v2/alerts/": 200, "/api/v2/alerts/groups/": 200,
			"/api/v1/status/": 200, "/api/tocsin/v1/status/": 200, "/-/healthy/": 200, "//-/ready": 200, "//metrics/": 200,
			"//": 200, "//debug/pprof/": 200, "/api/v2/": 404, "/api/v2": 404, "//api/v2/nope/": 404, "/api/v2/silence/": 404,
		} {
			for _, path := range []string{prefix + target, "/" + prefix + target} {
				if w := n.do("GET", "http://example.com"+path, ""); w.Code != want {
					t.Errorf("GET %s: got %d %s, want %d", path, w.Code, w.Body, want)
				}
			}
		}
		if w := n.do("POST", "http://example.com"+prefix+"//api/v2/alerts", `[{"labels":{"alertname":"a"}}]`); w.Code != http.StatusOK {
			t.Errorf("POST with prefix %q: got %d %s, want 200", prefix, w.Code, w.Body)
		}
		if body := get(n, prefix+"/api/v2/alerts").Body.String(); !strings.Contains(body, `"alertname":"a"`) {
			t.Errorf("the posted alert is not listed: %s", body)
		}
	}
}

// Alertmanager's APIs report the Alertmanager version. Tocsin's API reports the Tocsin version.
func TestVersions(t *testing.T) {
	n := newNode(t, nil)
	for target, want := range map[string]string{
		"/api/v2/status": `"version":"` + backend.AlertmanagerVersion + `"`, "/api/v1/status": `"version":"` + backend.AlertmanagerVersion + `"`,
		"/api/tocsin/v1/status": `"version":"1.2.3"`, "/": "Tocsin 1.2.3",
	} {
		if body := get(n, target).Body.String(); !strings.Contains(body, want) {
			t.Errorf("the response to %s does not contain %s: %s", target, want, body)
		}
	}
}

func TestErrorsOutsideAPIs(t *testing.T) {
	n := newNode(t, nil)
	for _, tc := range []struct {
		method, target string
		status         int
		want           string
	}{
		{"GET", "/nope", 404, "404 page not found\n"},
		{"GET", "/api/v1/foo", 404, "404 page not found\n"},
		{"PUT", "/api/v1/alerts", 405, "Method Not Allowed\n"},
		{"GET", "/api/tocsin/v1/foo", 404, `{"error":"no such path: /api/tocsin/v1/foo"}` + "\n"},
		{"OPTIONS", "/api/v2/alerts", 405, `{"code":405,"message":"method OPTIONS is not allowed, but [GET,POST] are"}`},
		{"OPTIONS", "/api/v2/foo", 404, `{"code":404,"message":"path /api/v2/foo was not found"}`},
		{"OPTIONS", "/api/tocsin/v1/config", 405, `{"error":"method OPTIONS is not allowed for this path"}` + "\n"},
		{"GET", "/debug/pprof/", 404, "404 page not found\n"},
		{"GET", "/swagger.json", 404, "404 page not found\n"},
	} {
		w := n.do(tc.method, tc.target, "")
		if w.Code != tc.status || w.Body.String() != tc.want {
			t.Errorf("%s %s: got %d %q, want %d %q", tc.method, tc.target, w.Code, w.Body, tc.status, tc.want)
		}
	}
}

func TestPprofCanBeEnabled(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) { o.Web.Pprof, o.Web.RoutePrefix = true, "/am" })
	for _, target := range []string{"/am/debug/pprof/", "/am/debug/pprof/goroutine?debug=1", "/am/debug/pprof/cmdline"} {
		if w := get(n, target); w.Code != http.StatusOK {
			t.Errorf("GET %s = %d %s, want 200", target, w.Code, w.Body)
		}
	}
}

// newBlockingNode returns a node whose lists of alerts signal on arrived, and then block until
// unblock is called.
func newBlockingNode(t *testing.T, change func(*httpapi.Options)) (n *node, arrived chan struct{}, unblock func()) {
	t.Helper()
	arrived, release := make(chan struct{}, 64), make(chan struct{})
	n = newNode(t, func(o *httpapi.Options) {
		f := o.Services.Dispatcher.(*fakes)
		f.onRead = func() {
			arrived <- struct{}{}
			<-release
		}
		a := alert.FromLabels(alert.NewLabels(map[string]string{"a": "b"}))
		f.store.Put(time.Now(), []alert.Alert{a})
		change(o)
	})
	return n, arrived, sync.OnceFunc(func() { close(release) })
}

func TestConcurrentGETsAreLimited(t *testing.T) {
	n, arrived, unblock := newBlockingNode(t, func(o *httpapi.Options) { o.Web.GetConcurrency = 2 })
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() { get(n, "/api/v2/alerts") })
		<-arrived
	}
	w := get(n, "/api/v2/status")
	if w.Code != http.StatusServiceUnavailable || w.Body.String() != "Limit of concurrent GET requests reached (2), try again later.\n\n" {
		t.Errorf("GET above the limit = %d %q, want 503 with Alertmanager's message", w.Code, w.Body)
	}
	for _, target := range []string{"/-/healthy", "/-/ready", "/-/quorum", "/metrics"} {
		if w := get(n, target); w.Code != http.StatusOK {
			t.Errorf("GET %s = %d %q, want 200, because it is exempt from the limit", target, w.Code, w.Body)
		}
	}
	if w := n.do("POST", "/api/v2/alerts", "[]"); w.Code != http.StatusOK {
		t.Errorf("POST = %d %q, want 200, because it is exempt from the limit", w.Code, w.Body)
	}
	for name, want := range map[string]string{
		"alertmanager_http_requests_in_flight":               "alertmanager_http_requests_in_flight{method=\"get\"} 2\n",
		"alertmanager_http_concurrency_limit_exceeded_total": "alertmanager_http_concurrency_limit_exceeded_total{method=\"get\"} 1\n",
	} {
		if !strings.Contains(get(n, "/metrics").Body.String(), want) {
			t.Errorf("metric %s: missing the line %q", name, want)
		}
	}
	unblock()
	wg.Wait()
	if w := get(n, "/api/v2/status"); w.Code != http.StatusOK {
		t.Errorf("after the requests finished: got %d %q, want 200", w.Code, w.Body)
	}
}

// A search in the web UI can take all slots of the web UI, but none of the API.
func TestWebUICannotLockOutTheAPI(t *testing.T) {
	for _, prefix := range []string{"", "/am", "/api"} {
		t.Run("prefix="+prefix, func(t *testing.T) {
			n, arrived, unblock := newBlockingNode(t, func(o *httpapi.Options) { o.Web.GetConcurrency, o.Web.RoutePrefix = 1, prefix })
			var wg sync.WaitGroup
			defer wg.Wait()
			defer unblock()
			wg.Go(func() { n.do("GET", prefix+"/?q=b", "", "Accept", "text/html") })
			<-arrived
			for target, want := range map[string]int{
				"/silences": 503, "/api/v2/silences": 200, "/api/v1/status": 200, "/api/tocsin/v1/status": 200,
			} {
				if w := get(n, prefix+target); w.Code != want {
					t.Errorf("GET %s = %d %q, want %d", target, w.Code, w.Body, want)
				}
			}
		})
	}
}

func TestTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _, unblock := newBlockingNode(t, func(o *httpapi.Options) { o.Web.Timeout = 3 * time.Second })
		start := time.Now()
		w := get(n, "/api/v2/alerts")
		if w.Code != http.StatusServiceUnavailable || w.Body.String() != "Exceeded configured timeout of 3s.\n" || time.Since(start) != 3*time.Second {
			t.Errorf("got %d %q after %v, want 503 after 3s", w.Code, w.Body, time.Since(start))
		}
		unblock()
		synctest.Wait()
		if w := get(n, "/api/v2/alerts"); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `"labels":{"a":"b"}`) {
			t.Errorf("request within the timeout: got %d %q, want 200 with the alert", w.Code, w.Body)
		}
	})
}

func TestPanicGets500(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) {
		f := o.Services.Dispatcher.(*fakes)
		f.onRead = func() { panic("BUG: made up") }
		f.store.Put(time.Now(), []alert.Alert{alert.FromLabels(alert.NewLabels(map[string]string{"a": "b"}))})
	})
	w := get(n, "/api/v2/alerts")
	if w.Code != http.StatusInternalServerError || strings.Contains(w.Body.String(), "made up") {
		t.Errorf("got %d %q, want 500 without the panic's text", w.Code, w.Body)
	}
	if got, err := testutil.GatherAndCount(n.registry, "tocsin_http_panics_total"); err != nil || got != 1 {
		t.Errorf("tocsin_http_panics_total has %d series (error %v), want 1", got, err)
	}
	if !strings.Contains(get(n, "/metrics").Body.String(), "tocsin_http_panics_total 1\n") {
		t.Error("/metrics does not show tocsin_http_panics_total 1")
	}
}

func TestPanicAbortsStartedResponse(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) {
		f, calls := o.Services.Dispatcher.(*fakes), 0
		f.onRead = func() {
			calls++
			if calls == 1000 {
				panic("BUG: made up")
			}
		}
		for i := range 1000 {
			f.store.Put(time.Now(), []alert.Alert{alert.FromLabels(alert.NewLabels(map[string]string{"i": fmt.Sprint(i)}))})
		}
	})
	server := httptest.NewServer(n.server.Handler())
	defer server.Close()
	resp, err := server.Client().Get(server.URL + "/api/v2/alerts")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); err == nil {
		t.Errorf("read %d bytes without an error, want an aborted response", len(got))
	}
}

func TestMetricLabelsAreFixed(t *testing.T) {
	n := newNode(t, nil)
	for i := range 50 {
		get(n, fmt.Sprintf("/api/v2/random-%d", i))
		get(n, fmt.Sprintf("/api/v2/silence/%08d-0000-4000-8000-000000000000", i))
		get(n, fmt.Sprintf("/api/v2/alerts/?x=%d", i))
		n.do(fmt.Sprintf("VERB%d", i), "/api/v2/alerts", "")
		get(n, fmt.Sprintf("/api/tocsin/v1/config/%d", i))
	}
	metrics := get(n, "/metrics").Body.String()
	for _, want := range []string{
		`alertmanager_http_request_duration_seconds_count{code="404",handler="unmatched",method="get"} 50`,
		`alertmanager_http_request_duration_seconds_count{code="404",handler="/api/v2/silence/{silenceID}",method="get"} 50`,
		`alertmanager_http_request_duration_seconds_count{code="200",handler="/api/v2/alerts",method="get"} 50`,
		`alertmanager_http_request_duration_seconds_count{code="405",handler="/api/v2/alerts",method="unknown"} 50`,
		`alertmanager_http_request_duration_seconds_count{code="404",handler="/api/tocsin/v1/config/{rev}",method="get"} 50`,
		`alertmanager_http_response_size_bytes_sum{handler="/api/v2/alerts",method="get"} 150`,
	} {
		if !strings.Contains(metrics, want) {
			t.Errorf("/metrics does not contain %s", want)
		}
	}
	if strings.Contains(metrics, "random-") || strings.Contains(metrics, "-0000-4000-") || strings.Contains(metrics, "VERB") {
		t.Errorf("a metric label contains text from a request (metrics: %s)", metrics)
	}
	if t.Failed() {
		t.Log(metrics)
	}
}

func TestBodySizeIsLimited(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) { o.Web.MaxBodyBytes = 1000 })
	long := `[{"labels":{"a":"` + strings.Repeat("x", 2000) + `"}}]`
	w := n.do("POST", "/api/v2/alerts", long)
	if w.Code != http.StatusRequestEntityTooLarge || w.Body.String() != "The request's body has 2021 bytes; the limit is 1000.\n" {
		t.Errorf("got %d %q, want 413 with the size and the limit", w.Code, w.Body)
	}
	for target, want := range map[string]string{
		"/api/v2/alerts":              `{"code":413,"message":"The request's body is larger than the limit of 1000 bytes."}`,
		"/api/v2/silences":            `{"code":413,"message":"The request's body is larger than the limit of 1000 bytes."}`,
		"/api/v1/alerts":              `{"status":"error","errorType":"bad_data","error":"The request's body is larger than the limit of 1000 bytes."}` + "\n",
		"/api/tocsin/v1/config/check": `{"error":"The request's body is larger than the limit of 1000 bytes."}` + "\n",
	} {
		body := long
		if target == "/api/v2/silences" {
			body = `{"comment":"` + strings.Repeat("x", 2000) + `"}`
		}
		req := httptest.NewRequest("POST", target, strings.NewReader(body))
		req.ContentLength = -1
		socket(req)
		req.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		n.server.Handler().ServeHTTP(w, req)
		if w.Code != http.StatusRequestEntityTooLarge || w.Body.String() != want {
			t.Errorf("%s without a length: got %d %q, want %q", target, w.Code, w.Body, want)
		}
	}
	if w := n.do("POST", "/api/v2/alerts", `[{"labels":{"a":"b"}}]`); w.Code != http.StatusOK {
		t.Errorf("small body: got %d %q, want 200", w.Code, w.Body)
	}
}

func TestQuerySizeIsLimited(t *testing.T) {
	n := newNode(t, nil)
	if w := get(n, "/api/v2/alerts?filter="+strings.Repeat("a", 40<<10)); w.Code != http.StatusRequestURITooLong {
		t.Errorf("long query: got %d, want 414", w.Code)
	}
	if w := get(n, "/api/v2/alerts?"+strings.Repeat("filter=a%3Db&", 600)); w.Code != http.StatusBadRequest {
		t.Errorf("600 parameters: got %d, want 400", w.Code)
	}
	if w := get(n, "/api/v2/alerts?"+strings.Repeat("filter=a%3Db&", 100)+"x=1"); w.Code != http.StatusOK {
		t.Errorf("101 parameters: got %d, want 200", w.Code)
	}
}
