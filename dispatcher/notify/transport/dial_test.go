package transport

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/time/rate"
)

func TestTeamAddresses(t *testing.T) {
	t.Parallel()
	for allowed, hosts := range map[bool]string{
		true: "10.0.0.1 100.100.100.1 192.0.2.1 [fd00::1] [2001:db8::1] [64:ff9b::c000:201]",
		false: "127.0.0.2 0.0.0.0 [::] [::1] [::ffff:127.0.0.1] 169.254.169.254 [fe80::1%eth0] [fd00:ec2::254] [fd00:ec2::23] " +
			"100.100.100.200 [::ffff:100.100.100.200] 168.63.129.16 192.0.0.192 [fd20:ce::254] [64:ff9b::a9fe:a9fe]",
	} {
		for host := range strings.FieldsSeq(hosts) {
			if err := checkTeamAddress("tcp", host+":80", nil); (err == nil) != allowed {
				t.Errorf("checkTeamAddress(%s) = %v, want allowed = %t", host, err, allowed)
			}
		}
	}
}

// The last known address is used while DNS fails, but not for a name that no longer exists.
func TestLastAddressIsUsedWhileDNSFails(t *testing.T) {
	t.Parallel()
	name, _ := listenAsHook(t)
	const silent = dnsmessage.RCode(15)
	var code atomic.Uint32
	d := dialerWithDNS(func(dnsmessage.Type) dnsmessage.RCode {
		if dnsmessage.RCode(code.Load()) == silent {
			<-t.Context().Done()
		}
		return dnsmessage.RCode(code.Load())
	})
	for n, step := range []struct {
		code     dnsmessage.RCode
		connects bool
	}{
		{dnsmessage.RCodeServerFailure, false},
		{dnsmessage.RCodeSuccess, true},
		{dnsmessage.RCodeServerFailure, true},
		{dnsmessage.RCodeNameError, false},
		{silent, true},
	} {
		code.Store(uint32(step.code))
		timeout := time.Minute // a slow response must not pass for silence
		if step.code == silent {
			timeout = 2 * time.Second
		}
		c, err := d.dialWithin(t.Context(), "tcp4", name, timeout)
		if (err == nil) != step.connects {
			t.Errorf("step %d, DNS code %v: dial error = %v, want success = %t", n, step.code, err, step.connects)
		}
		if err == nil {
			c.Close()
		}
	}
}

// A lookup that outlasts its attempt goes on, and ends the wait of a later attempt.
func TestSlowLookupServesALaterAttempt(t *testing.T) {
	t.Parallel()
	name, ip := listenAsHook(t)
	asked, respond := make(chan struct{}, 1), make(chan struct{})
	var isLater atomic.Bool
	d := dialerWithDNS(func(q dnsmessage.Type) dnsmessage.RCode {
		wait := (<-chan struct{})(respond)
		if q == dnsmessage.TypeA && isLater.CompareAndSwap(true, false) {
			wait = t.Context().Done()
			close(respond)
		} else if q == dnsmessage.TypeA {
			asked <- struct{}{}
		}
		<-wait
		return dnsmessage.RCodeSuccess
	})
	first, abort := context.WithCancel(t.Context())
	go func() {
		<-asked
		abort()
	}()
	if _, err := d.dialWithin(first, "tcp4", name, time.Minute); err == nil || d.addresses.refreshOf(name) == nil {
		t.Fatalf("first attempt: error = %v, refresh = %v; want both", err, d.addresses.refreshOf(name))
	}
	<-asked
	isLater.Store(true)
	expectDial(t, d, "tcp4", name, ip)
}

// A name server that always fails for some queries must not tie the dialer to an old address, even if
// that accepts connections.
func TestMoveIsFoundDespiteDNSErrors(t *testing.T) {
	t.Parallel()
	name, ip := listenAsHook(t)
	_, old := listenAsHook(t)
	d := dialerWithDNS(func(q dnsmessage.Type) dnsmessage.RCode {
		if q == dnsmessage.TypeAAAA {
			return dnsmessage.RCodeServerFailure
		}
		return dnsmessage.RCodeSuccess
	})
	d.addresses.set(name, old)
	expectDial(t, d, "tcp", name, ip)
}

// While an address is known, an attempt does not use a resolver that goes on to the next search domain.
func TestKnownNameIsResolvedStrictly(t *testing.T) {
	t.Parallel()
	name, _ := listenAsHook(t)
	_, known := listenAsHook(t)
	d := dialerWithDNS(func(dnsmessage.Type) dnsmessage.RCode { return dnsmessage.RCodeSuccess })
	d.strict = dialerWithDNS(func(dnsmessage.Type) dnsmessage.RCode { return dnsmessage.RCodeNameError }).strict
	d.addresses.set(name, known)
	if _, err := d.dialWithin(t.Context(), "tcp4", name, time.Minute); err == nil {
		t.Error("dial succeeded, want the error of the strict resolver")
	}
	if !NewDialer(DialOptions{}).strict.StrictErrors {
		t.Error("NewDialer() has no strict resolver")
	}
}

// Each known address is tried, and the one that works is remembered.
func TestNextKnownAddressIsTried(t *testing.T) {
	t.Parallel()
	name, ip := listenAsHook(t)
	_, refused := listenAsHook(t)
	d := dialerWithDNS(func(dnsmessage.Type) dnsmessage.RCode { return dnsmessage.RCodeServerFailure })
	d.base.Control = func(_, address string, _ syscall.RawConn) error {
		if address == refused {
			return errForbiddenAddress
		}
		return nil
	}
	d.addresses.set(name, refused, ip)
	expectDial(t, d, "tcp4", name, ip)
	if got := d.addresses.get(name); got[0] != ip {
		t.Errorf("known addresses = %v, want %s first", got, ip)
	}
}

// listenAsHook accepts connections until the test ends. It returns its address by name and by IP.
func listenAsHook(t *testing.T) (name, ip string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return "hook.example.:" + port, l.Addr().String()
}

func expectDial(t *testing.T, d *Dialer, network, name, want string) {
	t.Helper()
	c, err := d.dialWithin(t.Context(), network, name, time.Minute)
	if err != nil {
		t.Fatalf("dial %s: %v", name, err)
	}
	defer c.Close()
	if got := c.RemoteAddr().String(); got != want {
		t.Errorf("dial %s: connected to %s, want %s", name, got, want)
	}
}

// dialerWithDNS returns a dialer whose name server is answerDNS.
func dialerWithDNS(code func(dnsmessage.Type) dnsmessage.RCode) *Dialer {
	dial := func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answerDNS(server, code)
		return client, nil
	}
	return &Dialer{
		log: slog.New(slog.DiscardHandler), fallbackLogs: new(rate.Sometimes),
		addresses: &addressCache{},
		base:      net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: dial}},
		strict:    &net.Resolver{PreferGo: true, Dial: dial, StrictErrors: true},
	}
}

// One dead address of the server must not use up the whole connect timeout.
func TestNextAddressIsTried(t *testing.T) {
	t.Parallel()
	const totalTimeout = time.Minute
	var timeouts []time.Duration
	dialer := dialerWithDNS(func(dnsmessage.Type) dnsmessage.RCode { return dnsmessage.RCodeSuccess })
	dialer.base.ControlContext = func(ctx context.Context, _, _ string, _ syscall.RawConn) error {
		if deadline, ok := ctx.Deadline(); ok {
			timeouts = append(timeouts, time.Until(deadline))
		}
		return errors.New("unreachable")
	}
	if _, err := dialer.dialWithin(t.Context(), "tcp4", "mail.example.:25", totalTimeout); len(timeouts) != 2 || timeouts[0] > totalTimeout*2/3 {
		t.Errorf("dial timeouts = %v with a total of %v (error: %v), want two addresses that share the total", timeouts, totalTimeout, err)
	}
}

// answerDNS answers one DNS query over a stream, with two addresses or with an error code.
func answerDNS(c net.Conn, codeFor func(dnsmessage.Type) dnsmessage.RCode) {
	defer c.Close()
	var m dnsmessage.Message
	query := make([]byte, 512)
	if n, err := c.Read(query); err != nil || m.Unpack(query[2:n]) != nil {
		return
	}
	code := codeFor(m.Questions[0].Type)
	m.Response, m.RCode, m.RecursionAvailable = true, code, true
	for host := range byte(2) {
		m.Answers = append(m.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: m.Questions[0].Name, Class: dnsmessage.ClassINET},
			Body:   &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1 + host}},
		})
	}
	if code != dnsmessage.RCodeSuccess || m.Questions[0].Type != dnsmessage.TypeA {
		m.Answers = nil
	}
	answer, _ := m.Pack() // after an error the lookup fails, and so does the test
	_, _ = c.Write(append([]byte{0, byte(len(answer))}, answer...))
}

func TestKnownAddressIsLogged(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var log bytes.Buffer
	dialer := dialerWithDNS(func(dnsmessage.Type) dnsmessage.RCode { return dnsmessage.RCodeServerFailure })
	dialer.log = slog.New(slog.NewTextHandler(&log, nil))
	dialer.addresses.set("hook.example.:80", l.Addr().String())
	for range 2 {
		c, err := dialer.Dial(t.Context(), "tcp", "hook.example.:80")
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
	}
	if got := bytes.Count(log.Bytes(), []byte("last known address")); got != 1 {
		t.Errorf("got %d warnings, want one: %s", got, &log)
	}
}
