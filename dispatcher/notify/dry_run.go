package notify

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http"
	netmail "net/mail"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher/notify/transport"
	"tocsin/fsm/model"
)

// maxShownBytes limits the body of a request in a dry run, because masking is costly.
const maxShownBytes = 64 << 10

// StandIn returns the nth word that can replace a hidden text in a receiver's settings. No markup or encoding of a
// message changes it, and a dry run shows it as masked.
func StandIn(n int) string { return "xmasked" + strconv.Itoa(n) + "x" }

var standIns = regexp.MustCompile(`(?i)(xmasked\d+x)+`)

// masked builds the integration again, with Options.MaskForPreview applied. Previews are too rare to keep it in memory.
func (i *Integration) masked() *Integration {
	single := amconfig.Receiver{Name: i.receiver}
	list := reflect.ValueOf(&single).Elem().Field(listFields[i.Name()])
	list.Set(reflect.Append(list, reflect.ValueOf(i.conf)))
	o := *i.options.forIntegration(i.Name(), i.Index())
	o.GlobalMail, o.Identities = nil, func(string, int) string { return i.identity }
	return Build(o.MaskForPreview(single), o).Integrations[0]
}

// preview is like Send, but opens no connection and returns the requests in Result.Requests. The outcome is that
// of the real settings, and the requests are those of the masked ones.
func (i *Integration) preview(ctx context.Context, m Message) Result {
	rec := i.newRecorder(&m, maxShownBytes)
	if i.forward != nil || i.options == nil || i.options.MaskForPreview == nil {
		return i.dryRun(ctx, m, rec)
	}
	rec.shownBytes = 0
	r := i.dryRun(ctx, m, rec)
	if len(r.Requests) == 0 {
		return r
	}
	// rec keeps the keys that it has seen, because a template file may repeat one.
	rec.shownBytes, rec.alerts, rec.requests = maxShownBytes, m.Alerts, nil
	shown := i.masked().dryRun(ctx, m, rec)
	r.Requests = shown.Requests
	if (shown.Err == nil) != (r.Err == nil) || (shown.Warning == "") != (r.Warning == "") {
		r.Note = strings.TrimPrefix(r.Note+"; the real message differs, because it depends on a masked value", "; ")
	}
	return r
}

// newRecorder returns a recorder that masks the secrets of i and m.
func (i *Integration) newRecorder(m *Message, shownBytes int) *requestRecorder {
	rec := &requestRecorder{service: i.Name(), shownBytes: shownBytes, secrets: make(transport.Secrets)}
	if i.configuredSecrets != nil {
		i.configuredSecrets(rec.secrets.Add)
	}
	rec.secrets.Add(m.linkToken())
	return rec
}

// dryRun sends m to rec. It assumes that the service accepts each request and knows nothing of the group. It changes
// no metric, and no state of i.
func (i *Integration) dryRun(ctx context.Context, m Message, rec *requestRecorder) Result {
	if i.Name() == "sns" {
		return Result{Err: errors.New("SNS has no dry run, because signing a request may fetch credentials from AWS")}
	}
	m.onSigned = rec.secrets.Add
	m.DryRun = false // the copy really sends, but to rec
	r := i.recordingTo(rec).Send(ctx, &m)
	if strings.HasPrefix(r.Warning, "sent ") {
		r.Warning = "would be " + r.Warning
	}
	rec.mu.Lock()
	defer rec.mu.Unlock()
	return Result{
		Err: r.Err, Reason: r.Reason, Retryable: r.Retryable, Unsent: r.Err != nil, Skipped: r.Skipped,
		Warning: r.Warning, Note: r.Note, Took: r.Took, Requests: rec.requests,
	}
}

// sendInShadow stands in for Send in a shadow. It renders m in a dry run, so that a broken template
// or an unreadable secret fails as it would in a real send. SNS has no dry run, and always succeeds.
func (i *Integration) sendInShadow(ctx context.Context, m *Message) (r Result) {
	if i.Name() == "sns" {
		r.Skipped = len(m.alertsToSend(i.SendResolved())) == 0
	} else {
		r = i.dryRun(ctx, *m, i.newRecorder(m, 0))
	}
	r.Note = model.ShadowNote
	r.Data = m.Data
	r.Requests = nil
	return r
}

// RefuseDial is the DialFunc of dry runs and shadows. It always fails.
func RefuseDial(context.Context, string, string) (net.Conn, error) {
	return nil, errors.New("a dry run or a shadow opens no connections")
}

// recordingTo returns a copy of i that writes to rec instead of the network, or nil if i is nil. The
// copy builds its own notifiers, so that a made-up access token never reaches a real send.
func (i *Integration) recordingTo(rec *requestRecorder) *Integration {
	if i == nil {
		return nil
	}
	return &Integration{
		identity: i.identity, receiver: i.receiver, upstream: i.upstream, logger: slog.New(slog.DiscardHandler),
		observed: i.observed, proxySecrets: i.proxySecrets, usesWebhookSender: i.usesWebhookSender,
		configuredSecrets: i.configuredSecrets, hiddenTexts: i.hiddenTexts,
		conf: i.conf, maxAlerts: i.maxAlerts, key: i.key, summarizer: i.summarizer, forward: i.forward, forms: i.forms, bot: i.bot,
		without: func(t tier) *Integration { return i.without(t).recordingTo(rec) },
		notifiers: notifierCache{build: func() (*notifier, error) {
			n, err := i.notifiers.build()
			if err != nil {
				return nil, err
			}
			if n.mail != nil {
				n.mail.Record = rec.addEmail
			}
			n.conns.Dialer = newDialer(Options{Dial: RefuseDial})
			if n.transport != nil {
				// This also bypasses the layers of http_config, so no OAuth 2.0 token is fetched.
				n.transport.Next = rec
			}
			return n, nil
		}},
	}
}

// requestRecorder stands in for a service during a dry run. It is safe for concurrent use.
type requestRecorder struct {
	service    string
	shownBytes int
	// alerts are those whose labels and annotations stay readable.
	alerts []MessageAlert

	mu       sync.Mutex // guards the fields below
	secrets  transport.Secrets
	requests []string
}

// RoundTrip implements http.RoundTripper. It records req and responds with a success.
func (rec *requestRecorder) RoundTrip(req *http.Request) (*http.Response, error) {
	reader := cmp.Or[io.ReadCloser](req.Body, http.NoBody)
	defer reader.Close()
	body, err := io.ReadAll(reader)
	if err != nil {
		return nil, err
	} else if req.URL.Scheme != "http" && req.URL.Scheme != "https" || req.URL.Host == "" {
		return nil, errors.New("the URL must start with http:// or https:// and a host")
	}
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rec.secrets.AddRequest(req)
	rec.secrets.AddJSON(body) // AddRequest reads only a body that can be read twice
	rec.add(req.Method+" "+transport.MaskURL(req.URL), req.Header, body, transport.IsSecretHeader)

	// This response satisfies all notifiers that read JSON.
	reply := `{"ok":true,"success":true,"access_token":"made-up-token","result":{"message_id":1,"chat":{"id":1}}}`
	if rec.service == "slack" {
		reply = "ok"
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(reply)), Request: req}, nil
}

// addEmail records a composed message, decoded for reading. The SMTP password is never part of it.
func (rec *requestRecorder) addEmail(server, from string, to []string, text []byte) error {
	m, err := netmail.ReadMessage(bytes.NewReader(text))
	if err != nil {
		return fmt.Errorf("decode the message: %w", err)
	}
	body, err := io.ReadAll(quotedprintable.NewReader(m.Body))
	if err != nil {
		return fmt.Errorf("decode the message: %w", err)
	}
	rec.mu.Lock()
	defer rec.mu.Unlock()
	target := fmt.Sprintf("SMTP %s from %s to %s", server, from, strings.Join(to, ", "))
	rec.add(target, http.Header(m.Header), body, func(string) bool { return false })
	return nil
}

// add records a request as text, with its secrets masked. The caller must hold rec.mu.
func (rec *requestRecorder) add(target string, header http.Header, body []byte, isSecret func(header string) bool) {
	rec.revealAlerts()
	lines := []string{target}
	for _, name := range slices.Sorted(maps.Keys(header)) {
		value := "<secret>"
		if !isSecret(name) {
			decoded, _ := new(mime.WordDecoder).DecodeHeader(header.Get(name)) // empty for an unknown character set
			value = rec.secrets.Mask(cmp.Or(decoded, header.Get(name)))
		}
		lines = append(lines, name+": "+value)
	}
	lines = append(lines, "", strings.TrimSpace(strings.ReplaceAll(rec.secrets.MaskFirst(string(body), rec.shownBytes), "\r\n", "\n")))
	if len(body) > rec.shownBytes {
		lines = slices.Insert(lines, 1, fmt.Sprintf("(Only the start of the body is shown here. All of its %d KiB would be sent.)", len(body)>>10))
	}
	rec.requests = append(rec.requests, standIns.ReplaceAllString(strings.Join(lines, "\n"), "<secret>"))
}

// revealAlerts stops masking the values that viewers see in the alerts anyway. One of them may also be a part of the
// request's URL, or belong to a label with a name such as "key". The caller must hold rec.mu.
func (rec *requestRecorder) revealAlerts() {
	for _, a := range rec.alerts {
		for _, value := range a.Alert.Labels.All() {
			rec.secrets.Remove(value)
		}
		for _, value := range a.Alert.Annotations.All() {
			rec.secrets.Remove(value)
		}
	}
}

// IndentRequest returns one of Result.Requests with its body indented, if that is JSON.
func IndentRequest(request string) string {
	head, body, _ := strings.Cut(request, "\n\n")
	if indented := new(bytes.Buffer); json.Indent(indented, []byte(body), "", "  ") == nil {
		body = markupUnescaper.Replace(indented.String())
	}
	return head + "\n\n" + body
}

// markupUnescaper makes the HTML in a JSON text readable, without changing its value. The first pair
// skips escaped backslashes.
var markupUnescaper = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")
