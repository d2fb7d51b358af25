package email_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/dispatcher/notify/transport"
)

// An SMTP server accepts a message with its last line, so a check that fails just before that
// prevents delivery.
func TestMailIsCheckedBeforeItsEnd(t *testing.T) {
	s := notifytest.NewMailServer(t)
	i := notifytest.LoadIntegrations(t, notifytest.MailConfig(s, "{to: a@example.com}"), config.Options{})[0]
	m := notifytest.Message()
	checkCalls := 0
	m.Check = func() error {
		checkCalls++
		if checkCalls == 2 {
			return errors.New("too late")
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
	if got := s.Count(); got != 1 {
		t.Errorf("%d messages arrived, want only the one without a failing Check", got)
	}
}

// The connect timeout does not apply to the SMTP server's final reply, because the message may
// already be accepted.
func TestConnectTimeoutSparesFinalSMTPReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		m := notifytest.Message()
		m.ConnectTimeout = 2 * time.Second
		r := silentMail(t, ".").Send(ctx, m)
		if ctx.Err() == nil || r.Unsent || !errors.Is(r.Err, context.DeadlineExceeded) {
			t.Errorf("Send() = %+v, want DeadlineExceeded at the end of the context, and not Unsent (context: %v)", r, ctx.Err())
		}
	})
}

// A server that hangs in any phase does not block the sender past its deadline (I9).
func TestMailEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, silentAt := range []string{"greeting", "EHLO", "MAIL", "RCPT", "DATA", "."} {
			i := silentMail(t, silentAt)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			start := time.Now()
			r := i.Send(ctx, notifytest.Message())
			cancel()
			if took := time.Since(start); took != time.Second {
				t.Errorf("silent at %s: Send returned after %v", silentAt, took)
			}
			if !errors.Is(r.Err, context.DeadlineExceeded) || !r.Retryable || r.Reason != "contextDeadlineExceeded" {
				t.Errorf("server silent at %s: Send() = %+v, want a retryable DeadlineExceeded", silentAt, r)
			}
			if got, want := strings.Contains(r.Err.Error(), "force_implicit_tls"), silentAt == "greeting"; got != want {
				t.Errorf("server silent at %s: %q has a hint about TLS: %t, want %t", silentAt, r.Err, got, want)
			}
		}
	})
}

// An SMTP server may echo the password when it rejects a login or a recipient.
func TestEchoedSMTPPasswordIsMasked(t *testing.T) {
	s := notifytest.NewMailServer(t)
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("hush-file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	text := notifytest.MailConfig(s, "{to: 'a@example.com, refused@example.com'}")
	for password, want := range map[string]string{"password: hush-password": "550", "password: hush-other": "535", "password_file: " + file: "535"} {
		i := notifytest.LoadIntegrations(t, strings.Replace(text, "password: hush-password", password, 1), config.Options{})[0]
		r := i.Send(t.Context(), notifytest.Message())
		if shown := fmt.Sprint(r.Err, r.Warning); notifytest.RevealsSecret(shown) || !strings.Contains(shown, want) || !strings.Contains(shown, "<secret>") {
			t.Errorf("%s: error and warning = %s, want code %s and a masked password", password, shown, want)
		}
	}
}

// plainMail returns an email integration that connects with dial, and uses neither TLS nor a password.
func plainMail(t *testing.T, settings string, dial transport.DialFunc) *notify.Integration {
	t.Helper()
	text := `
global: {smtp_smarthost: 'mail.example:25', smtp_from: a@example.com, smtp_require_tls: false}
route: {receiver: r}
receivers: [{name: r, email_configs: [{` + settings + `}]}]
`
	return notifytest.LoadIntegrations(t, text, config.Options{Dial: dial})[0]
}

// pipeTo returns a dialer whose connections lead to serve. They are in memory, so that virtual time
// passes while the client waits.
func pipeTo(serve func(net.Conn)) transport.DialFunc {
	return func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			serve(server)
		}()
		return client, nil
	}
}

// silentMail returns an email integration whose server stops responding at the given command.
func silentMail(t *testing.T, silentAt string) *notify.Integration {
	t.Helper()
	return plainMail(t, "to: b@example.com", pipeTo(func(conn net.Conn) { serveSMTPUntil(conn, silentAt) }))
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
		silent = silent || strings.HasPrefix(command, silentAt)
		if silent {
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
