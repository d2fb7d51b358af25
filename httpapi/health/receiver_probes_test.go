package health

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"tocsin/httpapi/doctor"
)

func TestDial(t *testing.T) {
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	secure := httptest.NewTLSServer(nil)
	defer secure.Close()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()
	go func() { // Respond to a TLS handshake with garbage.
		for {
			c, err := plain.Accept()
			if err != nil {
				return
			}
			fmt.Fprint(c, "220 mail.test ESMTP\r\n")
			c.Close()
		}
	}()
	targets := []doctor.Target{
		{Address: plain.Addr().String()},
		{Address: secure.Listener.Addr().String(), TLS: true},
		{Address: closed.Addr().String()},
		{Address: closed.Addr().String(), Error: "was wrong before"},
		{Address: plain.Addr().String(), TLS: true},
		{Error: "its URL is a template"},
	}
	new(Collector).dialTargets(t.Context(), targets)
	for i, want := range []string{"", "", "connection refused", "was wrong before", "TLS: ", "its URL is a template"} {
		if got := targets[i].Error; got != want && !(want == "TLS: " && strings.HasPrefix(got, want)) {
			t.Errorf("target %d: error = %q, want %q", i, got, want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := new(Collector).dial(ctx, "127.0.0.1:1", false); got.Error == "" {
		t.Error("dial succeeded with a canceled context")
	}
}

func TestIsTimeout(t *testing.T) {
	if !isTimeout(fmt.Errorf("tls handshake: %w", context.DeadlineExceeded)) || isTimeout(errors.New("no")) || isTimeout(nil) {
		t.Error("isTimeout must be true for an expired deadline only")
	}
}

func TestDialTellsAFailureOfDNSFromAnUnknownName(t *testing.T) {
	for _, notFound := range []bool{false, true} {
		var c Collector
		c.opts.DialReceiver = func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.DNSError{Name: "hook.test", IsNotFound: notFound}
		}
		if got := c.dial(t.Context(), "hook.test:80", false); got.Error == "" || got.DNSFailed == notFound {
			t.Errorf("IsNotFound = %t: dial() = %+v, want an error and DNSFailed = %t", notFound, got, !notFound)
		}
	}
}
