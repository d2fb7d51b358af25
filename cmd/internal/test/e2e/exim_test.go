//go:build system

package e2e_test

import (
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// mailTimeout limits the wait for a mail. On a busy machine, a large mail can exceed the send
// timeouts of 10 s and 30 s, and arrive with the third attempt.
const mailTimeout = 3 * time.Minute

// exim is a mail server that delivers all mail to one mailbox.
type exim struct {
	t   testing.TB
	dir string
	// CA is the path of the server's self-signed certificate.
	CA string
}

// eximOptions configures a mail server.
type eximOptions struct {
	// Addr is the listen address, and Host the name in the certificate.
	Addr, Host string
	Port       int
	// User and Password, if set, are required to send mail.
	User, Password string
	// Wrap is prepended to the command line.
	Wrap []string
}

// mailDir returns a directory that Exim's user can access, unlike t.TempDir.
func mailDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "tocsin-mail-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// startExim starts a mail server and waits until it listens.
func startExim(t testing.TB, o eximOptions) *exim {
	t.Helper()
	testkit.NeedRoot(t)
	prog := testkit.NeedTool(t, "exim4")
	owner, err := user.Lookup("Debian-exim")
	noError(t, err)
	e := &exim{t: t, dir: mailDir(t)}
	cert, key := makeCert(t, e.dir, o.Host)
	e.CA = cert
	uid, _ := strconv.Atoi(owner.Uid)
	gid, _ := strconv.Atoi(owner.Gid)
	for _, sub := range []string{"spool", "box", "log"} {
		path := filepath.Join(e.dir, sub)
		if err := os.Mkdir(path, 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(path, uid, gid); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chown(key, uid, gid); err != nil {
		t.Fatal(err)
	}
	conf := filepath.Join(e.dir, "exim.conf")
	if err := os.WriteFile(conf, []byte(eximConfig(e.dir, cert, key, o)), 0o644); err != nil {
		t.Fatal(err)
	}
	// Pdeathsig is cleared when a process changes its user, but Exim's listener stays root.
	p := testkit.Start(t, testkit.Spec{Name: "exim", Argv: append(o.Wrap, prog, "-C", conf, "-bdf"), Quiet: true})
	ready := testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool {
		if len(o.Wrap) > 0 { // another host's loopback is unreachable from here
			log, _ := os.ReadFile(filepath.Join(e.dir, "log", "main"))
			return strings.Contains(string(log), "daemon started")
		}
		c, err := net.DialTimeout("tcp", net.JoinHostPort(o.Addr, strconv.Itoa(o.Port)), time.Second)
		if err == nil {
			_ = c.Close()
		}
		return err == nil
	})
	if !ready || !p.Running() {
		log, _ := os.ReadFile(filepath.Join(e.dir, "log", "main"))
		t.Fatalf("exim does not listen:\n%s\n%s", p.Log.Text(), log)
	}
	return e
}

// acceptBusyFile returns the path of a marker file. Exim defers mail for busy@ until that file
// exists.
func acceptBusyFile(dir string) string { return filepath.Join(dir, "free") }

// eximConfig returns a configuration that checks messages as strictly as Debian's default.
func eximConfig(dir, cert, key string, o eximOptions) string {
	rcptACL := fmt.Sprintf(`deny local_parts = gone
       message = no such mailbox
  defer local_parts = busy
       condition = ${if exists{%s}{0}{1}}
       message = greylisted, try again later
  accept`, acceptBusyFile(dir))
	if o.User != "" {
		rcptACL = "accept authenticated = *\n  deny message = authentication required"
	}
	return fmt.Sprintf(`primary_hostname = mail.test
daemon_smtp_ports = %d
local_interfaces = %s
tls_advertise_hosts = *
tls_certificate = %s
tls_privatekey = %s
auth_advertise_hosts = ${if eq{$tls_in_cipher}{}{}{*}}
acl_smtp_rcpt = rcpt
acl_smtp_data = data
spool_directory = %[5]s/spool
log_file_path = %[5]s/log/%%s
pid_file_path =
exim_user = Debian-exim
exim_group = Debian-exim
never_users =
host_lookup =
rfc1413_query_timeout = 0s
queue_run_in_order
begin acl
rcpt:
  %[6]s
data:
  deny condition = ${if > {$max_received_linelength}{998}}
       message = maximum allowed line length is 998 octets, got $max_received_linelength
  deny !verify = header_syntax
       message = header syntax
  accept
begin routers
all:
  driver = accept
  transport = box
begin transports
box:
  driver = appendfile
  directory = %[5]s/box
  maildir_format
  user = Debian-exim
  create_directory
  envelope_to_add
begin authenticators
plain:
  driver = plaintext
  public_name = PLAIN
  server_prompts = :
  server_condition = ${if and{{eq{$auth2}{%[7]s}}{eq{$auth3}{%[8]s}}}}
  server_set_id = $auth2
`, o.Port, o.Addr, cert, key, dir, rcptACL, o.User, o.Password)
}

// email is a delivered message.
type email struct {
	From, To, Subject, ID string
	// Text is the decoded text of all parts.
	Text string
}

// files returns the paths of the delivered messages.
func (e *exim) files() []string {
	e.t.Helper()
	files, err := filepath.Glob(filepath.Join(e.dir, "box", "new", "*"))
	if err != nil {
		e.t.Fatal(err)
	}
	return files
}

// emails returns the delivered messages.
func (e *exim) emails() []email {
	e.t.Helper()
	var out []email
	for _, f := range e.files() {
		msg, err := readEmail(f)
		if err != nil {
			e.t.Errorf("read mail %s: %v", f, err)
			continue
		}
		out = append(out, msg)
	}
	return out
}

func readEmail(path string) (email, error) {
	f, err := os.Open(path)
	if err != nil {
		return email{}, err
	}
	defer f.Close()
	m, err := mail.ReadMessage(f)
	if err != nil {
		return email{}, err
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	if err != nil {
		return email{}, err
	}
	text, err := bodyText(m.Body, m.Header.Get("Content-Type"), m.Header.Get("Content-Transfer-Encoding"))
	return email{
		From: m.Header.Get("From"), To: m.Header.Get("To"), Subject: subject,
		ID: m.Header.Get("Message-Id"), Text: text,
	}, err
}

// bodyText decodes a body with all its parts.
func bodyText(r io.Reader, contentType, encoding string) (string, error) {
	kind, params, err := mime.ParseMediaType(contentType)
	if err == nil && strings.HasPrefix(kind, "multipart/") {
		var all strings.Builder
		parts := multipart.NewReader(r, params["boundary"])
		for {
			p, err := parts.NextRawPart()
			if errors.Is(err, io.EOF) {
				return all.String(), nil
			}
			if err != nil {
				return "", err
			}
			text, err := bodyText(p, p.Header.Get("Content-Type"), p.Header.Get("Content-Transfer-Encoding"))
			if err != nil {
				return "", err
			}
			all.WriteString(text + "\n")
		}
	}
	if strings.EqualFold(encoding, "quoted-printable") {
		r = quotedprintable.NewReader(r)
	}
	data, err := io.ReadAll(r)
	return string(data), err
}
