package dispatcher_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/textproto"
	"strings"
	"sync"
	"testing"
	"time"
)

// fakeService simulates the service of a testedIntegration over in-memory connections, in HTTP or
// SMTP. The host other.example is a webhook that always works.
type fakeService struct {
	t           *testing.T
	integration testedIntegration
	misbehavior *misbehavior
	secretFile  string
	server      *http.Server
	incoming    chan net.Conn
	closed      chan struct{}
	running     sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	conns  []net.Conn
	secret string
	// token is the number of the valid access token. address is the number of the host that the
	// service's name resolves to.
	token, address int
	// requests counts HTTP requests or SMTP connections, and accepted counts the accepted messages.
	requests, accepted int
}

// addressedConn is the server's end of a connection to one of the service's addresses.
type addressedConn struct {
	net.Conn
	address int
}

type addressKey struct{}

func newFakeService(t *testing.T, s testedIntegration, m *misbehavior, secretFile string) *fakeService {
	p := &fakeService{t: t, integration: s, misbehavior: m, secretFile: secretFile, incoming: make(chan net.Conn), closed: make(chan struct{})}
	p.writeSecret("firstSecret")
	p.server = &http.Server{Handler: p, ErrorLog: log.New(io.Discard, "", 0), ConnContext: func(ctx context.Context, c net.Conn) context.Context {
		if secure, ok := c.(*tls.Conn); ok {
			c = secure.NetConn()
		}
		return context.WithValue(ctx, addressKey{}, c.(addressedConn).address)
	}}
	p.running.Go(func() { _ = p.server.Serve(p) })
	return p
}

// Accept, Addr and Close implement net.Listener.
func (p *fakeService) Accept() (net.Conn, error) {
	select {
	case c := <-p.incoming:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *fakeService) Addr() net.Addr { return &net.TCPAddr{} }
func (p *fakeService) Close() error   { return nil }

func (p *fakeService) close() {
	close(p.closed)
	p.mu.Lock()
	for _, c := range p.conns {
		_ = c.Close()
	}
	p.mu.Unlock()
	p.running.Wait()
	time.Sleep(time.Minute) // net/http lingers before it closes a connection
}

func (p *fakeService) dial(_ context.Context, _, address string) (net.Conn, error) {
	client, end := net.Pipe()
	p.mu.Lock()
	var server net.Conn = addressedConn{end, p.address}
	p.conns = append(p.conns, end)
	p.mu.Unlock()
	switch _, port, _ := net.SplitHostPort(address); port {
	case "25":
		p.running.Go(func() { p.serveSMTP(&smtpConn{Conn: server}) })
		return client, nil
	case "443":
		public, key, _ := ed25519.GenerateKey(nil)
		template := &x509.Certificate{SerialNumber: big.NewInt(1)}
		cert, err := x509.CreateCertificate(nil, template, template, public, key)
		if err != nil {
			return nil, err
		}
		server = tls.Server(server, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}, SessionTicketsDisabled: true})
	}
	select {
	case p.incoming <- server:
		return client, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *fakeService) rotate() {
	p.writeSecret("secondSecret")
	p.revoke()
}

func (p *fakeService) revoke() { p.locked(func() { p.token++ }) }
func (p *fakeService) move()   { p.locked(func() { p.address++ }) }

func (p *fakeService) messages() (n int) {
	p.locked(func() { n = p.accepted })
	return n
}

func (p *fakeService) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

// misbehaves counts a request or connection, and reports whether the misbehavior applies to it.
func (p *fakeService) misbehaves() (applies bool) {
	p.locked(func() {
		p.requests++
		applies = !p.misbehavior.once || p.requests == 1
	})
	return applies
}

// pause waits for d. It returns false if the service is closed first.
func (p *fakeService) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-p.closed:
		return false
	}
}

// flood repeats filler until the client stops reading, and fails the test after limit bytes.
func (p *fakeService) flood(w io.Writer, filler string, limit int) {
	chunk := []byte(strings.Repeat(filler, 32<<10/len(filler)))
	for written := 0; written < limit; written += len(chunk) {
		if _, err := w.Write(chunk); err != nil {
			return
		}
	}
	p.t.Errorf("the client has read %d bytes of one response", limit)
}

func isTokenRequest(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "token") }

// ServeHTTP implements http.Handler.
func (p *fakeService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Host == "other.example" || p.misbehaves() && p.misbehavior.http != nil && p.misbehavior.http(p, w, r) {
		return
	}
	body, _ := io.ReadAll(r.Body)
	_, password, _ := r.BasicAuth()
	all := fmt.Sprint(r.RequestURI, r.Header, password, string(body))
	p.mu.Lock()
	defer p.mu.Unlock()
	token := fmt.Sprint("accessToken", p.token)
	allowed := strings.Contains(all, p.secret) || strings.Contains(all, token) || !strings.Contains(p.integration.yaml, "FILE")
	if strings.HasPrefix(p.integration.successBody, "{") || isTokenRequest(r) {
		w.Header().Set("Content-Type", "application/json")
	}
	switch {
	case r.Context().Value(addressKey{}) != p.address:
		w.WriteHeader(http.StatusServiceUnavailable)
	case !allowed && p.integration.name == "wechat":
		fmt.Fprint(w, `{"errcode": 40014, "errmsg": "invalid access_token"}`)
	case !allowed:
		w.WriteHeader(http.StatusUnauthorized)
	case isTokenRequest(r):
		fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer", "expires_in": 86400}`, token)
	default:
		p.accepted++
		fmt.Fprint(w, p.integration.successBody)
	}
}

// smtpConn is the server's end of a mail conversation.
type smtpConn struct {
	net.Conn
	// silentAt is the command that gets no response, "greeting", or "." for the message's end.
	silentAt string
}

func (p *fakeService) serveSMTP(c *smtpConn) {
	defer c.Close()
	if p.misbehaves() && p.misbehavior.smtp != nil && p.misbehavior.smtp(p, c) {
		return
	}
	text := textproto.NewConn(c)
	for command, reply := "greeting", "220 hello"; command != c.silentAt; {
		if text.PrintfLine("%s", reply) != nil {
			return
		}
		if command == "DATA" {
			if _, err := text.ReadDotBytes(); err != nil {
				return
			}
			p.locked(func() { p.accepted++ })
			command, reply = ".", "250 queued"
			continue
		}
		line, err := text.ReadLine()
		if err != nil {
			return
		}
		command, _, _ = strings.Cut(line, " ")
		reply = p.smtpReply(command, line)
	}
	_, _ = io.Copy(io.Discard, c)
}

func (p *fakeService) smtpReply(command, line string) string {
	switch command {
	case "EHLO":
		return "250-hello\r\n250 AUTH PLAIN"
	case "AUTH":
		login, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(line, "AUTH PLAIN "))
		p.mu.Lock()
		defer p.mu.Unlock()
		if !strings.HasSuffix(string(login), p.secret) {
			return "535 wrong password"
		}
		return "235 welcome"
	case "DATA":
		return "354 go on"
	case "QUIT":
		return "221 bye"
	}
	return "250 ok"
}
