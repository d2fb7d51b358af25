package notify_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
)

var errLate = errors.New("too late")

// Message.Check is called after connecting, so it notices a slow connect.
func TestCheckRunsAfterConnecting(t *testing.T) {
	var connected atomic.Bool
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	got := make(chan string, 10)
	s := &httptest.Server{Listener: l, Config: &http.Server{
		Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got <- r.Method }),
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				connected.Store(true)
			}
		},
	}}
	s.Start()
	defer s.Close()
	i := build(t, webhookYAML("{url: '"+s.URL+"'}"), config.Options{})[0]
	for _, fails := range []bool{true, false} {
		var asked atomic.Int32
		m := message()
		m.Check = func() error {
			if asked.Add(1) == 1 {
				return nil // the initial check, before connecting
			}
			for limit := time.Now().Add(10 * time.Second); !connected.Load() && time.Now().Before(limit); {
				time.Sleep(time.Millisecond)
			}
			if !connected.Load() {
				t.Error("Check was called before there was a connection")
			}
			if fails {
				return errLate
			}
			return nil
		}
		r := i.Send(t.Context(), m)
		if asked.Load() != 2 || (r.Err != nil) != fails || r.Unsent != fails {
			t.Errorf("asked %d times, the result is %+v", asked.Load(), r)
		}
	}
	s.Close()
	close(got)
	if n := len(got); n != 1 {
		t.Errorf("%d requests arrived, want the one that was let go", n)
	}
}

// A refused connection certainly delivered nothing, but a connection that the receiver closed may
// have.
func TestUnsent(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	url := "http://" + l.Addr().String()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			b := make([]byte, 1)
			_, _ = c.Read(b)
			_ = c.Close()
		}
	}()
	i := build(t, webhookYAML("{url: '"+url+"'}"), config.Options{})[0]
	if r := i.Send(t.Context(), message()); r.Err == nil || r.Unsent {
		t.Errorf("after it hung up: %+v", r)
	}
	l.Close()
	if r := i.Send(t.Context(), message()); r.Err == nil || !r.Unsent || !r.Retryable {
		t.Errorf("where nobody listens: %+v", r)
	}
	m := message()
	m.Check = func() error { return errLate }
	if r := i.Send(t.Context(), m); r.Err == nil || !r.Unsent {
		t.Errorf("where it is not let go: %+v", r)
	}
}

// An SMTP server accepts a message with its last line, so a check that fails just before that
// prevents delivery.
func TestMailIsCheckedBeforeItsEnd(t *testing.T) {
	s := newMailServer(t)
	i := build(t, mailConfig(s, "{to: a@example.com}"), config.Options{})[0]
	m := message()
	asked := 0
	m.Check = func() error {
		if asked++; asked == 2 {
			return errLate
		}
		return nil
	}
	if r := i.Send(t.Context(), m); r.Err == nil || !r.Unsent || !r.Retryable {
		t.Errorf("the result is %+v", r)
	}
	m.Check = nil
	if r := i.Send(t.Context(), m); r.Err != nil {
		t.Error(r.Err)
	}
	if got := s.count(); got != 1 {
		t.Errorf("%d letters arrived, want the one that was let go", got)
	}
}

// A failed check must not close the connection that other messages share.
func TestCheckOverHTTP2(t *testing.T) {
	var got atomic.Int32
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 2 {
			t.Errorf("spoken is %s", r.Proto)
		}
		got.Add(1)
	}))
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	i := build(t, webhookYAML("{url: '"+s.URL+"', http_config: {tls_config: {insecure_skip_verify: true}}}"), config.Options{})[0]
	for n := range 3 {
		m := message()
		asked := 0
		m.Check = func() error {
			if asked++; asked == 2 && n == 1 {
				return errLate
			}
			return nil
		}
		if r := i.Send(t.Context(), m); (r.Err != nil) != (n == 1) || r.Unsent != (n == 1) {
			t.Errorf("message %d: %+v", n, r)
		}
	}
	if got.Load() != 2 {
		t.Errorf("%d requests arrived, want two", got.Load())
	}
}

// If no connection can be made, the attempt ends unsent, so that another node can try.
func TestConnectTimeout(t *testing.T) {
	const bound = 50 * time.Millisecond
	never := config.Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		select {
		case <-ctx.Done():
		case <-t.Context().Done():
		}
		return nil, errLate
	}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	m := message()
	m.ConnectTimeout = bound
	for _, text := range []string{webhookYAML("{url: 'https://hook.example'}"), silentMailYAML(t, "greeting")} {
		began := time.Now()
		if r := build(t, text, never)[0].Send(ctx, m); r.Err == nil || !r.Unsent || !r.Retryable || time.Since(began) < bound || ctx.Err() != nil {
			t.Errorf("after %v: %+v", time.Since(began), r)
		}
	}
}

// The connect timeout does not apply to the SMTP server's final reply, because the message may
// already be accepted.
func TestConnectTimeoutSparesFinalSMTPReply(t *testing.T) {
	ctx, end := context.WithCancelCause(t.Context())
	defer end(nil)
	m := message()
	m.ConnectTimeout = 2 * time.Second // long enough for a busy machine to reach the last line
	asked := 0
	m.Check = func() error {
		if asked++; asked == 2 { // right before the last line
			time.AfterFunc(m.ConnectTimeout+100*time.Millisecond, func() { end(context.DeadlineExceeded) })
		}
		return nil
	}
	r := build(t, silentMailYAML(t, "."), config.Options{})[0].Send(ctx, m)
	if r.Err == nil || r.Unsent || !errors.Is(r.Err, context.DeadlineExceeded) {
		t.Errorf("%+v", r)
	}
}

// An abandoned request is discarded by the kernel, so that it cannot arrive after a newer one.
func TestAbandonedRequestIsReset(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	i := build(t, webhookYAML("{url: 'http://"+l.Addr().String()+"'}"), config.Options{})[0]
	ctx, abort := context.WithCancel(t.Context())
	defer abort()
	ended := make(chan error, 1)
	go func() {
		c, err := l.Accept()
		if err != nil {
			ended <- err
			return
		}
		_, _ = c.Read(make([]byte, 1))
		abort()
		_, err = io.Copy(io.Discard, c)
		_ = c.Close()
		ended <- err
	}()
	if r := i.Send(ctx, message()); r.Err == nil || r.Unsent {
		t.Errorf("%+v", r)
	}
	if err := <-ended; !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection ended with %v, want a reset", err)
	}
}

// The transport retries a request that it wrote to a dead idle connection. The connect timeout
// applies to that retry too.
func TestConnectTimeoutAppliesToTransportRetry(t *testing.T) {
	const bound = time.Second // long enough for a busy machine to write to the idle connection
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		for r := bufio.NewReader(c); ; {
			req, err := http.ReadRequest(r)
			if err != nil {
				return
			}
			_, _ = io.Copy(io.Discard, req.Body)
			if req.Header.Get("Idempotency-Key") != "first" {
				return
			}
			_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
		}
	}()
	var dials atomic.Int32
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if dials.Add(1) > 1 {
			<-t.Context().Done()
			return nil, t.Context().Err()
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	i := build(t, webhookYAML("{url: 'http://"+l.Addr().String()+"'}"), config.Options{Dial: dial})[0]
	m := message()
	m.DeliveryID = "first"
	if r := i.Send(t.Context(), m); r.Err != nil {
		t.Fatal(r.Err)
	}
	m.ConnectTimeout, m.DeliveryID = bound, "second"
	began := time.Now()
	r := i.Send(t.Context(), m)
	if r.Err == nil || r.Unsent || !r.Unreached || !r.Retryable || dials.Load() != 2 {
		t.Errorf("%+v after %d dials", r, dials.Load())
	}
	if took := time.Since(began); took < bound || took > time.Minute {
		t.Errorf("it took %v", took)
	}
}

// SentAt is when the request left, not when the response arrived or was read.
func TestSentAt(t *testing.T) {
	const slow = 300 * time.Millisecond
	var at time.Time
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		at = time.Now()
		time.Sleep(slow)
	}))
	defer s.Close()
	i := build(t, webhookYAML("{url: '"+s.URL+"'}"), config.Options{})[0]
	r := i.Send(t.Context(), message())
	if r.Err != nil || r.SentAt.IsZero() || r.SentAt.After(at.Add(slow/2)) {
		t.Errorf("it was there at %v, and left at %v: %v", at, r.SentAt, r.Err)
	}
}

// One dead address of the server must not use up the whole connect timeout.
func TestMailTriesTheNextAddress(t *testing.T) {
	t.Parallel()
	const connect = time.Minute
	var left []time.Duration
	var d net.Dialer
	d.Resolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answerDNS(server, dnsmessage.RCodeSuccess)
		return client, nil
	}}
	d.ControlContext = func(ctx context.Context, _, _ string, _ syscall.RawConn) error {
		if deadline, ok := ctx.Deadline(); ok {
			left = append(left, time.Until(deadline))
		}
		return errLate
	}
	if _, err := notify.Dialer(d, connect)(t.Context(), "tcp4", "mail.example.:25"); len(left) != 2 || left[0] > connect*2/3 {
		t.Errorf("the addresses have the timeouts %v of %v: %v", left, connect, err)
	}
}

// answerDNS answers one DNS query over a stream, with two addresses or with an error code.
func answerDNS(c net.Conn, code dnsmessage.RCode) {
	defer c.Close()
	var m dnsmessage.Message
	query := make([]byte, 512)
	if n, err := c.Read(query); err != nil || m.Unpack(query[2:n]) != nil {
		return
	}
	m.Response, m.RCode, m.RecursionAvailable = true, code, true
	for host := range byte(2) {
		m.Answers = append(m.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: m.Questions[0].Name, Class: dnsmessage.ClassINET},
			Body:   &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1 + host}},
		})
	}
	if code != dnsmessage.RCodeSuccess {
		m.Answers = nil
	}
	answer, _ := m.Pack() // after an error the lookup fails, and so does the test
	_, _ = c.Write(append([]byte{0, byte(len(answer))}, answer...))
}
