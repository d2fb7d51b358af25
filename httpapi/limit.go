package httpapi

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// getLimit bounds the GETs under way. What is over the limit is refused at
// once rather than queued, as Alertmanager does; but those who do not read their
// answers have to make room.
type getLimit struct {
	slots    chan struct{}
	readers  waits
	prefix   string
	inFlight prometheus.Gauge
	refused  prometheus.Counter
}

func newGetLimit(n int, prefix string, reg prometheus.Registerer) *getLimit {
	get := prometheus.Labels{"method": "get"}
	return &getLimit{
		slots:  make(chan struct{}, n),
		prefix: prefix,
		inFlight: promauto.With(reg).NewGauge(prometheus.GaugeOpts{
			Name: "alertmanager_http_requests_in_flight", ConstLabels: get,
			Help: "Current number of HTTP requests being processed.",
		}),
		refused: promauto.With(reg).NewCounter(prometheus.CounterOpts{
			Name: "alertmanager_http_concurrency_limit_exceeded_total", ConstLabels: get,
			Help: "Total number of times an HTTP request failed because the concurrency limit was reached.",
		}),
	}
}

// exempt are the paths that report whether the node lives: they must answer when
// everything else is busy.
func exempt(path string) bool {
	switch path {
	case "/-/healthy", "/-/ready", "/-/quorum", "/metrics":
		return true
	default:
		return false
	}
}

func (l *getLimit) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || exempt(below(l.prefix, r.URL.Path)) {
			next.ServeHTTP(w, r)
			return
		}
		if !l.enter() {
			l.refused.Inc()
			http.Error(w, fmt.Sprintf("Limit of concurrent GET requests reached (%d), try again later.\n", cap(l.slots)),
				http.StatusServiceUnavailable)
			return
		}
		l.inFlight.Inc()
		defer func() {
			<-l.slots
			l.inFlight.Dec()
		}()
		next.ServeHTTP(&reader{w, &l.readers}, r)
	})
}

// enter takes a place, that of a slow reader if need be.
func (l *getLimit) enter() bool {
	select {
	case l.slots <- struct{}{}:
		return true
	default:
	}
	if !l.readers.cut() {
		return false
	}
	select {
	case l.slots <- struct{}{}:
		return true
	case <-time.After(slow):
		return false
	}
}

// apart is a limit of its own for the admin socket, with the same metrics.
func (l *getLimit) apart() *getLimit {
	return &getLimit{slots: make(chan struct{}, cap(l.slots)), prefix: l.prefix, inFlight: l.inFlight, refused: l.refused}
}

// Bounds of a query. Filters are short; a query beyond these is a mistake or
// an attack.
const (
	maxQueryBytes  = 32 << 10
	maxQueryParams = 512
)

func boundQuery(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch q := r.URL.RawQuery; {
		case len(q) > maxQueryBytes:
			http.Error(w, "The query is longer than 32 KiB.", http.StatusRequestURITooLong)
		case strings.Count(q, "&") >= maxQueryParams:
			http.Error(w, "The query has more than 512 parameters.", http.StatusBadRequest)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// connLimit bounds the connections that are open at the same time, so that there are
// files left for notifications, the other nodes and the disk. A new connection always
// gets in: it takes the place of the one that has been idle for longest, or else busy
// for longest, which is a slow reader.
type connLimit struct {
	limit int

	mu   sync.Mutex
	open map[net.Conn]connState
	// clock counts changes of state, to order them.
	clock uint64
}

// connState is what a connection does, and since when.
type connState struct {
	busy  bool
	idle  bool // between two requests; a new connection is neither busy nor idle
	since uint64
}

func newConnLimit(limit int) *connLimit {
	return &connLimit{limit: limit, open: make(map[net.Conn]connState)}
}

// note is an http.Server's ConnState.
func (c *connLimit) note(conn net.Conn, state http.ConnState) {
	if leaves := c.change(conn, state); leaves != nil {
		if t, ok := leaves.(*tls.Conn); ok {
			leaves = t.NetConn() // closing TLS itself waits for a reader that does not read
		}
		_ = leaves.Close()
	}
}

// change returns the connection that has to leave, or nil.
func (c *connLimit) change(conn net.Conn, state http.ConnState) (leaves net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock++
	_, known := c.open[conn]
	switch {
	case state == http.StateNew:
		if len(c.open) >= c.limit {
			leaves = c.longest()
			delete(c.open, leaves)
		}
		c.open[conn] = connState{since: c.clock}
	case state == http.StateClosed || state == http.StateHijacked:
		delete(c.open, conn)
	case known: // else it is leaving
		c.open[conn] = connState{busy: state == http.StateActive, idle: state == http.StateIdle, since: c.clock}
	}
	return leaves
}

// allIdle reports whether every open connection is between two requests.
func (c *connLimit) allIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.open {
		if !s.idle {
			return false
		}
	}
	return true
}

func (c *connLimit) longest() (found net.Conn) {
	var best connState
	for conn, s := range c.open {
		if found == nil || best.busy && !s.busy || best.busy == s.busy && s.since < best.since {
			found, best = conn, s
		}
	}
	return found
}

// slow is how long a client may keep a request waiting, for a piece of its
// answer, while others wait for its place.
const slow = time.Second

// waits are the requests that wait for their clients, so that those of slow clients can
// be cut off. The zero value has none.
type waits struct {
	mu    sync.Mutex
	since map[http.ResponseWriter]time.Time
}

func (a *waits) begin(w http.ResponseWriter) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.since == nil {
		a.since = make(map[http.ResponseWriter]time.Time)
	}
	a.since[w] = time.Now()
}

func (a *waits) end(w http.ResponseWriter) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.since, w)
}

// cut ends the request that has waited longest for its client, and reports whether
// there was a slow one.
func (a *waits) cut() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	var slowest http.ResponseWriter
	since := time.Now().Add(-slow)
	for w, t := range a.since {
		if t.Before(since) {
			slowest, since = w, t
		}
	}
	if slowest == nil {
		return false
	}
	delete(a.since, slowest) // the next one who comes cuts another
	c, past := http.NewResponseController(slowest), time.Unix(1, 0)
	return c.SetReadDeadline(past) == nil && c.SetWriteDeadline(past) == nil
}

// reader is an answer that notes when it waits for its reader.
type reader struct {
	http.ResponseWriter
	waits *waits
}

func (r *reader) Write(p []byte) (int, error) {
	r.waits.begin(r.ResponseWriter)
	defer r.waits.end(r.ResponseWriter)
	return r.ResponseWriter.Write(p)
}

// Unwrap is for http.ResponseController.
func (r *reader) Unwrap() http.ResponseWriter { return r.ResponseWriter }
