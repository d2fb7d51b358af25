package email

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/smtp"
	"net/textproto"
	"os"
	"strings"
	"time"

	amemail "github.com/prometheus/alertmanager/notify/email"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/notify/transport"
	"tocsin/dispatcher/text/textfile"
)

// smtpSession is one session with an SMTP server. It is aborted when its context ends.
type smtpSession struct {
	client  *smtp.Client
	conn    net.Conn
	release func() bool
	attempt *transport.Attempt // may be nil
	// rcptTimeout limits the wait for each reply to RCPT, if there are several recipients.
	rcptTimeout time.Duration
	// rejected lists the recipients that failed in this session.
	rejected []recipientError
	// blocked is set if the session failed before the upload, and the rejected recipients may be why.
	blocked bool
}

// connect opens a session, including the greeting, TLS and authentication. The bool reports whether
// a failure is retryable. The connect timeout covers only the TCP connection, because a live server
// may take minutes to send its greeting (RFC 5321, section 4.5.3.2).
func (m *Notifier) connect(ctx context.Context) (*smtpSession, bool, error) {
	tlsConfig, err := m.tlsConfig()
	if err != nil {
		return nil, false, fmt.Errorf("load TLS configuration: %w", err)
	}
	transport.AttemptFrom(ctx).StartConnecting()
	conn, err := m.dial(ctx, tlsConfig)
	if err != nil {
		return nil, true, fmt.Errorf("connect to mail server: %w", err)
	}
	// An abandoned message must not be delivered later. Closing therefore discards unsent data.
	if c := transport.TCPOf(conn); c != nil {
		_ = c.SetLinger(0)
	}
	// A deadline in the past interrupts any pending read or write.
	release := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	client, err := smtp.NewClient(conn, m.conf.Smarthost.Host)
	if err != nil {
		release()
		_ = conn.Close() // NewClient has closed it already, and err is the error to report
		if !m.implicitTLS() && errors.Is(err, os.ErrDeadlineExceeded) {
			err = fmt.Errorf("%w; if the port expects TLS from the start, set force_implicit_tls: true", err)
		}
		return nil, true, fmt.Errorf("greet mail server: %w", err)
	}
	if err := m.handshake(transport.AttemptFrom(ctx), client, tlsConfig); err != nil {
		release()
		// The server may have closed the connection already, and err is the error to report.
		_ = client.Close()
		return nil, true, err
	}
	return &smtpSession{client: client, conn: conn, release: release, attempt: transport.AttemptFrom(ctx)}, true, nil
}

func (m *Notifier) implicitTLS() bool {
	if m.conf.ForceImplicitTLS != nil {
		return *m.conf.ForceImplicitTLS
	}
	return m.conf.Smarthost.Port == "465"
}

// needsStartTLS reports whether a plaintext session must be upgraded to TLS.
func (m *Notifier) needsStartTLS() bool {
	return m.conf.RequireTLS != nil && *m.conf.RequireTLS && !m.implicitTLS()
}

// tlsConfig returns the configuration for implicit TLS or STARTTLS. It returns nil if neither is
// used, so that unused certificate files need not exist.
func (m *Notifier) tlsConfig() (*tls.Config, error) {
	if !m.implicitTLS() && !m.needsStartTLS() {
		return nil, nil
	}
	settings := m.conf.TLSConfig
	if settings == nil {
		settings = &commoncfg.TLSConfig{}
	}
	c, err := commoncfg.NewTLSConfig(settings)
	if err != nil {
		return nil, err
	}
	if c.ServerName == "" {
		c.ServerName = m.conf.Smarthost.Host
	}
	return c, nil
}

// dial connects to the server. With implicit TLS, the first read performs the handshake.
func (m *Notifier) dial(ctx context.Context, tlsConfig *tls.Config) (net.Conn, error) {
	raw, err := m.dialer.Dial(ctx, "tcp", m.conf.Smarthost.String())
	if err != nil {
		return nil, err
	}
	if att := transport.AttemptFrom(ctx); att != nil {
		att.StopConnecting()
		att.Watch(raw)
	}
	conn := transport.LimitReads(raw)
	if m.implicitTLS() {
		return tls.Client(conn, tlsConfig), nil
	}
	return conn, nil
}

// handshake sends EHLO, starts TLS if required, and authenticates if the server supports it.
func (m *Notifier) handshake(att *transport.Attempt, client *smtp.Client, tlsConfig *tls.Config) error {
	if m.conf.Hello != "" {
		if err := client.Hello(m.conf.Hello); err != nil {
			return fmt.Errorf("send EHLO: %w", err)
		}
	}
	if m.needsStartTLS() {
		if ok, _ := client.Extension("STARTTLS"); !ok {
			return fmt.Errorf("start TLS: require_tls is true and %s does not offer STARTTLS", m.conf.Smarthost)
		}
		if err := client.StartTLS(tlsConfig); err != nil {
			return fmt.Errorf("start TLS: %w", err)
		}
	}
	offered, mechanisms := client.Extension("AUTH")
	if !offered || m.conf.AuthUsername == "" {
		return nil
	}
	auth, err := m.auth(att, mechanisms)
	if err != nil {
		return fmt.Errorf("choose an authentication mechanism: %w", err)
	}
	if err := client.Auth(auth); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	return nil
}

// auth returns the first of the server's authentication mechanisms that has a configured secret.
func (m *Notifier) auth(att *transport.Attempt, mechanisms string) (smtp.Auth, error) {
	var errs error
	for _, mechanism := range strings.Fields(mechanisms) {
		file, secret := m.conf.AuthPasswordFile, string(m.conf.AuthPassword)
		switch mechanism {
		case "PLAIN", "LOGIN":
		case "CRAM-MD5":
			file = m.conf.AuthSecretFile
			secret = string(m.conf.AuthSecret)
		default:
			errs = errors.Join(errs, fmt.Errorf("%s is not supported", mechanism))
			continue
		}
		secret, err := loadSecret(file, secret)
		if err != nil {
			errs = errors.Join(errs, fmt.Errorf("%s: %w", mechanism, err))
			continue
		}
		att.AddPassword(secret)
		switch mechanism {
		case "CRAM-MD5":
			return smtp.CRAMMD5Auth(m.conf.AuthUsername, secret), nil
		case "LOGIN":
			return amemail.LoginAuth(m.conf.AuthUsername, secret), nil
		default:
			return smtp.PlainAuth(m.conf.AuthIdentity, m.conf.AuthUsername, secret, m.conf.Smarthost.Host), nil
		}
	}
	if errs == nil {
		errs = errors.New("the server offers no mechanism")
	}
	return nil, errs
}

// loadSecret returns the contents of the named file. If the name is empty, it returns the inline
// secret.
func loadSecret(file, secret string) (string, error) {
	if file != "" {
		var err error
		if secret, err = textfile.ReadSecret(file); err != nil {
			return "", fmt.Errorf("read secret: %w", err)
		}
	}
	if secret == "" {
		return "", errors.New("no secret is configured")
	}
	return secret, nil
}

// quitTimeout is how long a server that has accepted the message may take to respond to QUIT.
const quitTimeout = 500 * time.Millisecond

// deliver sends one message and ends the session.
func (s *smtpSession) deliver(from string, to []string, text []byte) error {
	defer s.release()
	if err := s.send(from, to, text); err != nil {
		// The server may have closed the connection already, and err is the error to report.
		_ = s.client.Close()
		return err
	}
	// The server has accepted the message, so a failure to quit does not matter.
	if c := transport.TCPOf(s.conn); c != nil {
		_ = c.SetLinger(-1)
	}
	_ = s.conn.SetDeadline(time.Now().Add(quitTimeout))
	if s.client.Quit() != nil {
		_ = s.client.Close()
	}
	return nil
}

// send transmits the message. The server accepts a message only when it receives the terminating
// line, and discards an incomplete one. That line is therefore the write that needs permission from
// Attempt.MayWrite.
func (s *smtpSession) send(from string, to []string, text []byte) error {
	if err := s.client.Mail(from); err != nil {
		return fmt.Errorf("send from %s: %w", from, err)
	}
	if err := s.addRecipients(to); err != nil {
		s.blocked = true
		return err
	}
	w, err := s.client.Data()
	if err != nil {
		s.blocked = len(s.rejected) > 0 && endsSession(err)
		return fmt.Errorf("begin the message: %w", err)
	}
	if _, err := w.Write(text); err != nil {
		return fmt.Errorf("write the message: %w", s.lastReply(err))
	}
	if err := s.attempt.MayWrite(); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return asContentError(fmt.Errorf("end the message: %w", err))
	}
	return nil
}

// lastReply returns the reply that the server sent before it hung up during an upload.
// If there is none, it returns writeErr.
func (s *smtpSession) lastReply(writeErr error) error {
	var reply *textproto.Error
	if errors.As(s.within(quitTimeout, func() error {
		_, _, err := s.client.Text.ReadResponse(250)
		return err
	}), &reply) {
		return asContentError(reply)
	}
	return writeErr
}

// within calls f, and aborts the session if f takes longer than limit.
func (s *smtpSession) within(limit time.Duration, f func() error) error {
	timer := time.AfterFunc(limit, func() { _ = s.conn.SetDeadline(time.Unix(1, 0)) })
	err := f()
	if timer.Stop() {
		return err
	}
	return fmt.Errorf("no reply within %v", limit)
}

// endsSession reports whether a command's error leaves the session unusable.
func endsSession(err error) bool {
	const closing = 421
	var reply *textproto.Error
	return !errors.As(err, &reply) || reply.Code == closing
}

// isOverLimit reports whether err is the permanent reply that old servers give for too many recipients.
// RFC 5321, section 4.5.3.1.10, asks clients to treat it as temporary.
func isOverLimit(err error) bool {
	reply, ok := errors.AsType[*textproto.Error](err)
	return ok && reply.Code == 552
}

// addRecipients sends RCPT for each address, and adds the failures to s.rejected. It succeeds if
// the server accepts at least one address and the session is still usable. If it fails, s.rejected
// is not empty.
func (s *smtpSession) addRecipients(to []string) error {
	for n, addr := range to {
		var err error
		if len(to) == 1 { // nobody else is waiting
			err = s.client.Rcpt(addr)
		} else {
			err = s.within(s.rcptTimeout, func() error { return s.client.Rcpt(addr) })
		}
		if err == nil {
			continue
		}
		// A server may hang up because of earlier rejections, which is not this recipient's fault.
		if !endsSession(err) || len(s.rejected) == 0 {
			hasAccepted := n > len(s.rejected)
			s.rejected = append(s.rejected, recipientError{addr: addr, err: err, mayBeTooMany: hasAccepted && isOverLimit(err)})
		}
		if endsSession(err) {
			return fmt.Errorf("send to %s: %w", addr, err)
		}
	}
	if len(to) > 0 && len(s.rejected) == len(to) {
		return allRejected(s.rejected)
	}
	return nil
}

// IsPermanent reports whether err is a permanent SMTP failure (RFC 5321, section 4.2.1).
func IsPermanent(err error) bool {
	var reply *textproto.Error
	return errors.As(err, &reply) && reply.Code/100 == 5
}

// asContentError marks a permanent failure as caused by the content of the message.
func asContentError(err error) error {
	if IsPermanent(err) {
		return transport.ContentError{Err: err}
	}
	return err
}
