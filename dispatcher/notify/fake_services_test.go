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

// posted is a request as a service parses it.
type posted struct {
	uri  string
	form url.Values
	// json is the decoded body, raw the body itself.
	json any
	raw  string
}

// at returns the string at a path such as "attachments.0.text".
func (p *posted) at(path string) string {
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
func (p *posted) text() string {
	var all []string
	var collect func(any)
	collect = func(v any) {
		switch v := v.(type) {
		case string:
			all = append(all, v)
		case map[string]any:
			for _, in := range v {
				collect(in)
			}
		case []any:
			for _, in := range v {
				collect(in)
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
	takes   response
	refuses response // %s is the reason
	// wrong returns the reason to reject a message, or "".
	wrong func(*posted) string
}

func tooLong(what, text string, count func(string) int, most int) string {
	if n := count(text); n > most {
		return fmt.Sprintf("%s is too long: %d of %d", what, n, most)
	}
	return ""
}

func first(reasons ...string) string {
	for _, r := range reasons {
		if r != "" {
			return r
		}
	}
	return ""
}

func when(wrong bool, reason string) string {
	if wrong {
		return reason
	}
	return ""
}

func utf16Length(s string) int { return len(utf16.Encode([]rune(s))) }

func byteLength(s string) int { return len(s) }

var characters = utf8.RuneCountInString

// services has all HTTP services. Their limits are copied from the sources cited in limits.go, not
// from its table.
var services = map[string]service{
	"discord": {response{204, ""}, response{400, `{"message": "Invalid Form Body", "errors": %q}`}, func(p *posted) string {
		heading, description, content := p.at("embeds.0.title"), p.at("embeds.0.description"), p.at("content")
		return first(
			tooLong("title", heading, characters, 256), tooLong("description", description, characters, 4096),
			tooLong("content", content, characters, 2000), tooLong("embeds", heading+description, characters, 6000),
			when(strings.TrimSpace(heading+description+content) == "", "Cannot send an empty message"))
	}},
	"incidentio": {response{202, ""}, response{413, `{"message": %q}`}, func(p *posted) string {
		return tooLong("payload", p.raw, byteLength, 512*1024)
	}},
	"jira": {response{200, `{"issues": []}`}, response{400, `{"errors": {"fields": %q}}`}, func(p *posted) string {
		var labels []any
		if fields, ok := p.json.(map[string]any)["fields"].(map[string]any); ok {
			labels, _ = fields["labels"].([]any)
		}
		return first(
			tooLong("summary", p.at("fields.summary"), characters, 255), tooLong("description", p.at("fields.description"), characters, 32767),
			when(strings.Contains(p.at("fields.summary"), "\n"), "The summary is invalid because it contains newline characters."),
			when(slices.ContainsFunc(labels, func(l any) bool { return l == "" || strings.Contains(l.(string), " ") }), "The label contains spaces which is invalid."))
	}},
	"mattermost": {response{200, "ok"}, response{400, `{"message": %q}`}, func(p *posted) string {
		attachments, _ := json.Marshal(p.json.(map[string]any)["attachments"])
		return first(tooLong("text", p.at("text"), characters, 16383), tooLong("attachments", string(attachments), characters, 760_000))
	}},
	"msteams": {response{200, "1"}, response{200, "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 413 with ContextId %s"}, func(p *posted) string {
		return tooLong("message", p.raw, byteLength, 20_800)
	}},
	"msteamsv2": {response{202, ""}, response{413, "%s"}, func(p *posted) string { return tooLong("message", p.raw, byteLength, 28*1024) }},
	"opsgenie": {response{202, `{"result": "Request will be processed"}`}, response{422, `{"message": %q}`}, func(p *posted) string {
		details := 0
		fields, _ := p.json.(map[string]any)["details"].(map[string]any)
		for k, v := range fields {
			details += characters(k) + characters(fmt.Sprint(v))
		}
		return first(
			tooLong("message", p.at("message"), characters, 130), tooLong("description", p.at("description"), characters, 15000),
			tooLong("source", p.at("source"), characters, 100), when(details > 8000, "details are too long"),
			when(!slices.Contains([]string{"", "P1", "P2", "P3", "P4", "P5"}, p.at("priority")), "priority is invalid"))
	}},
	"pagerduty": {response{202, `{"status": "success"}`}, response{400, `{"status": "invalid event", "message": "Event object is invalid", "errors": [%q]}`}, func(p *posted) string {
		return first(
			tooLong("event", p.raw, byteLength, 512_000), tooLong("summary", p.at("payload.summary"), characters, 1024),
			when(p.at("payload.summary") == "" || p.at("payload.source") == "", "summary and source are required"),
			when(!slices.Contains([]string{"critical", "error", "warning", "info"}, p.at("payload.severity")), "severity is invalid"))
	}},
	"pushover": {response{200, `{"status": 1}`}, response{400, `{"status": 0, "errors": [%q]}`}, func(p *posted) string {
		return first(
			tooLong("message", p.form.Get("message"), characters, 1024), tooLong("title", p.form.Get("title"), characters, 250),
			tooLong("url", p.form.Get("url"), characters, 512), tooLong("request line", p.uri, byteLength, 8000), when(p.form.Get("message") == "", "message cannot be blank"))
	}},
	"rocketchat": {response{200, `{"success": true}`}, response{400, `{"success": false, "error": %q}`}, func(p *posted) string {
		return tooLong("text", p.at("attachments.0.text"), utf16Length, 5000)
	}},
	"slack": {response{200, "ok"}, response{400, "invalid_payload: %s"}, func(p *posted) string {
		return tooLong("text", p.at("text")+p.at("attachments.0.text"), characters, 40_000)
	}},
	"sns": {response{200, "<PublishResponse><PublishResult><MessageId>1</MessageId></PublishResult></PublishResponse>"}, response{400, "<ErrorResponse><Error><Code>InvalidParameter</Code><Message>Invalid parameter: %s</Message></Error></ErrorResponse>"}, func(p *posted) string {
		subject := p.form.Get("Subject")
		return first(
			when(len(subject) >= 100 || regexp.MustCompile(`[^ -~]`).MatchString(subject), "Subject"),
			tooLong("Message", p.form.Get("Message"), byteLength, 256*1024),
			when(!utf8.ValidString(p.form.Get("Message")) || p.form.Get("Message") == "", "Message"),
			when(p.form.Has("MessageAttributes.entry.1.Name") && p.form.Get("MessageAttributes.entry.1.Value.StringValue") == "", "MessageAttributes"))
	}},
	"telegram": {response{200, `{"ok": true, "result": {"message_id": 1, "chat": {"id": 1}}}`}, response{400, `{"ok": false, "error_code": 400, "description": "Bad Request: %s"}`}, func(p *posted) string {
		text, err := telegramText(p.at("text"), p.at("parse_mode"))
		return first(err, tooLong("message", text, utf16Length, 4096), when(strings.TrimSpace(text) == "", "message text is empty"))
	}},
	"victorops": {response{200, `{"result": "success"}`}, response{400, "%s"}, func(p *posted) string {
		return tooLong("state_message", p.at("state_message"), characters, 20480)
	}},
	"webex": {response{200, "{}"}, response{400, `{"message": %q}`}, func(p *posted) string {
		return first(tooLong("markdown", p.at("markdown"), byteLength, 7439), when(p.at("markdown") == "", "Message text must not be empty"))
	}},
	"webhook": {response{200, ""}, response{413, "%s"}, func(p *posted) string { return tooLong("body", p.raw, byteLength, 100*1024) }},
	"wechat": {response{200, `{"errcode": 0, "access_token": "t"}`}, response{200, `{"errcode": 40058, "errmsg": %q}`}, func(p *posted) string {
		return tooLong("content", p.at("text.content"), byteLength, 2048)
	}},
}

// telegramText returns text without its markup, or the reason why the markup is invalid.
func telegramText(text, mode string) (plain, wrong string) {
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

	mu      sync.Mutex
	taken   []posted
	refused []string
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
	p := posted{uri: r.RequestURI, raw: string(body), form: r.URL.Query()}
	if err := json.Unmarshal(body, &p.json); err != nil {
		if p.json, p.form = map[string]any{}, r.URL.Query(); len(body) > 0 {
			p.form, _ = url.ParseQuery(string(body))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := s.service.takes
	if wrong := s.service.wrong(&p); wrong != "" {
		s.refused = append(s.refused, wrong)
		reply = s.service.refuses
		reply.body = fmt.Sprintf(reply.body, wrong)
	} else if strings.TrimSpace(p.text()) != "" {
		s.taken = append(s.taken, p)
	}
	if strings.HasPrefix(reply.body, "{") {
		w.Header().Set("Content-Type", "application/json")
	}
	w.WriteHeader(reply.status)
	_, _ = io.WriteString(w, reply.body)
}

// last returns the last accepted message, and fails the test if there is none.
func (s *fakeService) last(t testing.TB) *posted {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.taken) == 0 {
		t.Fatalf("nothing was taken; refused: %q", s.refused)
	}
	return &s.taken[len(s.taken)-1]
}
