package notify_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
)

// fragileMail returns an email integration whose server misbehaves at the recipients closing@,
// dropped@, hung@ and fatal@. After 200 KB of a message, the server sends lastWords and hangs up.
// The channel gets the recipients of each accepted message.
func fragileMail(t *testing.T, settings, lastWords string) (*notify.Integration, chan string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	accepted := make(chan string, 10)
	serve := func(conn net.Conn) {
		defer func() { _ = conn.Close() }()
		fmt.Fprint(conn, "220 mail\r\n")
		to, size := "", -1
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			line, reply := lines.Text(), "250 fine\r\n"
			switch {
			case size > 200_000:
				fmt.Fprint(conn, lastWords)
				return
			case line == ".":
				size = -1
				accepted <- to
			case size >= 0:
				size, reply = size+len(line), ""
			case line == "DATA":
				size, reply = 0, "354 go on\r\n"
			case strings.Contains(line, "closing@"):
				fmt.Fprint(conn, "421 too many errors\r\n")
				return
			case strings.Contains(line, "fatal@"):
				fmt.Fprint(conn, "550 unknown\r\n")
				return
			case strings.Contains(line, "dropped@"):
				return
			case strings.Contains(line, "hung@"):
				_, _ = io.Copy(io.Discard, conn)
				return
			default:
				to += strings.Join(strings.Split(line, "RCPT TO:")[1:], "")
			}
			if reply != "" {
				fmt.Fprint(conn, reply)
			}
		}
	}
	var done sync.WaitGroup
	done.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			done.Go(func() { serve(conn) })
		}
	})
	t.Cleanup(func() {
		_ = ln.Close()
		done.Wait()
	})
	return loadIntegrations(t, fmt.Sprintf(`
global: {smtp_smarthost: '%s', smtp_from: a@example.com, smtp_require_tls: false}
route: {receiver: r}
receivers: [{name: r, email_configs: [{%s}]}]
`, ln.Addr(), settings), config.Options{})[0], accepted
}

func TestBrokenRecipientDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	for bad, pending := range map[string]bool{"closing@x": true, "dropped@x": true, "hung@x": true, "fatal@x": false, "John <x": false} {
		for _, list := range []string{`%s, a@x, "Doe, J" <b@x>`, `a@x, b@x, %s`} {
			to := fmt.Sprintf(list, bad)
			t.Run(to, func(t *testing.T) {
				t.Parallel() // a hung recipient takes 15 s
				i, accepted := fragileMail(t, "to: '"+to+"'", "")
				r := sendBounded(t, i, message())
				if r.Err != nil || !strings.Contains(r.Warning, bad) || notify.HasPendingRecipients(r.Data) != pending {
					t.Errorf("%s: Send() = %+v, want a warning and pending = %t", to, r, pending)
				} else if got := <-accepted; got != "<a@x><b@x>" || len(accepted) > 0 {
					t.Errorf("%s: recipients = %s, want one message to the other two", to, got)
				}
			})
		}
	}
	i, _ := fragileMail(t, "to: 'closing@x, fatal@x'", "")
	if r := sendBounded(t, i, message()); r.Err == nil || !r.Retryable || !r.Unsent {
		t.Errorf("nobody accepted: Send() = %+v, want an unsent, retryable failure", r)
	}
}

func sendBounded(t *testing.T, i *notify.Integration, m *notify.Message) notify.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return i.Send(ctx, m)
}

// largeMessage returns a message with 10 KB of text for each alert. The text triples in an email.
func largeMessage(alerts int) *notify.Message {
	m := message()
	for n := range alerts {
		m.Alerts = append(m.Alerts, newAlert(false, "alertname", "Down", "n", strconv.Itoa(n), "log", strings.Repeat("=", 10_000)))
	}
	return m
}

// The smaller message fits in a socket's buffers, so the hang-up shows only after the last write.
// The larger one exceeds Linux's default limit of 4 MiB, so a write fails.
func TestMailIsShortenedOnlyIfRefused(t *testing.T) {
	for _, alerts := range []int{8, 190} {
		for lastWords, shortened := range map[string]bool{"552 too big\r\n": true, "": false, "421 shutting down\r\n": false} {
			i, accepted := fragileMail(t, "to: a@x, html: '', text: '{{ range .Alerts }}{{ .Labels.log }}{{ end }}'", lastWords)
			r := sendBounded(t, i, largeMessage(alerts))
			if (r.Err == nil) != shortened || r.Retryable == shortened || (len(accepted) == 1) != shortened {
				t.Errorf("%d alerts, %q: Send() = %+v with %d messages, want shortened = %t", alerts, lastWords, r, len(accepted), shortened)
			}
		}
	}
}
