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

// attempt is the state of one attempt to deliver a message: whether anything was written, and which
// responses arrived. It travels in the context. It is safe for concurrent use.
type exchange struct {
	ctx context.Context
	id  string
	// began is the time at which the notifier was called.
	began time.Time
	// check is Message.Check, and may be nil. observed is set if all of the integration's writes go
	// through mayWrite.
	check   func() error
	watched bool
	// commit is Message.Commit.
	commit func() error
	giveUp context.CancelCauseFunc
	// connectTimeout limits the time to get a connection, for each request and for each of the
	// transport's own retries. Zero means no limit.
	connect time.Duration
	// proxySecrets belongs to the integration and is read-only.
	proxySecrets secrets
	// onlyTo restricts the email recipients. If it is empty, all recipients get the message.
	only []string
	// releaseRenderSlot releases the message's slot in the RenderLimiter. It is nil for a probe.
	rendered func()
	// notifier makes the requests.
	notifier *notifier

	mu sync.Mutex // guards the fields below
	// connectTimer aborts the attempt after connectTimeout. It is nil unless the attempt is waiting
	// for a connection.
	connecting *time.Timer
	// timedOutConnecting is set if connectTimer aborted the attempt.
	unreached bool
	// wroteAt is when this process finished writing the last request. sentAt is the best estimate
	// of when the last byte of a request that got a response left the machine.
	wrote, sentAt time.Time
	// written is set once any part of the message may have left the machine.
	written bool
	// abortErr, once set, is returned by every call of mayWrite.
	refusal error
	// conn is the connection of the request that is waiting for a response.
	conn *net.TCPConn
	// watchdog checks conn while the attempt waits for a response.
	watchdog   *time.Timer
	status     int
	retryAfter time.Duration
	answers    []*http.Response
	// passwords were sent over protocols other than HTTP, and must be masked.
	passwords []string
	// rejected lists the email recipients that the server rejected while it accepted others.
	lacking []unreachable
}

type exchangeKey struct{}

// bind returns a context that carries the attempt, so that the dialer and round tripper can find
// it.
func (x *exchange) with(ctx context.Context) context.Context {
	x.ctx = context.WithValue(ctx, exchangeKey{}, x)
	return x.ctx
}

func exchangeOf(ctx context.Context) *exchange {
	x, _ := ctx.Value(exchangeKey{}).(*exchange)
	return x
}

// recordResponse records a response that arrived at now.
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

// lastResponse returns the status of the last response, or 0 if there was none, and its Retry-After
// delay.
func (x *exchange) answered() (status int, after time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.status, x.retryAfter
}

// mayWrite must be called right before any part of the message is written. If it returns an error,
// nothing may be written.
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

// writeError returns the error that prevented a write, or nil.
func (x *exchange) refused() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.refusal
}

// isUnsent reports whether it is certain that nothing was written.
func (x *exchange) unsent() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.watched && !x.written
}

// isUnreached reports whether the attempt timed out waiting for a connection.
func (x *exchange) outOfReach() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.unreached
}

// sentTime returns when the last byte left the machine, or the current time if that is unknown.
func (x *exchange) left() time.Time {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.sentAt.IsZero() {
		return time.Now()
	}
	return x.sentAt
}

// guard returns a copy of req that calls mayWrite as soon as it has a connection, right before it
// is written. If the write is not allowed, guard cancels the attempt and closes the connection,
// because nothing else stops the transport from writing the headers.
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
			// An HTTP/2 connection is shared with other messages, and checks the context before it
			// writes.
			if !shared {
				_ = got.Conn.Close() // err is the error to report
			}
		},
	}))
}

// startConnecting starts the connect timeout. It can be called more than once per request, because
// the transport retries a request that it wrote to a dead idle connection.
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

// handshakeTimeout is the time, in addition to Message.ConnectTimeout, that a peer which has
// accepted the connection gets for the TLS handshake or proxy tunnel.
const handshakeTime = 10 * time.Second

// extendConnecting extends the connect timeout, because the peer has accepted the connection.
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

// stopConnecting stops the connect timeout.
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

// abortConnecting aborts an attempt whose connect timeout has expired. If nothing has been written
// yet, it also forbids later writes.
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

// wroteRequest records that a request was written completely.
func (x *exchange) wroteRequest() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.wrote = time.Now()
}

// updateSentAt records, when a response arrives, when the last byte of its request left. The
// kernel's time is correct even if this process was suspended in between. If the connection is
// already closed, updateSentAt uses now, because wroteAt is recorded before the transport flushes
// and may be too early. The caller must hold the lock.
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

// quickResponse is the duration below which the end of an attempt counts as its send time. This
// saves a system call and errs on the safe side; see Result.SentAt.
const quickAnswer = 50 * time.Millisecond

// errNoConnection indicates that the connect timeout expired.
var errNoConnection = errors.New("timed out connecting to the receiver")

// A connection is dead if the peer's kernel has acknowledged nothing for ackTimeout, and still has
// not after recheckInterval. This is the only sign of a partition on a reused connection. A
// receiver that is merely slow keeps acknowledging, so it is not affected.
const (
	unackedTime = 4 * time.Second
	recheckTime = time.Second
)

// watch closes c if it dies before the next call of watch. c may be nil. The caller must hold the
// lock.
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

// resetOnClose makes c, which may be nil, discard its unsent data if it is closed before the
// response arrives, and restores the previous connection. Otherwise the kernel would keep
// retransmitting an abandoned request for minutes, and it could arrive after another node has sent
// a newer one. The caller must hold the lock.
func (x *exchange) linger(c *net.TCPConn) {
	const drop, deliver = 0, -1
	if x.conn != nil && x.conn != c {
		_ = x.conn.SetLinger(deliver) // fails only if it is already closed
	}
	if x.conn = c; c != nil {
		_ = c.SetLinger(drop)
	}
}

func isHTTP2(c net.Conn) bool {
	t, ok := c.(*tls.Conn)
	return ok && t.ConnectionState().NegotiatedProtocol == "h2"
}

// tcpOf returns the TCP connection underlying c, or nil. It uses reflection because Prometheus's
// HTTP client wraps connections in an unexported type to count them.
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

// close closes all response bodies. Some notifiers forget to, which would leak the connection.
// Closing a body twice is harmless.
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

// parseRetryAfter parses a Retry-After header, which is a number of seconds or a date.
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

// clampRetryAfter converts seconds, which some services give as a fraction, to a delay between 0
// and MaxRetryAfter. NaN becomes 0.
func bounded(seconds float64) time.Duration {
	if !(seconds > 0) {
		return 0
	}
	return time.Duration(min(seconds, MaxRetryAfter.Seconds()) * float64(time.Second))
}
