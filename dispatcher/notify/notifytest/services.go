package notifytest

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

// ServiceRequest is a request as a service parses it.
type ServiceRequest struct {
	URI  string
	Form url.Values
	// json is the decoded body, Raw the body itself.
	json any
	Raw  string
}

// StringAt returns the string at a JSON path such as "attachments.0.text".
func (p *ServiceRequest) StringAt(path string) string {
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

// Text returns all human-readable text.
func (p *ServiceRequest) Text() string {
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
	for _, values := range p.Form {
		all = append(all, values...)
	}
	return strings.Join(all, "\n")
}

// response is an HTTP status and body.
type response struct {
	status int
	body   string
}

// Service models a real service, and rejects the messages that it would reject.
type Service struct {
	accepted response
	rejected response // the body is a format string for the reason
	// Validate returns the reason to reject a message, or "".
	Validate func(*ServiceRequest) string
}

// TooLong returns a reason for rejection if text is longer than limit, or else "".
func TooLong(fieldName, text string, count func(string) int, limit int) string {
	if n := count(text); n > limit {
		return fmt.Sprintf("%s is too long: %d of %d", fieldName, n, limit)
	}
	return ""
}

// FirstReason returns the first reason that is not empty.
func FirstReason(reasons ...string) string {
	for _, r := range reasons {
		if r != "" {
			return r
		}
	}
	return ""
}

// RejectIf returns reason if invalid is true, or else "".
func RejectIf(invalid bool, reason string) string {
	if invalid {
		return reason
	}
	return ""
}

func utf16Length(s string) int { return len(utf16.Encode([]rune(s))) }

// ByteLength counts the bytes of s.
func ByteLength(s string) int { return len(s) }

// Characters counts the code points of a string.
var Characters = utf8.RuneCountInString

// Services has all HTTP services. Their limits are copied from the sources cited in
// catalog/types.go, not from its records.
var Services = map[string]Service{
	"discord": {response{204, ""}, response{400, `{"message": "Invalid Form Body", "errors": %q}`}, func(p *ServiceRequest) string {
		heading := p.StringAt("embeds.0.title")
		description := p.StringAt("embeds.0.description")
		content := p.StringAt("content")
		return FirstReason(
			TooLong("title", heading, Characters, 256), TooLong("description", description, Characters, 4096),
			TooLong("content", content, Characters, 2000), TooLong("embeds", heading+description, Characters, 6000),
			RejectIf(strings.TrimSpace(heading+description+content) == "", "Cannot send an empty message"))
	}},
	"incidentio": {response{202, ""}, response{413, `{"message": %q}`}, func(p *ServiceRequest) string {
		return TooLong("payload", p.Raw, ByteLength, 512*1024)
	}},
	"jira": {response{200, `{"issues": []}`}, response{400, `{"errors": {"fields": %q}}`}, func(p *ServiceRequest) string {
		var labels []any
		if fields, ok := p.json.(map[string]any)["fields"].(map[string]any); ok {
			labels, _ = fields["labels"].([]any)
		}
		return FirstReason(
			TooLong("summary", p.StringAt("fields.summary"), Characters, 255), TooLong("description", p.StringAt("fields.description"), Characters, 32767),
			RejectIf(strings.Contains(p.StringAt("fields.summary"), "\n"), "The summary is invalid because it contains newline characters."),
			RejectIf(slices.ContainsFunc(labels, func(l any) bool { return l == "" || strings.Contains(l.(string), " ") }), "The label contains spaces which is invalid."))
	}},
	"mattermost": {response{200, "ok"}, response{400, `{"message": %q}`}, func(p *ServiceRequest) string {
		attachments, _ := json.Marshal(p.json.(map[string]any)["attachments"])
		return FirstReason(TooLong("text", p.StringAt("text"), Characters, 16383), TooLong("attachments", string(attachments), Characters, 760_000))
	}},
	"msteams": {response{200, "1"}, response{200, "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 413 with ContextId %s"}, func(p *ServiceRequest) string {
		return TooLong("message", p.Raw, ByteLength, 20_800)
	}},
	"msteamsv2": {response{202, ""}, response{413, "%s"}, func(p *ServiceRequest) string { return TooLong("message", p.Raw, ByteLength, 28*1024) }},
	"opsgenie": {response{202, `{"result": "Request will be processed"}`}, response{422, `{"message": %q}`}, func(p *ServiceRequest) string {
		details := 0
		fields, _ := p.json.(map[string]any)["details"].(map[string]any)
		for k, v := range fields {
			details += Characters(k) + Characters(fmt.Sprint(v))
		}
		return FirstReason(
			TooLong("message", p.StringAt("message"), Characters, 130), TooLong("description", p.StringAt("description"), Characters, 15000),
			TooLong("source", p.StringAt("source"), Characters, 100), RejectIf(details > 8000, "details are too long"),
			RejectIf(!slices.Contains([]string{"", "P1", "P2", "P3", "P4", "P5"}, p.StringAt("priority")), "priority is invalid"))
	}},
	"pagerduty": {response{202, `{"status": "success"}`}, response{400, `{"status": "invalid event", "message": "Event object is invalid", "errors": [%q]}`}, func(p *ServiceRequest) string {
		return FirstReason(
			TooLong("event", p.Raw, ByteLength, 512_000), TooLong("summary", p.StringAt("payload.summary"), Characters, 1024),
			RejectIf(p.StringAt("payload.summary") == "" || p.StringAt("payload.source") == "", "summary and source are required"),
			RejectIf(!slices.Contains([]string{"critical", "error", "warning", "info"}, p.StringAt("payload.severity")), "severity is invalid"))
	}},
	"pushover": {response{200, `{"status": 1}`}, response{400, `{"status": 0, "errors": [%q]}`}, func(p *ServiceRequest) string {
		return FirstReason(
			TooLong("message", p.Form.Get("message"), Characters, 1024), TooLong("title", p.Form.Get("title"), Characters, 250),
			TooLong("url", p.Form.Get("url"), Characters, 512), TooLong("request line", p.URI, ByteLength, 8000), RejectIf(p.Form.Get("message") == "", "message cannot be blank"))
	}},
	"rocketchat": {response{200, `{"success": true}`}, response{400, `{"success": false, "error": %q}`}, func(p *ServiceRequest) string {
		return TooLong("text", p.StringAt("attachments.0.text"), utf16Length, 5000)
	}},
	"slack": {response{200, "ok"}, response{400, "invalid_payload: %s"}, func(p *ServiceRequest) string {
		return TooLong("text", p.StringAt("text")+p.StringAt("attachments.0.text"), Characters, 40_000)
	}},
	"sns": {response{200, "<PublishResponse><PublishResult><MessageId>1</MessageId></PublishResult></PublishResponse>"}, response{400, "<ErrorResponse><Error><Code>InvalidParameter</Code><Message>Invalid parameter: %s</Message></Error></ErrorResponse>"}, func(p *ServiceRequest) string {
		subject := p.Form.Get("Subject")
		return FirstReason(
			TooLong("Subject", subject, Characters, 99), RejectIf(regexp.MustCompile(`\p{Cc}`).MatchString(subject), "Subject"),
			TooLong("Message", p.Form.Get("Message"), ByteLength, 256*1024),
			RejectIf(!utf8.ValidString(p.Form.Get("Message")) || p.Form.Get("Message") == "", "Message"),
			RejectIf(p.Form.Has("MessageAttributes.entry.1.Name") && p.Form.Get("MessageAttributes.entry.1.Value.StringValue") == "", "MessageAttributes"))
	}},
	"telegram": {response{200, `{"ok": true, "result": {"message_id": 1, "chat": {"id": 1}}}`}, response{400, `{"ok": false, "error_code": 400, "description": "Bad Request: %s"}`}, func(p *ServiceRequest) string {
		text, err := TelegramText(p.StringAt("text"), p.StringAt("parse_mode"))
		return FirstReason(err, TooLong("message", text, utf16Length, 4096), RejectIf(strings.TrimSpace(text) == "", "message text is empty"))
	}},
	"victorops": {response{200, `{"result": "success"}`}, response{400, "%s"}, func(p *ServiceRequest) string {
		return TooLong("state_message", p.StringAt("state_message"), Characters, 20480)
	}},
	"webex": {response{200, "{}"}, response{400, `{"message": %q}`}, func(p *ServiceRequest) string {
		return FirstReason(TooLong("markdown", p.StringAt("markdown"), ByteLength, 7439), RejectIf(p.StringAt("markdown") == "", "Message text must not be empty"))
	}},
	"webhook": {response{200, ""}, response{413, "%s"}, func(p *ServiceRequest) string { return TooLong("body", p.Raw, ByteLength, 100*1024) }},
	"wechat": {response{200, `{"errcode": 0, "access_token": "t"}`}, response{200, `{"errcode": 40058, "errmsg": %q}`}, func(p *ServiceRequest) string {
		return TooLong("content", p.StringAt("text.content"), ByteLength, 2048)
	}},
}

// TelegramText returns text without its markup, or the reason why the markup is invalid.
func TelegramText(text, mode string) (plain, reason string) {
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

// FakeService is a server for one service. It records accepted messages and the reasons for
// rejections.
type FakeService struct {
	*httptest.Server
	Service Service

	mu         sync.Mutex
	accepted   []ServiceRequest
	rejections []string
}

// NewFakeService starts a fake of the named service, which runs until the test ends.
func NewFakeService(t testing.TB, name string) *FakeService {
	t.Helper()
	s := &FakeService{Service: Services[name]}
	start := httptest.NewServer
	if name == "pushover" { // its URL is not configurable
		start = httptest.NewTLSServer
	}
	s.Server = start(s)
	t.Cleanup(s.Close)
	return s
}

// ServeHTTP implements http.Handler.
func (s *FakeService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	p := ServiceRequest{URI: r.RequestURI, Raw: string(body), Form: r.URL.Query()}
	if err := json.Unmarshal(body, &p.json); err != nil {
		p.json = map[string]any{}
		if len(body) > 0 {
			p.Form, _ = url.ParseQuery(string(body))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := s.Service.accepted
	if reason := s.Service.Validate(&p); reason != "" {
		s.rejections = append(s.rejections, reason)
		reply = s.Service.rejected
		reply.body = fmt.Sprintf(reply.body, reason)
	} else if strings.TrimSpace(p.Text()) != "" {
		s.accepted = append(s.accepted, p)
	}
	if strings.HasPrefix(reply.body, "{") {
		w.Header().Set("Content-Type", "application/json")
	}
	w.WriteHeader(reply.status)
	_, _ = io.WriteString(w, reply.body)
}

// Last returns the last accepted message, and fails the test if there is none.
func (s *FakeService) Last(t testing.TB) *ServiceRequest {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.accepted) == 0 {
		t.Fatalf("the service accepted no message; it rejected: %q", s.rejections)
	}
	return &s.accepted[len(s.accepted)-1]
}

// Rejections returns the reason for each rejected message.
func (s *FakeService) Rejections() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.rejections)
}

// Reset forgets all messages and rejections.
func (s *FakeService) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accepted = nil
	s.rejections = nil
}
