package notify_test

import (
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

// serviceRequest is a request as a service parses it.
type serviceRequest struct {
	uri  string
	form url.Values
	// json is the decoded body, raw the body itself.
	json any
	raw  string
}

// stringAt returns the string at a JSON path such as "attachments.0.text".
func (p *serviceRequest) stringAt(path string) string {
	v := p.json
	for _, key := range strings.Split(path, ".") {
		switch in := v.(type) {
		case map[string]any:
			v = in[key]
		case []any:
			var i int
			if _, err := fmt.Sscan(key, &i); err != nil || i >= len(in) {
				return ""
			}
			v = in[i]
		}
	}
	s, _ := v.(string)
	return s
}

// text returns all human-readable text.
func (p *serviceRequest) text() string {
	var all []string
	var collect func(any)
	collect = func(v any) {
		switch v := v.(type) {
		case string:
			all = append(all, v)
		case map[string]any:
			for _, child := range v {
				collect(child)
			}
		case []any:
			for _, child := range v {
				collect(child)
			}
		}
	}
	collect(p.json)
	for _, values := range p.form {
		all = append(all, values...)
	}
	return strings.Join(all, "\n")
}

// response is an HTTP status and body.
type response struct {
	status int
	body   string
}

// service models a real service, and rejects the messages that it would reject.
type service struct {
	accepted response
	rejected response // the body is a format string for the reason
	// validate returns the reason to reject a message, or "".
	validate func(*serviceRequest) string
}

// tooLong returns a reason for rejection if text is longer than limit, or else "".
func tooLong(fieldName, text string, count func(string) int, limit int) string {
	if n := count(text); n > limit {
		return fmt.Sprintf("%s is too long: %d of %d", fieldName, n, limit)
	}
	return ""
}

// firstReason returns the first reason that is not empty.
func firstReason(reasons ...string) string {
	for _, r := range reasons {
		if r != "" {
			return r
		}
	}
	return ""
}

// rejectIf returns reason if invalid is true, or else "".
func rejectIf(invalid bool, reason string) string {
	if invalid {
		return reason
	}
	return ""
}

func utf16Length(s string) int { return len(utf16.Encode([]rune(s))) }

func byteLength(s string) int { return len(s) }

var characters = utf8.RuneCountInString

// services has all HTTP services. Their limits are copied from the sources cited in length_limit_table.go, not
// from its table.
var services = map[string]service{
	"discord": {response{204, ""}, response{400, `{"message": "Invalid Form Body", "errors": %q}`}, func(p *serviceRequest) string {
		heading, description, content := p.stringAt("embeds.0.title"), p.stringAt("embeds.0.description"), p.stringAt("content")
		return firstReason(
			tooLong("title", heading, characters, 256), tooLong("description", description, characters, 4096),
			tooLong("content", content, characters, 2000), tooLong("embeds", heading+description, characters, 6000),
			rejectIf(strings.TrimSpace(heading+description+content) == "", "Cannot send an empty message"))
	}},
	"incidentio": {response{202, ""}, response{413, `{"message": %q}`}, func(p *serviceRequest) string {
		return tooLong("payload", p.raw, byteLength, 512*1024)
	}},
	"jira": {response{200, `{"issues": []}`}, response{400, `{"errors": {"fields": %q}}`}, func(p *serviceRequest) string {
		var labels []any
		if fields, ok := p.json.(map[string]any)["fields"].(map[string]any); ok {
			labels, _ = fields["labels"].([]any)
		}
		return firstReason(
			tooLong("summary", p.stringAt("fields.summary"), characters, 255), tooLong("description", p.stringAt("fields.description"), characters, 32767),
			rejectIf(strings.Contains(p.stringAt("fields.summary"), "\n"), "The summary is invalid because it contains newline characters."),
			rejectIf(slices.ContainsFunc(labels, func(l any) bool { return l == "" || strings.Contains(l.(string), " ") }), "The label contains spaces which is invalid."))
	}},
	"mattermost": {response{200, "ok"}, response{400, `{"message": %q}`}, func(p *serviceRequest) string {
		attachments, _ := json.Marshal(p.json.(map[string]any)["attachments"])
		return firstReason(tooLong("text", p.stringAt("text"), characters, 16383), tooLong("attachments", string(attachments), characters, 760_000))
	}},
	"msteams": {response{200, "1"}, response{200, "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 413 with ContextId %s"}, func(p *serviceRequest) string {
		return tooLong("message", p.raw, byteLength, 20_800)
	}},
	"msteamsv2": {response{202, ""}, response{413, "%s"}, func(p *serviceRequest) string { return tooLong("message", p.raw, byteLength, 28*1024) }},
	"opsgenie": {response{202, `{"result": "Request will be processed"}`}, response{422, `{"message": %q}`}, func(p *serviceRequest) string {
		details := 0
		fields, _ := p.json.(map[string]any)["details"].(map[string]any)
		for k, v := range fields {
			details += characters(k) + characters(fmt.Sprint(v))
		}
		return firstReason(
			tooLong("message", p.stringAt("message"), characters, 130), tooLong("description", p.stringAt("description"), characters, 15000),
			tooLong("source", p.stringAt("source"), characters, 100), rejectIf(details > 8000, "details are too long"),
			rejectIf(!slices.Contains([]string{"", "P1", "P2", "P3", "P4", "P5"}, p.stringAt("priority")), "priority is invalid"))
	}},
	"pagerduty": {response{202, `{"status": "success"}`}, response{400, `{"status": "invalid event", "message": "Event object is invalid", "errors": [%q]}`}, func(p *serviceRequest) string {
		return firstReason(
			tooLong("event", p.raw, byteLength, 512_000), tooLong("summary", p.stringAt("payload.summary"), characters, 1024),
			rejectIf(p.stringAt("payload.summary") == "" || p.stringAt("payload.source") == "", "summary and source are required"),
			rejectIf(!slices.Contains([]string{"critical", "error", "warning", "info"}, p.stringAt("payload.severity")), "severity is invalid"))
	}},
	"pushover": {response{200, `{"status": 1}`}, response{400, `{"status": 0, "errors": [%q]}`}, func(p *serviceRequest) string {
		return firstReason(
			tooLong("message", p.form.Get("message"), characters, 1024), tooLong("title", p.form.Get("title"), characters, 250),
			tooLong("url", p.form.Get("url"), characters, 512), tooLong("request line", p.uri, byteLength, 8000), rejectIf(p.form.Get("message") == "", "message cannot be blank"))
	}},
	"rocketchat": {response{200, `{"success": true}`}, response{400, `{"success": false, "error": %q}`}, func(p *serviceRequest) string {
		return tooLong("text", p.stringAt("attachments.0.text"), utf16Length, 5000)
	}},
	"slack": {response{200, "ok"}, response{400, "invalid_payload: %s"}, func(p *serviceRequest) string {
		return tooLong("text", p.stringAt("text")+p.stringAt("attachments.0.text"), characters, 40_000)
	}},
	"sns": {response{200, "<PublishResponse><PublishResult><MessageId>1</MessageId></PublishResult></PublishResponse>"}, response{400, "<ErrorResponse><Error><Code>InvalidParameter</Code><Message>Invalid parameter: %s</Message></Error></ErrorResponse>"}, func(p *serviceRequest) string {
		subject := p.form.Get("Subject")
		return firstReason(
			tooLong("Subject", subject, characters, 99), rejectIf(regexp.MustCompile(`\p{Cc}`).MatchString(subject), "Subject"),
			tooLong("Message", p.form.Get("Message"), byteLength, 256*1024),
			rejectIf(!utf8.ValidString(p.form.Get("Message")) || p.form.Get("Message") == "", "Message"),
			rejectIf(p.form.Has("MessageAttributes.entry.1.Name") && p.form.Get("MessageAttributes.entry.1.Value.StringValue") == "", "MessageAttributes"))
	}},
	"telegram": {response{200, `{"ok": true, "result": {"message_id": 1, "chat": {"id": 1}}}`}, response{400, `{"ok": false, "error_code": 400, "description": "Bad Request: %s"}`}, func(p *serviceRequest) string {
		text, err := telegramText(p.stringAt("text"), p.stringAt("parse_mode"))
		return firstReason(err, tooLong("message", text, utf16Length, 4096), rejectIf(strings.TrimSpace(text) == "", "message text is empty"))
	}},
	"victorops": {response{200, `{"result": "success"}`}, response{400, "%s"}, func(p *serviceRequest) string {
		return tooLong("state_message", p.stringAt("state_message"), characters, 20480)
	}},
	"webex": {response{200, "{}"}, response{400, `{"message": %q}`}, func(p *serviceRequest) string {
		return firstReason(tooLong("markdown", p.stringAt("markdown"), byteLength, 7439), rejectIf(p.stringAt("markdown") == "", "Message text must not be empty"))
	}},
	"webhook": {response{200, ""}, response{413, "%s"}, func(p *serviceRequest) string { return tooLong("body", p.raw, byteLength, 100*1024) }},
	"wechat": {response{200, `{"errcode": 0, "access_token": "t"}`}, response{200, `{"errcode": 40058, "errmsg": %q}`}, func(p *serviceRequest) string {
		return tooLong("content", p.stringAt("text.content"), byteLength, 2048)
	}},
}

// telegramText returns text without its markup, or the reason why the markup is invalid.
func telegramText(text, mode string) (plain, reason string) {
	switch mode {
	case "HTML":
		var open []string
		for _, tag := range regexp.MustCompile(`<[^>]*>?`).FindAllString(text, -1) {
			name := strings.Fields(strings.Trim(tag, "</>") + " ")
			switch {
			case len(name) == 0 || !slices.Contains([]string{"a", "b", "blockquote", "code", "em", "i", "pre", "s", "strong", "u"}, name[0]):
				return "", "can't parse entities: unsupported start tag"
			case !strings.HasPrefix(tag, "</"):
				open = append(open, name[0])
			case len(open) == 0 || open[len(open)-1] != name[0]:
				return "", "can't parse entities: unexpected end tag"
			default:
				open = open[:len(open)-1]
			}
		}
		if len(open) > 0 {
			return "", "can't parse entities: can't find end tag"
		}
		return html.UnescapeString(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(text, "")), ""
	case "MarkdownV2":
		if regexp.MustCompile("(^|[^\\\\])[\\[\\]()~`>#+\\-=|{}.!]").MatchString(text) {
			return "", "can't parse entities: character is reserved and must be escaped"
		}
		return strings.ReplaceAll(text, `\`, ""), ""
	default:
		return text, ""
	}
}

// fakeService is a server for one service. It records accepted messages and the reasons for
// rejections.
type fakeService struct {
	*httptest.Server
	service service

	mu         sync.Mutex
	accepted   []serviceRequest
	rejections []string
}

func newFakeService(t testing.TB, name string) *fakeService {
	t.Helper()
	s := &fakeService{service: services[name]}
	start := httptest.NewServer
	if name == "pushover" { // its URL is not configurable
		start = httptest.NewTLSServer
	}
	s.Server = start(s)
	t.Cleanup(s.Close)
	return s
}

// ServeHTTP implements http.Handler.
func (s *fakeService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	p := serviceRequest{uri: r.RequestURI, raw: string(body), form: r.URL.Query()}
	if err := json.Unmarshal(body, &p.json); err != nil {
		if p.json, p.form = map[string]any{}, r.URL.Query(); len(body) > 0 {
			p.form, _ = url.ParseQuery(string(body))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := s.service.accepted
	if reason := s.service.validate(&p); reason != "" {
		s.rejections = append(s.rejections, reason)
		reply = s.service.rejected
		reply.body = fmt.Sprintf(reply.body, reason)
	} else if strings.TrimSpace(p.text()) != "" {
		s.accepted = append(s.accepted, p)
	}
	if strings.HasPrefix(reply.body, "{") {
		w.Header().Set("Content-Type", "application/json")
	}
	w.WriteHeader(reply.status)
	_, _ = io.WriteString(w, reply.body)
}

// last returns the last accepted message, and fails the test if there is none.
func (s *fakeService) last(t testing.TB) *serviceRequest {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.accepted) == 0 {
		t.Fatalf("the service accepted no message; it rejected: %q", s.rejections)
	}
	return &s.accepted[len(s.accepted)-1]
}
