package transport_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/dispatcher/notify/transport"
)

// These tests depend on the kernel's view of a connection, so they run in real time.

// A receiver that reads nothing for a while closes its TCP window, but it is alive.
func TestBusyReceiverKeepsItsConnection(t *testing.T) {
	t.Parallel()
	const busy = 6 * time.Second // the watchdog closes a dead connection after 5 s
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		time.Sleep(busy)
		_, _ = io.Copy(io.Discard, r.Body)
	}))
	defer s.Close()
	i := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: '"+s.URL+"'}"), config.Options{})[0]
	if r := i.Send(t.Context(), notifytest.KubernetesMessage(1000)); r.Err != nil {
		t.Error(r.Err)
	}
}

// A firewall forgets all idle connections at once. That costs one timeout, not one per connection.
func TestDeadConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	const webhook = "webhook_configs: [{url: '%s', http_config: {tls_config: {insecure_skip_verify: true}}}]"
	var cases sync.WaitGroup // they only wait, so they need not count toward the limit of parallel tests
	defer cases.Wait()
	for name, c := range map[string]struct {
		receiver   string
		tls, http2 bool
	}{
		"HTTP":   {webhook, false, false},
		"HTTPS":  {webhook, true, false},
		"HTTP/2": {webhook, true, true},
		// Without an idempotency key, the transport does not repeat the request.
		"Discord": {"discord_configs: [{webhook_url: '%s'}]", false, false},
	} {
		cases.Go(func() {
			t.Run(name, func(t *testing.T) {
				s := newBurstServer(t, c.tls, c.http2)
				text := "route: {receiver: r}\nreceivers: [{name: r, " + fmt.Sprintf(c.receiver, s.URL) + "}]\n"
				i := notifytest.LoadIntegrations(t, text, config.Options{Dial: dialFromNewAddresses()})[0]
				var burst sync.WaitGroup
				for range burstSize {
					burst.Go(func() {
						if r := i.Send(t.Context(), notifytest.Message()); r.Err != nil {
							t.Error(r.Err)
						}
					})
				}
				burst.Wait()
				for len(s.used) > 0 {
					dropIncoming(t, <-s.used)
				}

				// The watchdog closes a dead connection after 5 s, so two would take 10 s.
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				began := time.Now()
				r := i.Send(ctx, notifytest.Message())
				if r.Retryable { // the transport may or may not repeat the request by itself
					r = i.Send(ctx, notifytest.Message())
				}
				if r.Err != nil {
					t.Fatalf("Send() = %v after %v, want success after one timeout", r.Err, time.Since(began))
				}
				if took := time.Since(began); took < time.Second {
					t.Errorf("Send returned after %v, so the connection was not dead", took)
				}
				fresh := <-s.used
				r = i.Send(t.Context(), notifytest.Message())
				if r.Err != nil || <-s.used != fresh {
					t.Errorf("next Send() = %v, want success on the same connection", r.Err)
				}
			})
		})
	}
}

// The error says why the connection was closed. That doesn't change how the failure is classified.
func TestDeadConnectionError(t *testing.T) {
	t.Parallel()
	const want = "gave up after 5s without a TCP acknowledgement"
	var cases sync.WaitGroup
	defer cases.Wait()
	for name, c := range map[string]struct {
		receiver string
		unsent   bool
	}{
		"HTTP":          {"webhook_configs: [{url: 'http://%s'}]", false},
		"mail over TLS": {"email_configs: [{to: a@x, from: b@x, smarthost: '%s', force_implicit_tls: true}]", true},
	} {
		cases.Go(func() {
			t.Run(name, func(t *testing.T) {
				l, err := net.Listen("tcp", "127.0.0.1:0")
				if err != nil {
					t.Fatal(err)
				}
				defer l.Close()
				accepted := make(chan net.Conn, 1)
				dial := func(ctx context.Context, network, address string) (net.Conn, error) {
					client, err := new(net.Dialer).DialContext(ctx, network, address)
					if err != nil {
						return nil, err
					}
					server, err := l.Accept()
					if err != nil {
						return nil, err
					}
					dropIncoming(t, transport.TCPOf(server))
					accepted <- server
					return client, nil
				}
				text := "route: {receiver: r}\nreceivers: [{name: r, " + fmt.Sprintf(c.receiver, l.Addr()) + "}]\n"
				r := notifytest.LoadIntegrations(t, text, config.Options{Dial: dial})[0].Send(t.Context(), notifytest.Message())
				if r.Err == nil || len(accepted) == 0 {
					t.Fatalf("Send() = %+v, want a failure after connecting", r)
				}
				_ = (<-accepted).Close()
				if !r.Retryable || r.Unsent != c.unsent || r.Unreached || r.Reason != "other" {
					t.Errorf("Send() = %+v, want a retryable failure with the reason other, and Unsent = %t", r, c.unsent)
				}
				if got := r.Err.Error(); !strings.Contains(got, want) || strings.Contains(got, net.ErrClosed.Error()) || strings.Contains(got, "\n") {
					t.Errorf("Send() = %q, want one line with %q, and no mention of a closed connection", got, want)
				}
			})
		})
	}
}

// dialFromNewAddresses returns a dialer that gives each connection its own source address. The server's end of
// a dead connection stays open, and would swallow a new connection that happens to get the same port.
func dialFromNewAddresses() func(ctx context.Context, network, address string) (net.Conn, error) {
	var dials atomic.Int32
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(dials.Add(1)))}}
		return d.DialContext(ctx, network, address)
	}
}

const burstSize = 4

// burstServer holds its first burstSize requests until all have arrived, so that with HTTP/1.1 each
// needs its own connection.
type burstServer struct {
	*httptest.Server
	// used gets the connection of each request.
	used chan *net.TCPConn
}

func newBurstServer(t *testing.T, tls, http2 bool) *burstServer {
	t.Helper()
	type connKey struct{}
	var requests atomic.Int32
	complete := make(chan struct{})
	s := &burstServer{used: make(chan *net.TCPConn, burstSize)}
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if got := r.ProtoMajor == 2; got != http2 {
			t.Errorf("protocol = %s, want HTTP/2: %v", r.Proto, http2)
		}
		s.used <- r.Context().Value(connKey{}).(*net.TCPConn)
		if requests.Add(1) == burstSize {
			close(complete)
		}
		select {
		case <-complete:
		case <-r.Context().Done():
		}
	}))
	s.Config.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, transport.TCPOf(c))
	}
	s.EnableHTTP2 = http2
	if tls {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	return s
}

// dropIncoming makes the kernel discard every packet that arrives for c, by demanding a higher TTL
// than the sender uses. A socket filter would need root on recent kernels.
//
// It first waits until c's data is acknowledged. Otherwise c would keep retransmitting, and look alive.
func dropIncoming(t *testing.T, c *net.TCPConn) {
	t.Helper()
	raw, err := c.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if controlErr := raw.Control(func(fd uintptr) {
		for deadline := time.Now().Add(5 * time.Second); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
			if info, infoErr := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); infoErr != nil || info.Unacked == 0 {
				break
			}
		}
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, 255)
	}); controlErr != nil || err != nil {
		t.Fatal(controlErr, err)
	}
}
