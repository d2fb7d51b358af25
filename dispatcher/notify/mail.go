package notify

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	netmail "net/mail"
	"net/textproto"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	upstreamalert "github.com/prometheus/alertmanager/alert"
	upstream "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/notify/email"
	"github.com/prometheus/alertmanager/template"
)

// mail tells by mail. It is ours, because upstream's notifier heeds its context
// only while it connects: a mail server that falls silent would keep the sender
// past the end of its claim (I9). What it sends is the same; a test compares the
// two.
type mail struct {
	conf    *email.EmailConfig
	tmpl    *template.Template
	dialer  *dialer
	logger  *slog.Logger
	headers map[string]string
	host    string
}

// newMail fills in the headers that the configuration leaves out.
func newMail(conf *email.EmailConfig, tmpl *template.Template, d *dialer, logger *slog.Logger) *mail {
	m := &mail{conf: conf, tmpl: tmpl, dialer: d, logger: logger, headers: map[string]string{
		"Subject": email.DefaultEmailSubject,
		"To":      conf.To,
		"From":    conf.From,
	}}
	maps.Copy(m.headers, conf.Headers)
	for name, text := range m.headers {
		switch {
		case name == "Subject":
			m.headers[name] = fitted("email", name, text)
		case !isAddresses(name):
			m.headers[name] = fitted("email", "Header", text)
		}
	}
	var err error
	if m.host, err = os.Hostname(); err != nil {
		m.host = "localhost.localdomain"
	}
	return m
}

// Notify implements upstream's Notifier. The message is made before the first
// word to the server, so a bad template never leaves half a message there.
func (m *mail) Notify(ctx context.Context, alerts ...*upstreamalert.Alert) upstream.NotifyVerdict {
	retry, err := m.send(ctx, alerts)
	return verdictOf(retry, err, upstream.DefaultReason)
}

func (m *mail) send(ctx context.Context, alerts []*upstreamalert.Alert) (retry bool, err error) {
	data := upstream.GetTemplateData(ctx, m.tmpl, alerts, m.logger)
	from, to, err := m.addresses(data)
	if err != nil {
		return false, err
	}
	if x := exchangeOf(ctx); x != nil && len(x.only) > 0 {
		to = slices.DeleteFunc(to, func(addr string) bool { return !slices.Contains(x.only, addr) })
		if len(to) == 0 { // the configuration has changed since
			return false, nil
		}
	}
	text, err := m.text(ctx, data)
	if err != nil {
		return false, err
	}
	talk, retry, err := m.connect(ctx)
	if err != nil {
		return retry, ended(ctx, err)
	}
	if err = talk.deliver(from, to, text); err != nil {
		return !permanent(err), ended(ctx, err)
	}
	return false, nil
}

// ended is err, and the context's error if that is what broke the conversation.
func ended(ctx context.Context, err error) error {
	why := context.Cause(ctx)
	if why == nil && errors.Is(err, os.ErrDeadlineExceeded) {
		// The connection has its deadline from the context, and may notice first.
		why = context.DeadlineExceeded
	}
	return withCause(err, why)
}

// addresses are who sends and who is to receive.
func (m *mail) addresses(data *template.Data) (from string, to []string, err error) {
	sender, err := m.tmpl.ExecuteTextString(m.conf.From, data)
	if err != nil {
		return "", nil, fmt.Errorf("render from: %w", err)
	}
	receivers, err := m.tmpl.ExecuteTextString(m.conf.To, data)
	if err != nil {
		return "", nil, fmt.Errorf("render to: %w", err)
	}
	list, err := netmail.ParseAddressList(sender)
	if err != nil {
		return "", nil, fmt.Errorf("read from: %w", err)
	}
	if len(list) != 1 {
		return "", nil, fmt.Errorf("read from: there are %d addresses, not one", len(list))
	}
	from = list[0].Address
	if list, err = netmail.ParseAddressList(receivers); err != nil {
		return "", nil, fmt.Errorf("read to: %w", err)
	}
	for _, a := range list {
		to = append(to, a.Address)
	}
	return from, to, nil
}

// messageID is the delivery ID as a mail's, or chance where there is none.
func (m *mail) messageID(ctx context.Context) string {
	if x := exchangeOf(ctx); x != nil && x.id != "" {
		return "<" + x.id + "@" + m.host + ">"
	}
	return "<" + rand.Text() + "@" + m.host + ">"
}

// thread is the message that a group's mails all claim to answer, so that mail
// programs keep them together. It was never sent.
func (m *mail) thread(ctx context.Context, now time.Time) (string, error) {
	key, err := upstream.ExtractGroupKey(ctx)
	if err != nil {
		return "", err
	}
	day := ""
	if m.conf.Threading.ThreadByDate != "none" {
		day = now.Format(time.DateOnly)
	}
	return fmt.Sprintf("<alert-%.16s-%s@alertmanager>", key.Hash(), day), nil
}

// text is the whole message: headers, then the text and the HTML, of which mail
// programs show the last that they can.
func (m *mail) text(ctx context.Context, data *template.Data) ([]byte, error) {
	var parts bytes.Buffer
	w := multipart.NewWriter(&parts)
	plain, err := m.tmpl.ExecuteTextString(m.conf.Text, data)
	if err != nil {
		return nil, fmt.Errorf("render text: %w", err)
	}
	html, err := m.tmpl.ExecuteHTMLString(m.conf.HTML, data)
	if err != nil {
		return nil, fmt.Errorf("render html: %w", err)
	}
	if m.conf.Text != "" {
		if err := addPart(w, "text/plain; charset=UTF-8", plain); err != nil {
			return nil, err
		}
	}
	if m.conf.HTML != "" {
		if err := addPart(w, "text/html; charset=UTF-8", html); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("write message: %w", err)
	}
	var message bytes.Buffer
	if err := m.writeHeaders(ctx, &message, data, w.Boundary()); err != nil {
		return nil, err
	}
	message.Write(parts.Bytes())
	return message.Bytes(), nil
}

func (m *mail) writeHeaders(ctx context.Context, b *bytes.Buffer, data *template.Data, boundary string) error {
	hasID := false
	for _, name := range slices.Sorted(maps.Keys(m.headers)) {
		value, err := m.tmpl.ExecuteTextString(m.headers[name], data)
		if err != nil {
			return fmt.Errorf("render header %s: %w", name, err)
		}
		if value == "" && data.RouteLabels[LabelPlain] != "" {
			continue
		}
		hasID = hasID || name == "Message-Id"
		b.WriteString(headerLines(name, value))
	}
	if !hasID {
		fmt.Fprintf(b, "Message-Id: %s\r\n", m.messageID(ctx))
	}
	now := time.Now()
	if m.conf.Threading.Enabled {
		root, err := m.thread(ctx, now)
		if err != nil {
			return err
		}
		fmt.Fprintf(b, "References: %s\r\nIn-Reply-To: %s\r\n", root, root)
	}
	fmt.Fprintf(b, "Date: %s\r\n", now.Format(time.RFC1123Z))
	fmt.Fprintf(b, "Content-Type: multipart/alternative;\r\n boundary=%s\r\nMIME-Version: 1.0\r\n\r\n", boundary)
	return nil
}

func addPart(w *multipart.Writer, contentType, text string) error {
	part, err := w.CreatePart(textproto.MIMEHeader{
		"Content-Transfer-Encoding": {"quoted-printable"},
		"Content-Type":              {contentType},
	})
	if err != nil {
		return fmt.Errorf("write message: %w", err)
	}
	q := quotedprintable.NewWriter(part)
	if _, err := q.Write([]byte(text)); err != nil {
		return fmt.Errorf("write message: %w", err)
	}
	if err := q.Close(); err != nil {
		return fmt.Errorf("write message: %w", err)
	}
	return nil
}

// headerLines is a header as mail servers take it: ASCII, in lines of at most 78
// characters where it has spaces to break at, and never more than 998 (RFC 5322,
// 2.1.1).
func headerLines(name, value string) string {
	if isAddresses(name) {
		value = encodeAddresses(value)
	} else {
		value = mime.QEncoding.Encode("utf-8", value)
	}
	value = longSpace.ReplaceAllString(strings.TrimRight(value, " \t"), " ")
	return fold(name+": "+value, len(name)+len(": ")) + "\r\n"
}

// longSpace matches white space that would fill a folded line by itself.
var longSpace = regexp.MustCompile(`[ \t]{78,}`)

// isAddresses reports whether a header has mail addresses.
func isAddresses(name string) bool {
	switch strings.TrimPrefix(name, "Resent-") {
	case "From", "Sender", "Reply-To", "To", "Cc", "Bcc":
		return true
	default:
		return false
	}
}

// encodeAddresses encodes the names of addresses that are not ASCII. An address itself
// must not be part of an encoded word (RFC 2047, section 5). What is no list of
// addresses is encoded as any text.
func encodeAddresses(value string) string {
	encoded := mime.QEncoding.Encode("utf-8", value)
	if encoded == value {
		return value
	}
	list, err := netmail.ParseAddressList(value)
	if err != nil {
		return encoded
	}
	all := make([]string, len(list))
	for i, a := range list {
		all[i] = a.String()
	}
	return strings.Join(all, ", ")
}

const (
	foldAt  = 78
	maxLine = 998
)

// fold breaks a header into lines. The first has at least its name, which ends at from.
func fold(line string, from int) string {
	var b strings.Builder
	for len(line) > foldAt {
		at := breakAt(line, from)
		if at == len(line) {
			break
		}
		b.WriteString(line[:at] + "\r\n")
		line, from = " "+strings.TrimPrefix(line[at:], " "), 1
	}
	return b.String() + line
}

// breakAt returns where a line ends: before the last space that keeps it short, or else
// before the first one after that, or inside a word that is longer than any line may be.
// It never breaks in the line's leading white space: RFC 5322, 3.2.2 forbids a line that
// holds nothing else.
func breakAt(line string, from int) int {
	from = max(from, len(line)-len(strings.TrimLeft(line, " \t"))+1)
	at := strings.LastIndexByte(line[:foldAt+1], ' ')
	if at < from {
		start := min(max(foldAt, from), len(line))
		at = start + strings.IndexByte(line[start:]+" ", ' ')
	}
	return min(at, maxLine)
}
