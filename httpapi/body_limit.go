package httpapi

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"tocsin/httpapi/admin"
	"tocsin/httpapi/respond"
)

const (
	// alertBodies is the size of the budget for posted alerts, and otherBodies is the size of the
	// budget for all other requests. Both are multiples of the maximum body size.
	alertBodies, otherBodies = 8, 2
	// A body counts as small if it has at most 1/smallFraction of the maximum size. By default,
	// small means up to 1 MiB.
	smallFraction = 32
	// maxSignInBytes limits the sign-in form. It is low because anyone may post this form.
	maxSignInBytes = 16 << 10
	// maxOrdinaryBytes limits what is read of a body, unless the route takes data in bulk. Short texts
	// such as matchers take a hundred times their size once they are parsed.
	maxOrdinaryBytes = 1 << 20
)

// bodyLimits limits the size and the entries of each request body, and the total size of the bodies in memory.
// Posted alerts have their own budget, so other requests cannot starve them.
type bodyLimits struct {
	maxBytes       int64
	prefix         string
	alerts, others *bodyBudget
	// rejectAlerts is called for a POST of alerts whose Content-Length exceeds the limit.
	rejectAlerts func(*http.Request, error)
}

func newBodyLimits(maxBytes int64, prefix string, rejectAlerts func(*http.Request, error)) *bodyLimits {
	return &bodyLimits{maxBytes, prefix, newBodyBudget(alertBodies, maxBytes), newBodyBudget(otherBodies, maxBytes), rejectAlerts}
}

func (l *bodyLimits) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := trimRoutePrefix(l.prefix, r.URL.Path)
		if r.Body == nil || r.Body == http.NoBody || path == admin.Path+admin.RestorePath {
			next.ServeHTTP(w, r)
			return
		}
		limit, budget := l.maxBytes, l.others
		switch path {
		case "/api/v2/alerts", "/api/v1/alerts":
			budget = l.alerts
		case "/sign-in":
			limit = min(limit, maxSignInBytes)
		}
		if r.ContentLength > limit {
			if budget == l.alerts {
				l.rejectAlerts(r, fmt.Errorf("the body has %d bytes; the limit is %d", r.ContentLength, limit))
			}
			w.Header().Set("Connection", "close")
			http.Error(w, fmt.Sprintf("The request's body has %d bytes; the limit is %d.", r.ContentLength, limit),
				http.StatusRequestEntityTooLarge)
			return
		}
		if budget != l.alerts && !isBulkPath(path) {
			// The Content-Length may be larger, because some routes ignore their body, such as a heartbeat.
			limit = min(limit, maxOrdinaryBytes)
		}
		body := budget.newBody(w, r, limit)
		defer body.Close()
		r.Body = body
		next.ServeHTTP(w, r)
	})
}

// isBulkPath reports whether path takes a batch of silences or a configuration.
func isBulkPath(path string) bool {
	return strings.HasPrefix(path, admin.Path+"/silences") || strings.HasPrefix(path, admin.Path+"/config")
}

// bodyBudget limits the total number of bytes read from a set of request bodies. When the budget is
// exhausted, it evicts a body that is still arriving.
//
// To choose that body, it first finds the client address that holds the most bytes. From that
// address, it picks the body with the largest product of size and age. A client that exhausts the
// budget therefore displaces its own requests, no matter how it times them. Behind a proxy, where
// all requests share an address, slow and large requests are evicted first.
//
// A body that has arrived completely cannot be evicted. If such bodies exhaust the budget, small
// bodies may still use a reserve.
type bodyBudget struct {
	size, reserve, smallBytes int64

	mu       sync.Mutex // guards the fields below, and the mutable fields of each limitedBody
	held     int64
	byCaller map[string]int64
	arriving map[*limitedBody]struct{}
}

func newBodyBudget(bodies, maxBytes int64) *bodyBudget {
	return &bodyBudget{
		size: bodies * maxBytes, reserve: maxBytes, smallBytes: maxBytes / smallFraction,
		byCaller: make(map[string]int64), arriving: make(map[*limitedBody]struct{}),
	}
}

// limitedBody is a request body that counts against a budget until it is closed. Read returns
// respond.ErrBusy once the body has been evicted.
type limitedBody struct {
	reader   io.Reader
	budget   *bodyBudget
	response http.ResponseWriter
	caller   string
	began    time.Time
	// bytesRead is the number of bytes charged to the budget.
	bytesRead int64
	// released is set once the body has been evicted or closed.
	released bool
}

func (bb *bodyBudget) newBody(w http.ResponseWriter, r *http.Request, limit int64) *limitedBody {
	caller, _, _ := net.SplitHostPort(r.RemoteAddr) // empty on the admin socket
	reader := limitEntries(r, http.MaxBytesReader(w, r.Body, limit), limit)
	return &limitedBody{reader: reader, budget: bb, response: w, caller: caller, began: time.Now()}
}

func (b *limitedBody) Read(p []byte) (int, error) {
	n, err := b.reader.Read(p)
	if !b.budget.charge(b, int64(n), err == nil) {
		return 0, respond.ErrBusy
	}
	return n, err
}

// Close returns the body's bytes to the budget. The HTTP server closes the underlying body.
func (b *limitedBody) Close() error {
	b.budget.mu.Lock()
	defer b.budget.mu.Unlock()
	b.budget.release(b)
	return nil
}

// charge adds n bytes of b to the budget, and reports whether reading b may continue. stillArriving
// is set if further bytes may follow.
func (bb *bodyBudget) charge(b *limitedBody, n int64, stillArriving bool) bool {
	bb.mu.Lock()
	defer bb.mu.Unlock()
	if b.released {
		return false
	}
	b.bytesRead += n
	bb.held += n
	bb.byCaller[b.caller] += n
	bb.arriving[b] = struct{}{}
	for n > 0 && bb.held > bb.size {
		victim := bb.victim()
		if victim == b {
			if b.bytesRead > bb.smallBytes || bb.held > bb.size+bb.reserve {
				bb.release(b)
			}
			break
		}
		delete(bb.arriving, victim)
		// A deadline in the past interrupts the victim's blocked Read, so that its handler returns
		// and frees the memory.
		if http.NewResponseController(victim.response).SetReadDeadline(time.Unix(1, 0)) == nil {
			bb.release(victim)
		}
	}
	if !stillArriving {
		delete(bb.arriving, b)
	}
	return !b.released
}

// victim returns the arriving body to evict first. The caller must hold bb.mu.
func (bb *bodyBudget) victim() (worst *limitedBody) {
	now := time.Now()
	var mostHeld int64
	var mostCost float64
	for b := range bb.arriving {
		held, cost := bb.byCaller[b.caller], float64(b.bytesRead)*now.Sub(b.began).Seconds()
		if worst == nil || held > mostHeld || held == mostHeld && cost > mostCost {
			worst = b
			mostHeld = held
			mostCost = cost
		}
	}
	return worst
}

// release removes b from the budget. The caller must hold bb.mu.
func (bb *bodyBudget) release(b *limitedBody) {
	bb.held -= b.bytesRead
	bb.byCaller[b.caller] -= b.bytesRead
	if bb.byCaller[b.caller] == 0 {
		delete(bb.byCaller, b.caller)
	}
	delete(bb.arriving, b)
	b.bytesRead, b.released = 0, true
}
