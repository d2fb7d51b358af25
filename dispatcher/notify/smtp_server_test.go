package notify_test

import (
	"bufio"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
)

// receivedMail is a message that the server accepted.
type receivedMail struct {
	user, password, from, text string
	to                         []string
	tls                        bool
}

// mailServer is an SMTP server that requires STARTTLS and a password.
type mailServer struct {
	addr, caFile string

	mu       sync.Mutex
	messages []receivedMail
	// acceptBusy makes the server accept mail for busy@example.com, instead of failing temporarily.
	acceptBusy bool
	// requiredText makes the server reject messages that lack it.
	requiredText string
}

func (s *mailServer) setAcceptBusy(accept bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acceptBusy = accept
}

func newMailServer(t *testing.T) *mailServer {
	t.Helper()
	// httptest has a certificate for example.com and the loopback addresses.
	web := httptest.NewTLSServer(nil)
	certificates := web.TLS.Certificates
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})
	web.Close()
	s := &mailServer{caFile: filepath.Join(t.TempDir(), "ca.pem")}
	if err := os.WriteFile(s.caFile, ca, 0o600); err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.addr = ln.Addr().String()
	server := smtp.NewServer(s)
	server.TLSConfig = &tls.Config{Certificates: certificates}
	var done sync.WaitGroup
	done.Go(func() {
		if err := server.Serve(ln); err != nil && !errors.Is(err, smtp.ErrServerClosed) {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		if err := server.Close(); err != nil {
			t.Error(err)
		}
		done.Wait()
	})
	return s
}

// takeOnly returns the only message that arrived since the last call.
func (s *mailServer) takeOnly(t *testing.T) receivedMail {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.messages) != 1 {
		t.Fatalf("%d messages arrived, want one", len(s.messages))
	}
	l := s.messages[0]
	s.messages = nil
	return l
}

func (s *mailServer) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.messages)
}

// NewSession implements smtp.Backend.
func (s *mailServer) NewSession(c *smtp.Conn) (smtp.Session, error) {
	return &mailSession{server: s, conn: c}, nil
}

type mailSession struct {
	server  *mailServer
	conn    *smtp.Conn
	message receivedMail
}

func (s *mailSession) AuthMechanisms() []string { return []string{sasl.Plain} }

func (s *mailSession) Auth(string) (sasl.Server, error) {
	return sasl.NewPlainServer(func(_, user, password string) error {
		if password != "hush-password" {
			return &smtp.SMTPError{Code: 535, Message: "no: " + password}
		}
		s.message.user, s.message.password = user, password
		return nil
	}), nil
}

func (s *mailSession) Mail(from string, _ *smtp.MailOptions) error {
	if s.message.user == "" {
		return smtp.ErrAuthRequired
	}
	_, s.message.tls = s.conn.TLSConnectionState()
	s.message.from = from
	return nil
}

func (s *mailSession) Rcpt(to string, _ *smtp.RcptOptions) error {
	if strings.HasPrefix(to, "refused") {
		return &smtp.SMTPError{Code: 550, Message: "nobody here, " + base64.StdEncoding.EncodeToString([]byte("\x00user\x00"+s.message.password))}
	}
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	if strings.HasPrefix(to, "busy") && !s.server.acceptBusy {
		return &smtp.SMTPError{Code: 451, Message: "try again in five minutes"}
	}
	s.message.to = append(s.message.to, to)
	return nil
}

func (s *mailSession) Data(r io.Reader) error {
	text, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	s.message.text = string(text)
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	if !strings.Contains(strings.ReplaceAll(s.message.text, "=\r\n", ""), s.server.requiredText) {
		return &smtp.SMTPError{Code: 552, Message: "message rejected"}
	}
	s.server.messages = append(s.server.messages, s.message)
	return nil
}

func (s *mailSession) Reset() { s.message.from, s.message.to, s.message.text = "", nil, "" }

func (s *mailSession) Logout() error { return nil }

// newSilentServer starts an SMTP server that stops responding at the given command, and returns its
// address.
func newSilentServer(t *testing.T, silentAt string) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var done sync.WaitGroup
	done.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			done.Go(func() {
				defer func() { _ = conn.Close() }()
				serveSMTPUntil(conn, silentAt)
			})
		}
	})
	t.Cleanup(func() {
		if err := ln.Close(); err != nil {
			t.Error(err)
		}
		done.Wait()
	})
	return ln.Addr().String()
}

// silentMailYAML returns a configuration with one receiver, whose SMTP server stops responding.
func silentMailYAML(t *testing.T, silentAt string) string {
	t.Helper()
	return fmt.Sprintf(`
global: {smtp_smarthost: '%s', smtp_from: a@example.com, smtp_require_tls: false}
route: {receiver: r}
receivers: [{name: r, email_configs: [{to: b@example.com}]}]
`, newSilentServer(t, silentAt))
}

// serveSMTPUntil serves an SMTP session. From the command silentAt on, it only reads until the
// client disconnects.
func serveSMTPUntil(conn net.Conn, silentAt string) {
	reply := func(line string) { fmt.Fprintf(conn, "%s\r\n", line) }
	r := bufio.NewReader(conn)
	silent := silentAt == "greeting"
	if !silent {
		reply("220 mail.example.com")
	}
	inData := false
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return
		}
		command := strings.ToUpper(strings.TrimSpace(line))
		if inData && command != "." {
			continue
		}
		if silent = silent || strings.HasPrefix(command, silentAt); silent {
			continue
		}
		inData = command == "DATA"
		if inData {
			reply("354 go on")
		} else {
			reply("250 fine")
		}
	}
}
