package transport_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify/notifytest"
)

var errLate = errors.New("too late")

// Message.Check is called after connecting, so it notices a slow connect.
func TestCheckRunsAfterConnecting(t *testing.T) {
	got := make(chan string, 10)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got <- r.Method }))
	defer s.Close()
	var connected atomic.Bool
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		defer connected.Store(true)
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	i := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: '"+s.URL+"'}"), config.Options{Dial: dial})[0]
	for _, checkFails := range []bool{true, false} {
		var checkCalls atomic.Int32
		m := notifytest.Message()
		m.Check = func() error {
			if checkCalls.Add(1) == 1 {
				return nil // the initial check, before connecting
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
	i := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: '"+url+"'}"), config.Options{})[0]
	if r := i.Send(t.Context(), notifytest.Message()); r.Err == nil || r.Unsent {
		t.Errorf("receiver closed the connection: Send() = %+v, want a failure that is not Unsent", r)
	}
	l.Close()
	if r := i.Send(t.Context(), notifytest.Message()); r.Err == nil || !r.Unsent || !r.Retryable {
		t.Errorf("connection refused: Send() = %+v, want an unsent, retryable failure", r)
	}
	m := notifytest.Message()
	m.Check = func() error { return errLate }
	if r := i.Send(t.Context(), m); r.Err == nil || !r.Unsent {
		t.Errorf("Check failed: Send() = %+v, want an unsent failure", r)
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
	i := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: '"+s.URL+"', http_config: {tls_config: {insecure_skip_verify: true}}}"), config.Options{})[0]
	for n := range 3 {
		m := notifytest.Message()
		checkCalls := 0
		m.Check = func() error {
			checkCalls++
			if checkCalls == 2 && n == 1 {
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
	synctest.Test(t, func(t *testing.T) {
		const mailYAML = "route: {receiver: r}\nreceivers: [{name: r, email_configs: [{to: a@x, from: b@x, smarthost: 'mail.example:25'}]}]"
		hangingDial := config.Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			select {
			case <-ctx.Done():
			case <-t.Context().Done():
			}
			return nil, errLate
		}}
		m := notifytest.Message()
		m.ConnectTimeout = 3 * time.Second
		for _, text := range []string{notifytest.WebhookYAML("{url: 'https://hook.example'}"), mailYAML} {
			began := time.Now()
			r := notifytest.LoadIntegrations(t, text, hangingDial)[0].Send(t.Context(), m)
			if r.Err == nil || !r.Unsent || !r.Retryable {
				t.Fatalf("Send() = %+v, want an unsent, retryable failure", r)
			}
			if !strings.Contains(r.Err.Error(), "DNS") {
				t.Errorf("Send() = %v, want DNS as a possible cause", r.Err)
			}
			if took := time.Since(began); took != m.ConnectTimeout {
				t.Errorf("Send took %v, want the connect timeout", took)
			}
		}
	})
}

// An abandoned request is discarded by the kernel, so that it cannot arrive after a newer one.
func TestAbandonedRequestIsReset(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	i := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: 'http://"+l.Addr().String()+"'}"), config.Options{})[0]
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
	if r := i.Send(ctx, notifytest.Message()); r.Err == nil || r.Unsent {
		t.Errorf("Send() = %+v, want a failure that is not Unsent", r)
	}
	if err := <-ended; !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection ended with %v, want a reset", err)
	}
}

// The transport retries a request that it wrote to a dead idle connection. The connect timeout
// applies to that retry too.
func TestConnectTimeoutAppliesToTransportRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := notifytest.NewInMemoryServer(t, func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if r.Header.Get("Idempotency-Key") != "first" {
				panic(http.ErrAbortHandler) // closes the connection
			}
		})
		s.Start()
		var dials atomic.Int32
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			if dials.Add(1) > 1 {
				<-t.Context().Done()
				return nil, t.Context().Err()
			}
			return notifytest.ToServer(s).Dial(ctx, network, address)
		}
		i := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: '"+s.URL+"'}"), config.Options{Dial: dial})[0]
		m := notifytest.Message()
		m.DeliveryID = "first"
		if r := i.Send(t.Context(), m); r.Err != nil {
			t.Fatal(r.Err)
		}
		m.ConnectTimeout = 3 * time.Second
		m.DeliveryID = "second"
		began := time.Now()
		r := i.Send(t.Context(), m)
		isUnreached := r.Err != nil && r.Unreached && r.Retryable
		if !isUnreached || r.Unsent || dials.Load() != 2 {
			t.Errorf("Send() = %+v after %d dials, want an unreached, retryable failure that is not Unsent, after 2 dials", r, dials.Load())
		}
		if took := time.Since(began); took != m.ConnectTimeout {
			t.Errorf("Send took %v, want the connect timeout", took)
		}
	})
}
