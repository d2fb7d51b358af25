package notify

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"reflect"
	"strconv"
	"sync"
	"time"

	"tocsin/dispatcher/tcptime"
)

// exchange is one try's HTTP traffic: what its requests carry, and what was
// answered. Safe for concurrent use.
type exchange struct {
	ctx context.Context
	id  string
	// began is when the notifier was called.
	began time.Time
	// check allows a request to be written; nil allows all. watched: it is
	// asked for all that the integration sends.
	check   func() error
	watched bool
	// commit is Message.Commit.
	commit func() error
	giveUp context.CancelCauseFunc
	// connect bounds the time to get a connection for a request, and for each
	// that the transport repeats by itself; 0 is no bound.
	connect time.Duration
	// proxySecrets are the integration's; only read.
	proxySecrets secrets
	// only are those of the receiver who are to get it; none are all.
	only []string
	// rendered ends the message's turn among the Renderers; nil without a message.
	rendered func()
	// notifier makes the requests.
	notifier *notifier

	mu sync.Mutex // guards what follows
	// connecting ends the try when the time for a connection is over; nil while
	// none is looked for.
	connecting *time.Timer
	// unreached: that is what ended it.
	unreached bool
	// wrote is when the last request was written, by this process; sentAt when
	// the last byte of an answered one left, as far as is known.
	wrote, sentAt time.Time
	// written: something of the message has left, or may have.
	written bool
	refusal error
	// conn is the connection of a request that is not answered yet.
	conn *net.TCPConn
	// watchdog checks the connection while the exchange waits for a response.
	watchdog   *time.Timer
	status     int
	retryAfter time.Duration
	answers    []*http.Response
	// passwords were sent otherwise than by HTTP.
	passwords []string
	// lacking are those who do not get the message, although others do.
	lacking []unreachable
}

type exchangeKey struct{}

// with is ctx carrying x, so that the round tripper finds it.
func (x *exchange) with(ctx context.Context) context.Context {
	x.ctx = context.WithValue(ctx, exchangeKey{}, x)
	return x.ctx
}

func exchangeOf(ctx context.Context) *exchange {
	x, _ := ctx.Value(exchangeKey{}).(*exchange)
	return x
}

// note keeps what matters of an answer.
func (x *exchange) note(resp *http.Response, now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.status = resp.StatusCode
	x.sent(now)
	x.linger(nil)
	x.watch(nil)
	x.retryAfter = retryAfter(resp.Header.Get("Retry-After"), now)
	x.answers = append(x.answers, resp)
}

// answered is the last status, 0 if there was none, and how long the receiver
// asked to be left alone.
func (x *exchange) answered() (status int, after time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.status, x.retryAfter
}

// mayWrite is asked before something of the message leaves. After an error
// nothing may.
func (x *exchange) mayWrite() error {
	if x == nil {
		return nil
	}
	var err error
	if x.check != nil {
		err = x.check()
	}
	if err == nil && x.commit != nil {
		err = x.commit()
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.refusal != nil {
		return x.refusal
	}
	if err != nil {
		x.refusal = fmt.Errorf("not sent: %w", err)
		return x.refusal
	}
	x.written = true
	if x.connecting != nil {
		x.connecting.Stop()
		x.connecting = nil
	}
	return nil
}

// refused is why something was not written; nil if nothing was kept back.
func (x *exchange) refused() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.refusal
}

// unsent reports whether certainly nothing has left.
func (x *exchange) unsent() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.watched && !x.written
}

// outOfReach reports whether the try ended without a connection.
func (x *exchange) outOfReach() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.unreached
}

// left is when the last byte left; now if nobody knows.
func (x *exchange) left() time.Time {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.sentAt.IsZero() {
		return time.Now()
	}
	return x.sentAt
}

// guard has the exchange asked for req when there is a connection for it, which is
// right before it is written. One that may not be written is given up together
// with its connection: nothing else keeps the transport from writing its head.
func (x *exchange) guard(req *http.Request) *http.Request {
	return req.WithContext(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{
		GetConn:      func(string) { x.connects() },
		WroteRequest: func(httptrace.WroteRequestInfo) { x.wroteRequest() },
		GotConn: func(got httptrace.GotConnInfo) {
			err := x.mayWrite()
			tcp, shared := tcpOf(got.Conn), isHTTP2(got.Conn)
			if err == nil {
				x.mu.Lock()
				defer x.mu.Unlock()
				if x.watch(tcp); shared {
					tcp = nil
				}
				x.linger(tcp)
				return
			}
			x.giveUp(err)
			// A connection of HTTP/2 has other messages on it, and heeds the
			// context before it writes.
			if !shared {
				_ = got.Conn.Close() // the error that matters is err
			}
		},
	}))
}

// connects bounds the search for a connection. It may be not the first one of a
// request: the transport sends again by itself what it wrote into a kept
// connection that turned out to be dead.
func (x *exchange) connects() {
	if x != nil && x.rendered != nil {
		x.rendered()
	}
	if x == nil || x.connect <= 0 || !x.watched {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.connecting != nil {
		x.connecting.Stop()
	}
	x.connecting = time.AfterFunc(x.connect, x.giveUpConnecting)
}

// handshakeTime is how much longer than Message.Connect a peer that has accepted the connection
// may take for the TLS handshake, or a proxy for its tunnel.
const handshakeTime = 10 * time.Second

// accepted extends the search, because the peer is alive.
func (x *exchange) accepted() {
	if x == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.connecting != nil {
		x.connecting.Reset(x.connect + handshakeTime)
	}
}

// connected ends the search.
func (x *exchange) connected() {
	if x == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.connecting != nil {
		x.connecting.Stop()
		x.connecting = nil
	}
}

// giveUpConnecting ends a try for which there is no connection. If nothing of it
// was written before, nothing may be any more.
func (x *exchange) giveUpConnecting() {
	x.mu.Lock()
	if x.refusal != nil || x.connecting == nil {
		x.mu.Unlock()
		return
	}
	x.unreached = true
	if !x.written {
		x.refusal = errNoConnection
	}
	x.mu.Unlock()
	x.giveUp(errNoConnection)
}

// wroteRequest records that all of a request was written.
func (x *exchange) wroteRequest() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.wrote = time.Now()
}

// sent records, when an answer has come, when the last byte of its request
// left. The kernel knows, also where this process stood still in between. If the
// connection is closed already, it is now: wrote is noted before the transport flushes, so it
// may be too early. x.mu is held.
func (x *exchange) sent(now time.Time) {
	at := now
	if now.Sub(x.began) < quickAnswer {
		x.sentAt = at
		return
	}
	if age, ok := tcptime.SinceSent(x.conn); ok {
		at = now.Add(-age)
	} else if x.conn == nil && !x.wrote.IsZero() {
		at = x.wrote
	}
	if at.After(x.sentAt) {
		x.sentAt = at
	}
}

// quickAnswer is up to how long a try may take for its end to count as the time of sending.
// That saves a system call, and errs on the safe side: see Result.SentAt.
const quickAnswer = 50 * time.Millisecond

// errNoConnection is why a try ended before anything was written.
var errNoConnection = errors.New("no connection to the receiver in time")

// A connection is dead if the peer's kernel has acknowledged nothing for unackedTime, and still
// has not after recheckTime. A kept connection shows only in this way that the path is cut. A
// receiver that is slow to read or to respond keeps acknowledging, so it is not affected.
const (
	unackedTime = 4 * time.Second
	recheckTime = time.Second
)

// watch closes c if it dies, until watch is called again. c may be nil. The caller must hold x.mu.
func (x *exchange) watch(c *net.TCPConn) {
	if x.watchdog != nil {
		x.watchdog.Stop()
	}
	if x.watchdog = nil; c == nil {
		return
	}
	var timer *time.Timer
	suspect := false
	timer = time.AfterFunc(unackedTime, func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		if x.watchdog != timer {
			return
		}
		stalled := tcptime.Stalled(c, unackedTime)
		if stalled && suspect {
			_, _ = c.SetLinger(0), c.Close() // the request reports the error
			return
		}
		suspect = stalled
		timer.Reset(recheckTime)
	})
	x.watchdog = timer
}

// linger has the connection of a request, nil for none, dropped with all that is
// in it if it is closed before the answer. Otherwise the kernel would go on
// trying for minutes to deliver what has been given up, and the receiver get it
// when somebody else has told it something newer. x.mu is held.
func (x *exchange) linger(c *net.TCPConn) {
	const drop, deliver = 0, -1
	if x.conn != nil && x.conn != c {
		_ = x.conn.SetLinger(deliver) // one that is closed needs none
	}
	if x.conn = c; c != nil {
		_ = c.SetLinger(drop)
	}
}

func isHTTP2(c net.Conn) bool {
	t, ok := c.(*tls.Conn)
	return ok && t.ConnectionState().NegotiatedProtocol == "h2"
}

// tcpOf returns the TCP connection below c, or nil. The library that makes the clients wraps
// connections to count them, in a type that it does not export.
func tcpOf(c net.Conn) *net.TCPConn {
	for range 6 {
		switch t := c.(type) {
		case *keptConn:
			c = t.Conn
		case *net.TCPConn:
			return t
		case *tls.Conn:
			c = t.NetConn()
		default:
			v := reflect.Indirect(reflect.ValueOf(c))
			if v.Kind() != reflect.Struct {
				return nil
			}
			f := v.FieldByName("Conn")
			if !f.IsValid() || !f.CanInterface() {
				return nil
			}
			c, _ = f.Interface().(net.Conn)
		}
	}
	return nil
}

// close closes all bodies. Some notifiers forget to, and a connection whose
// body is open is never used again nor given back. Closing twice is harmless.
func (x *exchange) close() error {
	x.mu.Lock()
	x.watch(nil)
	answers := x.answers
	x.mu.Unlock()
	var errs error
	for _, a := range answers {
		errs = errors.Join(errs, a.Body.Close())
	}
	return errs
}

// retryAfter reads the header of that name: seconds, or a date.
func retryAfter(value string, now time.Time) time.Duration {
	if value == "" {
		return 0
	}
	if seconds, err := strconv.ParseFloat(value, 64); err == nil {
		return bounded(seconds)
	}
	if at, err := http.ParseTime(value); err == nil {
		return min(max(at.Sub(now), 0), MaxRetryAfter)
	}
	return 0
}

// bounded is a number of seconds as a wait. Some services say fractions; NaN is
// no wait.
func bounded(seconds float64) time.Duration {
	if !(seconds > 0) {
		return 0
	}
	return time.Duration(min(seconds, MaxRetryAfter.Seconds()) * float64(time.Second))
}
