package notify

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/tcptime"
)

// attempt is the state of one attempt to deliver a message: whether anything was written, and which
// responses arrived. It travels in the context. It is safe for concurrent use.
type attempt struct {
	ctx        context.Context
	deliveryID string
	// startedAt is the time at which the notifier was called.
	startedAt time.Time
	// check is Message.Check, and may be nil.
	check func() error
	// observed is set if all of the integration's writes go through mayWrite. Only then can the
	// attempt be sure that nothing was written.
	observed bool
	abort    context.CancelCauseFunc
	// connectTimeout limits the time to get a connection, for each request and for each of the
	// transport's own retries. Zero means no limit.
	connectTimeout time.Duration
	// proxySecrets are the proxy's credentials, to be masked in errors. They are shared with the
	// integration, so they must not be modified.
	proxySecrets secrets
	// onlyRecipients restricts the email recipients. If it is empty, all recipients get the message.
	onlyRecipients []string
	// redirectRefused is set if the receiver responded with a redirect that was not followed.
	redirectRefused atomic.Bool
	// notifier makes the requests.
	notifier *notifier
	// updating is set once the message is accepted and only optional updates remain.
	updating atomic.Bool
	// note starts Result.Note. Only the goroutine that calls the notifier uses it.
	note string

	mu sync.Mutex // guards the fields below
	// connectTimer aborts the attempt after connectTimeout. It is nil unless the attempt is waiting
	// for a connection.
	connectTimer *time.Timer
	// timedOutConnecting is set if connectTimer aborted the attempt.
	timedOutConnecting bool
	// wroteAt is when this process finished writing the last request. sentAt estimates when the
	// last byte of a request left the machine. It is updated when the response arrives.
	wroteAt, sentAt time.Time
	// written is set once any part of the message may have left the machine.
	written bool
	// abortErr, once set, is returned by every call of mayWrite.
	abortErr error
	// conn is the connection of the request that is waiting for a response.
	conn *net.TCPConn
	// watchdog checks conn while the attempt waits for a response.
	watchdog   *time.Timer
	status     int
	retryAfter time.Duration
	responses  []*http.Response
	// passwords were sent over protocols other than HTTP, and must be masked.
	passwords []string
	// rejected lists the email recipients that did not get a message that others got.
	rejected []recipientError
}

type attemptKey struct{}

// bind returns a context that carries the attempt, so that the dialer and round tripper can find
// it.
func (att *attempt) bind(ctx context.Context) context.Context {
	att.ctx = context.WithValue(ctx, attemptKey{}, att)
	return att.ctx
}

func attemptFrom(ctx context.Context) *attempt {
	att, _ := ctx.Value(attemptKey{}).(*attempt)
	return att
}

// recordResponse records a response and the time of its arrival.
func (att *attempt) recordResponse(resp *http.Response, now time.Time) {
	att.mu.Lock()
	defer att.mu.Unlock()
	att.status = resp.StatusCode
	att.updateSentAt(now)
	att.resetOnClose(nil)
	att.watch(nil)
	att.retryAfter = parseRetryAfter(resp.Header.Get("Retry-After"), now)
	att.responses = append(att.responses, resp)
}

// lastResponse returns the status of the last response, or 0 if there was none, and its Retry-After
// delay.
func (att *attempt) lastResponse() (status int, retryAfter time.Duration) {
	att.mu.Lock()
	defer att.mu.Unlock()
	return att.status, att.retryAfter
}

// mayWrite returns nil if the attempt may write, and records that it is about to. It must be called
// right before any part of the message is written. If it returns an error, the caller must not
// write.
func (att *attempt) mayWrite() error {
	if att == nil {
		return nil
	}
	var err error
	if att.check != nil {
		err = att.check()
	}
	att.mu.Lock()
	defer att.mu.Unlock()
	if att.abortErr != nil {
		return att.abortErr
	}
	if err != nil {
		att.abortErr = fmt.Errorf("not sent: %w", err)
		return att.abortErr
	}
	att.written = true
	if att.connectTimer != nil {
		att.connectTimer.Stop()
		att.connectTimer = nil
	}
	return nil
}

// writeError returns the error that prevented a write, or nil.
func (att *attempt) writeError() error {
	att.mu.Lock()
	defer att.mu.Unlock()
	return att.abortErr
}

// isUnsent reports whether it is certain that nothing was written.
func (att *attempt) isUnsent() bool {
	att.mu.Lock()
	defer att.mu.Unlock()
	return att.observed && !att.written
}

// isUnreached reports whether the attempt timed out waiting for a connection.
func (att *attempt) isUnreached() bool {
	att.mu.Lock()
	defer att.mu.Unlock()
	return att.timedOutConnecting
}

// sentTime returns when the last byte left the machine, or the current time if that is unknown.
func (att *attempt) sentTime() time.Time {
	att.mu.Lock()
	defer att.mu.Unlock()
	if att.sentAt.IsZero() {
		return time.Now()
	}
	return att.sentAt
}

// guard returns a copy of req that calls mayWrite as soon as the request has a connection, right
// before it is written. If mayWrite fails, guard cancels the attempt and closes the connection.
// Closing is the only way to stop the transport from writing the headers.
func (att *attempt) guard(req *http.Request) *http.Request {
	return req.WithContext(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{
		GetConn:      func(string) { att.startConnecting() },
		WroteRequest: func(httptrace.WroteRequestInfo) { att.wroteRequest() },
		GotConn: func(got httptrace.GotConnInfo) {
			err := att.mayWrite()
			tcp, shared := tcpOf(got.Conn), isHTTP2(got.Conn)
			if err == nil {
				att.mu.Lock()
				defer att.mu.Unlock()
				if att.watch(tcp); shared {
					tcp = nil
				}
				att.resetOnClose(tcp)
				return
			}
			att.abort(err)
			// An HTTP/2 connection is shared with other messages, and checks the context before it
			// writes.
			if !shared {
				_ = got.Conn.Close() // err is the error to report
			}
		},
	}))
}

// startConnecting starts the connect timeout. It can be called more than once per request: if the
// transport writes a request to an idle connection that turns out to be dead, it retries on another.
func (att *attempt) startConnecting() {
	if att == nil || att.connectTimeout <= 0 || !att.observed {
		return
	}
	att.mu.Lock()
	defer att.mu.Unlock()
	if att.connectTimer != nil {
		att.connectTimer.Stop()
	}
	att.connectTimer = time.AfterFunc(att.connectTimeout, att.abortConnecting)
}

// handshakeTimeout is the time allowed for the TLS handshake or proxy tunnel, in addition to
// Message.ConnectTimeout, once the peer has accepted the connection.
const handshakeTimeout = 10 * time.Second

// extendConnecting extends the connect timeout, because the peer has accepted the connection.
func (att *attempt) extendConnecting() {
	if att == nil {
		return
	}
	att.mu.Lock()
	defer att.mu.Unlock()
	if att.connectTimer != nil {
		att.connectTimer.Reset(att.connectTimeout + handshakeTimeout)
	}
}

// stopConnecting stops the connect timeout.
func (att *attempt) stopConnecting() {
	if att == nil {
		return
	}
	att.mu.Lock()
	defer att.mu.Unlock()
	if att.connectTimer != nil {
		att.connectTimer.Stop()
		att.connectTimer = nil
	}
}

// abortConnecting aborts an attempt whose connect timeout has expired. If nothing has been written
// yet, it also forbids later writes.
func (att *attempt) abortConnecting() {
	att.mu.Lock()
	if att.abortErr != nil || att.connectTimer == nil {
		att.mu.Unlock()
		return
	}
	att.timedOutConnecting = true
	if !att.written {
		att.abortErr = errNoConnection
	}
	att.mu.Unlock()
	att.abort(errNoConnection)
}

// wroteRequest records that a request was written completely.
func (att *attempt) wroteRequest() {
	att.mu.Lock()
	defer att.mu.Unlock()
	att.wroteAt = time.Now()
}

// updateSentAt records when the last byte of the request left the machine. It is called when the
// response arrives, and the caller must hold att.mu.
//
// It asks the kernel, whose answer is correct even if this process has been suspended since the
// write. If the connection is already closed, it uses the current time. It cannot use wroteAt then,
// because wroteAt is recorded before the transport flushes, and may be too early.
func (att *attempt) updateSentAt(now time.Time) {
	at := now
	if now.Sub(att.startedAt) < quickResponse {
		att.sentAt = at
		return
	}
	if age, ok := tcptime.SinceSent(att.conn); ok {
		at = now.Add(-age)
	} else if att.conn == nil && !att.wroteAt.IsZero() {
		at = att.wroteAt
	}
	if at.After(att.sentAt) {
		att.sentAt = at
	}
}

// quickResponse is the response time below which updateSentAt does not ask the kernel, and uses the
// arrival of the response as the send time. This saves a system call and errs on the safe side; see
// Result.SentAt.
const quickResponse = 50 * time.Millisecond

// errNoConnection indicates that the connect timeout expired.
var errNoConnection = errors.New("timed out connecting to the receiver")

// close closes all response bodies. Some notifiers forget to, which would leak the connection.
// Closing a body twice is harmless.
func (att *attempt) close() error {
	att.mu.Lock()
	att.watch(nil)
	responses := att.responses
	att.mu.Unlock()
	var errs error
	for _, resp := range responses {
		errs = errors.Join(errs, resp.Body.Close())
	}
	return errs
}
