package notify_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/notify/notifytest"
)

// difference is a part of a request in which Tocsin and Alertmanager differ.
type difference struct {
	service, part string
	// ours and theirs are the values of the part. A missing part is "".
	ours, theirs string
	message      *notify.Message
	// tooLong is set if the service refused Alertmanager's request.
	tooLong bool
}

// contentRules has the accepted differences, by their row in the table "Message content" of
// compatibility.md.
var contentRules = map[string]func(d difference) bool{
	"A webhook is sent": func(d difference) bool {
		isID := d.part == "header.Idempotency-Key" || d.part == "body.deliveryId"
		return d.service == "webhook" && isID && strings.Contains(d.ours, d.message.DeliveryID)
	},
	"An email is sent": func(d difference) bool {
		return d.service == "email" && d.part == "header.Message-Id" && strings.Contains(d.ours, d.message.DeliveryID)
	},
	"A text is too long for the service": func(d difference) bool {
		truncated := strings.HasSuffix(d.theirs, "…") || strings.Contains(d.theirs, "exceeds Telegram limits") ||
			d.service == "sns" && len(d.theirs) == 256<<10
		return (d.tooLong || truncated) && strings.Contains(d.ours, fmt.Sprintf("Shortened; %d alerts in total", len(d.message.Alerts)))
	},
	"A Slack `text` exceeds 8,000 bytes, or a field 2,000 characters": func(d difference) bool {
		total, list, _ := strings.Cut(d.ours, "\n\n")
		return d.service == "slack" && len(d.theirs) > 8000 && len(list) == len(d.theirs) &&
			total == fmt.Sprintf("%d alerts in total", len(d.message.Alerts))
	},
	"A title is too long for the service": func(d difference) bool {
		start, truncated := strings.CutSuffix(d.ours, "…")
		return d.tooLong && truncated && strings.HasPrefix(d.theirs, start)
	},
	"An SNS message is cut": func(d difference) bool {
		return strings.HasPrefix(d.part, "parameter.MessageAttributes.") && d.ours == "" &&
			slices.Contains([]string{"truncated", "String", "true"}, d.theirs)
	},
	"The alerts of a default Slack or Rocket.Chat message differ in severity": func(d difference) bool {
		severity := func(n int) string { return d.message.Alerts[n].Alert.Labels.Get("severity") }
		return (d.service == "slack" || d.service == "rocketchat") && d.part == "body.attachments.0.text" &&
			severity(0) != severity(len(d.message.Alerts)-1) && d.theirs == "" && strings.HasPrefix(d.ours, "CRITICAL KubeNodeNotReady")
	},
	"A Discord message is sent": func(d difference) bool {
		return d.service == "discord" && d.part == "parameter.wait" && d.ours == "true"
	},
	"A Pushover message is sent": func(d difference) bool {
		return d.service == "pushover" && (d.part == "parameters in" || d.part == "header.Content-Type")
	},
	"JSON goes to Jira, or a template writes much of it": func(d difference) bool {
		return d.part == "encoding" && len(d.ours) == len(d.theirs) &&
			(d.service == "jira" || d.service == "pagerduty" && len(d.message.Alerts) > 1)
	},
}

func TestContentRulesAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../cmd/tocsin/docs/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Message content\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for name := range contentRules {
		if !strings.Contains(section, "\n| "+name+" |") {
			t.Errorf("the rule %q has no row in compatibility.md", name)
		}
	}
}

// customSettings are compared in addition to the defaults. Some come close to their service's limit.
var customSettings = map[string][]string{
	"discord":   {`title: '{{ range .Alerts }}{{ .Labels.pod }} {{ end }}'`},
	"jira":      {`summary: '{{ .Status }}  in two spaces ', labels: [a], priority: High`},
	"pagerduty": {`details: {firing: '{{ template "pagerduty.default.instances" .Alerts.Firing }}'}`},
	"slack":     {`text: "{{ range .Alerts }}{{ .Annotations.summary }}\n{{ end }}"`},
	"sns":       {`subject: '警报 {{ .Status }}'`},
	"telegram":  {`message: '{{ range .Alerts }}<a href="{{ .GeneratorURL }}#{{ .Annotations.runbook_url }}">{{ .Labels.pod }}</a> {{ end }}'`},
	"webhook":   {`payload: {count: '{{ len .Alerts }}', text: '{{ range .Alerts }}{{ .Labels.pod }} {{ end }}'}`},
}

// Every integration sends the requests of Alertmanager's notifier, except for the contentRules.
func TestRequestsAreAlertmanagers(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	partlyResolved := notifytest.KubernetesMessage(20)
	for n, a := range partlyResolved.Alerts {
		labels := a.Alert.Labels.Map()
		delete(labels, "severity")
		bare := alert.FromLabels(alert.NewLabels(labels))
		bare.StartsAt, bare.EndsAt = notifytest.AlertStart.UnixNano(), notifytest.AlertStart.Add(time.Hour).UnixNano()
		partlyResolved.Alerts[n] = notify.MessageAlert{Alert: &bare, Resolved: n%3 == 0}
	}
	messages := map[string]*notify.Message{
		"1": notifytest.KubernetesMessage(1), "20": notifytest.KubernetesMessage(20), "500": notifytest.KubernetesMessage(500),
		"partly resolved without severity": partlyResolved,
	}
	for _, name := range catalog.Names() {
		for n, settings := range append([]string{""}, customSettings[name]...) {
			for what, m := range messages {
				t.Run(fmt.Sprintf("%s/%d/%s", name, n, what), func(t *testing.T) {
					var differences []difference
					if name == "email" {
						differences = mailDifferences(t, m)
					} else {
						differences = httpDifferences(t, name, settings, m)
					}
					for _, d := range differences {
						d.service, d.message = name, m
						if !d.isAccepted() {
							t.Errorf("%s is\n%.300q\nwant\n%.300q", d.part, d.ours, d.theirs)
						}
					}
				})
			}
		}
	}
}

func (d difference) isAccepted() bool {
	for _, accepts := range contentRules {
		if accepts(d) {
			return true
		}
	}
	return false
}

func mailDifferences(t *testing.T, m *notify.Message) []difference {
	t.Helper()
	s := notifytest.NewMailServer(t)
	text := notifytest.MailConfig(s, "{to: a@example.com, send_resolved: true}")
	received := func(err error) requestParts {
		if err != nil {
			t.Fatal(err)
		}
		got := s.TakeOnly(t)
		headers, parts := notifytest.ReadMail(t, got.Text)
		parts["envelope"] = fmt.Sprint(got.From, got.To, got.User, got.TLS)
		for name, values := range headers {
			if name != "Date" && name != "Content-Type" { // the latter has a random boundary
				parts["header."+name] = strings.Join(values, "\n")
			}
		}
		return parts
	}
	ours := received(notifytest.LoadIntegrations(t, text, config.Options{})[0].Send(t.Context(), m).Err)
	return ours.compare(received(notifytest.UpstreamSender(t, text, m)()))
}

func httpDifferences(t *testing.T, name, settings string, m *notify.Message) (all []difference) {
	t.Helper()
	fake := &notifytest.FakeService{Service: notifytest.Services[name]}
	if name == "webhook" { // it has no limit of its own
		fake.Service.Validate = func(*notifytest.ServiceRequest) string { return "" }
	}
	requests := make(chan requestParts, 100)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- partsOf(r, body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		fake.ServeHTTP(w, r)
	}))
	defer server.Close()
	text, o := notifytest.ServiceYAML(name, settings), notifytest.ToServer(server)
	if r := notifytest.LoadIntegrations(t, text, o)[0].Send(t.Context(), m); r.Err != nil || r.Warning != "" {
		t.Fatalf("error %v, warning %q; want neither", r.Err, r.Warning)
	}
	var ours []requestParts
	for len(requests) > 0 {
		ours = append(ours, <-requests)
	}
	err := notifytest.UpstreamSender(t, text, m, commoncfg.WithDialContextFunc(commoncfg.DialContextFunc(o.Dial)))()
	if len(ours) == 0 || len(ours) != len(requests) {
		t.Fatalf("Tocsin made %d requests, and Alertmanager %d (error: %v)", len(ours), len(requests), err)
	}
	for _, request := range ours {
		for _, d := range request.compare(<-requests) {
			d.tooLong = strings.Contains(fmt.Sprint(fake.Rejections()), "too long")
			all = append(all, d)
		}
	}
	return all
}

// requestParts has the values of a request, by names such as "body.attachments.0.text". The part
// "encoding" is the whole of a JSON body.
type requestParts map[string]string

func partsOf(r *http.Request, body []byte) requestParts {
	parts := requestParts{"target": r.Method + " " + r.Host + r.URL.Path, "parameters in": "URL"}
	for name, values := range r.Header {
		// These follow from the body, the time or chance.
		if !slices.Contains([]string{"Content-Length", "X-Amz-Date", "Amz-Sdk-Invocation-Id"}, name) {
			parts["header."+name] = strings.Join(values, "\n")
		}
	}
	if strings.HasPrefix(parts["header.Authorization"], "AWS4") {
		parts["header.Authorization"] = "a signature"
	}
	var decoded any
	parameters := r.URL.Query()
	if json.Unmarshal(body, &decoded) == nil {
		parts["encoding"] = string(body)
		parts.addJSON("body", decoded)
	} else if len(body) > 0 {
		parts["parameters in"] = "body"
		form, _ := url.ParseQuery(string(body))
		maps.Copy(parameters, form)
	}
	for name, values := range parameters {
		parts["parameter."+name] = strings.Join(values, "\n")
	}
	return parts
}

func (p requestParts) addJSON(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, entry := range value {
			p.addJSON(path+"."+key, entry)
		}
	case []any:
		for i, item := range value {
			p.addJSON(fmt.Sprint(path, ".", i), item)
		}
	default:
		p[path] = fmt.Sprint(value)
	}
}

// compare returns the parts that differ. The encoding counts only if the body's values are equal.
func (p requestParts) compare(theirs requestParts) (all []difference) {
	names := maps.Clone(p)
	maps.Copy(names, theirs)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if p[name] != theirs[name] {
			all = append(all, difference{part: name, ours: p[name], theirs: theirs[name]})
		}
	}
	if slices.ContainsFunc(all, func(d difference) bool { return strings.HasPrefix(d.part, "body.") }) {
		all = slices.DeleteFunc(all, func(d difference) bool { return d.part == "encoding" })
	}
	return all
}
