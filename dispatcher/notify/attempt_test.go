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

	"tocsin/dispatcher/config"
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
	i := loadIntegrations(t, webhookYAML("{url: '"+s.URL+"'}"), config.Options{})[0]
	for _, checkFails := range []bool{true, false} {
		var checkCalls atomic.Int32
		m := message()
		m.Check = func() error {
			if checkCalls.Add(1) == 1 {
				return nil // the initial check, before connecting
			}
			for limit := time.Now().Add(10 * time.Second); !connected.Load() && time.Now().Before(limit); {
				time.Sleep(time.Millisecond)
			}
			if !connected.Load() {
				t.Error("Check was called before there was a connection")
			}
			if checkFails {
				return errLate
			}
			return nil
		}
		r := i.Send(t.Context(), m)
		if checkCalls.Load() != 2 || (r.Err != nil) != checkFails || r.Unsent != checkFails {
			t.Errorf("Check was called %d times, Send() = %+v; want 2 calls, and an unsent failure only if Check fails", checkCalls.Load(), r)
		}
	}
	s.Close()
	close(got)
	if n := len(got); n != 1 {
		t.Errorf("%d requests arrived, want only the one whose Check succeeded", n)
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
	i := loadIntegrations(t, webhookYAML("{url: '"+url+"'}"), config.Options{})[0]
	if r := i.Send(t.Context(), message()); r.Err == nil || r.Unsent {
		t.Errorf("receiver closed the connection: Send() = %+v, want a failure that is not Unsent", r)
	}
	l.Close()
	if r := i.Send(t.Context(), message()); r.Err == nil || !r.Unsent || !r.Retryable {
		t.Errorf("connection refused: Send() = %+v, want an unsent, retryable failure", r)
	}
	m := message()
	m.Check = func() error { return errLate }
	if r := i.Send(t.Context(), m); r.Err == nil || !r.Unsent {
		t.Errorf("Check failed: Send() = %+v, want an unsent failure", r)
	}
}

// An SMTP server accepts a message with its last line, so a check that fails just before that
// prevents delivery.
func TestMailIsCheckedBeforeItsEnd(t *testing.T) {
	s := newMailServer(t)
	i := loadIntegrations(t, mailConfig(s, "{to: a@example.com}"), config.Options{})[0]
	m := message()
	checkCalls := 0
	m.Check = func() error {
		if checkCalls++; checkCalls == 2 {
			return errLate
		}
		return nil
	}
	if r := i.Send(t.Context(), m); r.Err == nil || !r.Unsent || !r.Retryable {
		t.Errorf("Send() = %+v, want an unsent, retryable failure", r)
	}
	m.Check = nil
	if r := i.Send(t.Context(), m); r.Err != nil {
		t.Error(r.Err)
	}
	if got := s.count(); got != 1 {
		t.Errorf("%d messages arrived, want only the one without a failing Check", got)
	}
}

// A failed check must not close the connection that other messages share.
func TestCheckOverHTTP2(t *testing.T) {
	var got atomic.Int32
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 2 {
			t.Errorf("protocol = %s, want HTTP/2", r.Proto)
		}
		got.Add(1)
	}))
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	i := loadIntegrations(t, webhookYAML("{url: '"+s.URL+"', http_config: {tls_config: {insecure_skip_verify: true}}}"), config.Options{})[0]
	for n := range 3 {
		m := message()
		checkCalls := 0
		m.Check = func() error {
			if checkCalls++; checkCalls == 2 && n == 1 {
				return errLate
			}
			return nil
		}
		if r := i.Send(t.Context(), m); (r.Err != nil) != (n == 1) || r.Unsent != (n == 1) {
			t.Errorf("message %d: Send() = %+v, want an unsent failure for message 1 only", n, r)
		}
	}
	if got.Load() != 2 {
		t.Errorf("%d requests arrived, want two", got.Load())
	}
}

// If no connection can be made, the attempt ends unsent, so that another node can try.
func TestConnectTimeout(t *testing.T) {
	const connectTimeout = 50 * time.Millisecond
	hangingDial := config.Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		select {
		case <-ctx.Done():
		case <-t.Context().Done():
		}
		return nil, errLate
	}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	m := message()
	m.ConnectTimeout = connectTimeout
	for _, text := range []string{webhookYAML("{url: 'https://hook.example'}"), silentMailYAML(t, "greeting")} {
		began := time.Now()
		if r := loadIntegrations(t, text, hangingDial)[0].Send(ctx, m); r.Err == nil || !r.Unsent || !r.Retryable || time.Since(began) < connectTimeout || ctx.Err() != nil {
			t.Errorf("after %v: Send() = %+v, want an unsent, retryable failure at the connect timeout", time.Since(began), r)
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
	checkCalls := 0
	m.Check = func() error {
		if checkCalls++; checkCalls == 2 { // right before the last line
			time.AfterFunc(m.ConnectTimeout+100*time.Millisecond, func() { end(context.DeadlineExceeded) })
		}
		return nil
	}
	r := loadIntegrations(t, silentMailYAML(t, "."), config.Options{})[0].Send(ctx, m)
	if r.Err == nil || r.Unsent || !errors.Is(r.Err, context.DeadlineExceeded) {
		t.Errorf("Send() = %+v, want DeadlineExceeded and not Unsent", r)
	}
}

// An abandoned request is discarded by the kernel, so that it cannot arrive after a newer one.
func TestAbandonedRequestIsReset(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	i := loadIntegrations(t, webhookYAML("{url: 'http://"+l.Addr().String()+"'}"), config.Options{})[0]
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
		t.Errorf("Send() = %+v, want a failure that is not Unsent", r)
	}
	if err := <-ended; !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection ended with %v, want a reset", err)
	}
}

// The transport retries a request that it wrote to a dead idle connection. The connect timeout
// applies to that retry too.
func TestConnectTimeoutAppliesToTransportRetry(t *testing.T) {
	const connectTimeout = time.Second // long enough for a busy machine to write to the idle connection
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
	i := loadIntegrations(t, webhookYAML("{url: 'http://"+l.Addr().String()+"'}"), config.Options{Dial: dial})[0]
	m := message()
	m.DeliveryID = "first"
	if r := i.Send(t.Context(), m); r.Err != nil {
		t.Fatal(r.Err)
	}
	m.ConnectTimeout, m.DeliveryID = connectTimeout, "second"
	began := time.Now()
	r := i.Send(t.Context(), m)
	if r.Err == nil || r.Unsent || !r.Unreached || !r.Retryable || dials.Load() != 2 {
		t.Errorf("Send() = %+v after %d dials, want an unreached, retryable failure that is not Unsent, after 2 dials", r, dials.Load())
	}
	if took := time.Since(began); took < connectTimeout || took > time.Minute {
		t.Errorf("Send took %v, want about the connect timeout", took)
	}
}
