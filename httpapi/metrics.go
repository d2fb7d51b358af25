package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// unmatched is the handler label of requests that match no route, or are rejected before routing.
const unmatched = "unmatched"

// metrics measures all requests by route. The route is known only inside the router, so the
// request's context carries a routeLabel for the router to fill in.
type metrics struct {
	duration *prometheus.HistogramVec
	size     *prometheus.HistogramVec
	panics   prometheus.Counter
	labels   map[string]string
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		duration: f.NewHistogramVec(prometheus.HistogramOpts{
			Name:                            "alertmanager_http_request_duration_seconds",
			Help:                            "Histogram of latencies for HTTP requests.",
			Buckets:                         prometheus.DefBuckets,
			NativeHistogramBucketFactor:     1.1,
			NativeHistogramMaxBucketNumber:  100,
			NativeHistogramMinResetDuration: time.Hour,
		}, []string{"handler", "method", "code"}),
		size: f.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "alertmanager_http_response_size_bytes",
			Help:    "Histogram of response size for HTTP requests.",
			Buckets: prometheus.ExponentialBuckets(100, 10, 7),
		}, []string{"handler", "method"}),
		panics: f.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_http_panics_total",
			Help: "Total number of HTTP requests whose handler panicked.",
		}),
		labels: map[string]string{},
	}
}

type routeKey struct{}

// routeLabel receives the handler label of a request. It is atomic because http.TimeoutHandler runs
// the router in another goroutine, which may set the label after the request has timed out.
type routeLabel struct{ label atomic.Pointer[string] }

// wrap returns a handler that measures every request to next.
func (m *metrics) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start := time.Now()
		route, out := &routeLabel{}, &countingWriter{ResponseWriter: w, status: http.StatusOK}
		defer func() {
			handler := unmatched
			if l := route.label.Load(); l != nil {
				handler = *l
			}
			method := methodLabel(r.Method)
			m.duration.WithLabelValues(handler, method, strconv.Itoa(out.status)).Observe(time.Since(start).Seconds())
			m.size.WithLabelValues(handler, method).Observe(float64(out.bytes))
		}()
		next.ServeHTTP(out, r.WithContext(context.WithValue(r.Context(), routeKey{}, route)))
	})
}

// setRoutes computes the handler label of each route. The label is the route's pattern without the
// prefix. Parameters are written as in Alertmanager, so ":id" becomes "{id}".
func (m *metrics) setRoutes(prefix string, routes []*echo.Route) {
	for _, r := range routes {
		label := r.Path
		if rest := trimRoutePrefix(prefix, label); rest != "" {
			label = rest
		}
		if len(label) > 1 {
			label = strings.TrimSuffix(label, "/")
		}
		parts := strings.Split(label, "/")
		for i, p := range parts {
			if name, ok := strings.CutPrefix(p, ":"); ok {
				parts[i] = "{" + name + "}"
			}
		}
		m.labels[r.Path] = strings.Join(parts, "/")
	}
}

// recordRoute is the echo middleware that fills in the request's routeLabel, which metrics.wrap
// then reads.
func (m *metrics) recordRoute(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		if route, ok := c.Request().Context().Value(routeKey{}).(*routeLabel); ok {
			if label, known := m.labels[c.Path()]; known {
				route.label.Store(&label)
			}
		}
		return next(c)
	}
}

// countingWriter records the status and the size of a response.
type countingWriter struct {
	http.ResponseWriter
	status  int
	bytes   int64
	written bool
}

func (w *countingWriter) WriteHeader(status int) {
	if !w.written && status >= 200 {
		w.status, w.written = status, true
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *countingWriter) Write(p []byte) (int, error) {
	w.written = true
	n, err := w.ResponseWriter.Write(p)
	w.bytes += int64(n)
	return n, err
}

// Flush implements http.Flusher, which net/http/pprof requires.
func (w *countingWriter) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }

// Unwrap supports http.ResponseController.
func (w *countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// methodLabel maps a method to one of a fixed set of label values, spelled as in promhttp.
func methodLabel(method string) string {
	switch method {
	case http.MethodGet, "":
		return "get"
	case http.MethodPost:
		return "post"
	case http.MethodPut:
		return "put"
	case http.MethodDelete:
		return "delete"
	case http.MethodHead:
		return "head"
	case http.MethodOptions:
		return "options"
	case http.MethodPatch:
		return "patch"
	default:
		return "unknown"
	}
}
