//go:build system

package acceptance_test

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf16"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/cmd/internal/test/testkit"
)

const (
	// hostileText has the special characters of YAML, JSON, XML, templates and forms.
	hostileText  = `[db1]: "disk" <full> & 100% +1 #x 'y' \ ]]> {{ 1 }} é`
	twilioSecret = "twilio-s3cret-0123456789"
	ntfyToken    = "tk_0123456789abcdefghijklmnopqrs"
)

// phoneExample matches a file in the topic. Its groups are the file's name and its text.
var phoneExample = regexp.MustCompile(`(?m)^ {7}# (\w+\.yml).*\n((?: {7}.*\n)+)`)

// startPhones starts a node with the files of the topic "phones", after the given replacements.
// They continue the alertmanager.yml of "rotations". Here, all alerts go to ann.
func startPhones(t *testing.T, changes ...string) *testkit.Node {
	t.Helper()
	files := map[string]string{"alertmanager.yml": rotationFiles(t)["alertmanager.yml"]}
	for _, m := range phoneExample.FindAllStringSubmatch(topicText(t, "phones"), -1) {
		files[m[1]] += strings.ReplaceAll("\n"+m[2], "\n       ", "\n")[1:]
	}
	changes = append(changes, "receiver: ops", "receiver: ann", "after: 5m", "after: 1s", "after: 10m", "after: 2s")
	return startWithPhoneFiles(t, files, changes...)
}

// startWithPhoneFiles starts a node with the secrets of ntfy and Twilio, and with the given files
// after the replacements.
func startWithPhoneFiles(t *testing.T, files map[string]string, changes ...string) *testkit.Node {
	t.Helper()
	testkit.SkipOracle(t, 0, "tocsin.yml")
	dir := t.TempDir()
	putFile(t, dir, "ntfy.token", ntfyToken+"\n")
	putFile(t, dir, "twilio.secret", twilioSecret+"\n")
	replacer := strings.NewReplacer(append(changes, "/etc/tocsin", dir)...)
	config := replacer.Replace(files["alertmanager.yml"])
	// This is the parser of the current amtool. Debian's amtool is older than payload.
	if _, err := amconfig.Load(config); err != nil {
		t.Fatalf("Alertmanager rejects the example: %v", err)
	}
	putFile(t, dir, "tocsin.yml", replacer.Replace(files["tocsin.yml"]))
	if out := mustRunTocsin(t, "config", "check", putFile(t, dir, "config.yml", config)); strings.Contains(out, "warning") {
		t.Errorf("the example has warnings:\n%s", out)
	}
	return testkit.StartNode(t, testkit.NodeOptions{Dir: dir})
}

// postHostile posts a group of critical alerts with hostile texts.
func postHostile(t *testing.T, n *testkit.Node, name string, count int, resolved bool) {
	t.Helper()
	alerts := make([]testkit.APIAlert, count)
	for i := range alerts {
		alerts[i] = firingAlert(name, "severity", "critical", "instance", fmt.Sprintf("<&\x01\uffff%d", i))
		alerts[i].Annotations = map[string]string{
			"summary":     name + " " + hostileText,
			"description": "a: b\n- c\x00\x7f\u0085" + strings.Repeat("<🔥", 1000),
		}
		if resolved {
			alerts[i].EndsAt = new(time.Now())
		}
	}
	if r := n.PostAlerts(alerts...); r.Code != http.StatusOK {
		t.Fatal(r)
	}
}

// phoneMessage is a push notification, an SMS or a call.
type phoneMessage struct {
	Title, Message, Click string
	Priority              int
	Actions               []struct{ URL string }
}

// awaitPhone waits for a message whose title and text contain all of want.
func awaitPhone(t *testing.T, list func() []phoneMessage, want ...string) phoneMessage {
	t.Helper()
	var all []phoneMessage
	var i int
	if !testkit.Eventually(time.Minute, 50*time.Millisecond, func() bool {
		all = list()
		i = slices.IndexFunc(all, func(m phoneMessage) bool { return testkit.Containing(want...)(m.Title + "\n" + m.Message) })
		return i >= 0
	}) {
		t.Fatalf("no message has %q: %+v", want, all)
	}
	return all[i]
}

// startNtfy starts an ntfy server without access control. It returns the URL, and a function
// that lists the messages.
func startNtfy(t *testing.T) (url string, list func() []phoneMessage) {
	t.Helper()
	client := testkit.StartNtfy(t)
	return client.Base, func() []phoneMessage { return listPushes(client, "ann") }
}

// listPushes returns the messages in a person's topic.
func listPushes(ntfy *testkit.Client, person string) (all []phoneMessage) {
	for line := range strings.Lines(ntfy.Get("/" + person + "-alerts/json?poll=1").Body) {
		var m phoneMessage
		if json.Unmarshal([]byte(line), &m) == nil {
			all = append(all, m)
		}
	}
	return all
}

// TestHelpPhonesNtfy runs the push receiver against a real ntfy server.
func TestHelpPhonesNtfy(t *testing.T) {
	t.Parallel()
	url, pushed := startNtfy(t)
	n := startPhones(t, "https://ntfy.example.com", url, "https://api.twilio.com", startTwilio(t).url)
	checkCommand(t, n, true, "receiver test ann")
	awaitPhone(t, pushed)
	for name, count := range map[string]int{"One": 1, "Many": 300} {
		postHostile(t, n, name, count, false)
		m := awaitPhone(t, pushed, "Critical: "+name+" "+hostileText, "a: b - c", "<🔥")
		if m.Priority != 5 || !strings.Contains(m.Click, "/tap?t=") || len(m.Actions) != 1 || m.Actions[0].URL != m.Click {
			t.Errorf("%v: got %+v, want priority 5 and the signed link", name, m)
		}
	}
	postHostile(t, n, "One", 1, true)
	if m := awaitPhone(t, pushed, "Resolved: One"); m.Priority != 2 || len(m.Actions) > 0 {
		t.Errorf("got %+v, want priority 2 and no button", m)
	}

	broken := startPhones(t, "https://ntfy.example.com", url, "https://api.twilio.com", startTwilio(t).url,
		"message: >-", "message: >-\n            "+failingTemplate)
	postHostile(t, broken, "Broken", 1, false)
	awaitPhone(t, pushed, "Critical: Broken")
}

// failingTemplate fails for the alert Broken.
const failingTemplate = `{{ if eq .CommonLabels.alertname "Broken" }}{{ index .Alerts 9 | toJson }}{{ end }}`

// twilio is a stand-in for the Messages and Calls resources of Twilio's API 2010-04-01. A request
// that Twilio would reject for its content fails the test, unless it is an overlong Twiml.
type twilio struct {
	url string

	mu       sync.Mutex
	accepted []phoneMessage // Title is the resource
}

func startTwilio(t *testing.T) *twilio {
	s := new(twilio)
	mux := http.NewServeMux()
	mux.HandleFunc("POST /2010-04-01/Accounts/ACCOUNT_SID/{resource}", func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "KEY_SID" || password != twilioSecret {
			// Unlike Twilio, echo the credentials, so that the test can check the masking.
			http.Error(w, `{"code": 20003, "message": "Authenticate `+password+`", "status": 401}`, http.StatusUnauthorized)
			return
		}
		resource := path.Base(r.URL.Path)
		text, limit := r.PostFormValue("Body"), 1600
		if resource == "Calls.json" {
			text, limit = r.PostFormValue("Twiml"), 4000
		}
		length := len(utf16.Encode([]rune(text)))
		var call struct{ Say string }
		if resource == "Calls.json" && length > limit {
			http.Error(w, `{"code": 32018, "status": 400}`, http.StatusBadRequest)
			return
		}
		if r.PostFormValue("To") != "+15550100" || r.PostFormValue("From") != "+15550199" || length == 0 || length > limit ||
			resource == "Calls.json" && xml.Unmarshal([]byte(text), &call) != nil {
			t.Errorf("invalid request to %s: %q", resource, r.PostForm)
			http.Error(w, `{"status": 400}`, http.StatusBadRequest)
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.accepted = append(s.accepted, phoneMessage{Title: resource, Message: cmp.Or(call.Say, text)})
		w.WriteHeader(http.StatusCreated)
		io.WriteString(w, `{"status": "queued"}`)
	})
	mux.HandleFunc("POST /ntfy", func(http.ResponseWriter, *http.Request) {})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *twilio) list() []phoneMessage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.accepted)
}

func (s *twilio) startNode(t *testing.T, changes ...string) *testkit.Node {
	t.Helper()
	return startPhones(t, append(changes, "https://ntfy.example.com", s.url+"/ntfy", "https://api.twilio.com", s.url)...)
}

// TestHelpPhonesTwilio runs the topic's escalation to an SMS and a call.
func TestHelpPhonesTwilio(t *testing.T) {
	t.Parallel()
	s := startTwilio(t)
	n := s.startNode(t)
	checkCommand(t, n, true, "receiver test ann-sms")
	checkCommand(t, n, true, "receiver test ann-call")
	if got := s.list(); len(got) != 2 {
		t.Errorf("the tests sent %+v, want one SMS and one call", got)
	}
	for name, count := range map[string]int{"One": 1, "Many": 300} {
		postHostile(t, n, name, count, false)
	}
	for _, name := range []string{"One", "Many"} {
		awaitPhone(t, s.list, "Messages.json", "CRITICAL, ESCALATED: "+name, "/tap?t=")
		awaitPhone(t, s.list, "Calls.json", "Critical, escalated. "+name+" "+hostileText)
	}
	postHostile(t, n, "One", 1, true)
	awaitPhone(t, s.list, "Messages.json", "RESOLVED", "One")
	if calls := slices.DeleteFunc(s.list(), func(m phoneMessage) bool { return m.Title != "Calls.json" }); len(calls) != 3 {
		t.Errorf("got the calls %+v, want the test and one for each firing group", calls)
	}

	const wrong = "wrong-s3cret-9876543210"
	putFile(t, n.Dir, "twilio.secret", wrong)
	if out := checkCommand(t, n, false, "receiver test ann-call", "401"); strings.Contains(out+n.Log.Text(), "s3cret") {
		t.Errorf("the output or the log has the secret:\n%s", out)
	}
}

// TestHelpPhonesOwnTemplates checks what the topic says about templates that fail, write too much, or
// write invalid XML.
func TestHelpPhonesOwnTemplates(t *testing.T) {
	t.Parallel()
	s := startTwilio(t)
	n := s.startNode(t, "{form: true, buttons: [ack]}", "{form: true}",
		"{{ .RouteLabels.tocsin_sms }}", failingTemplate+`{{ range .Alerts }}{{ .Annotations.summary }}{{ "\n" }}{{ end }}`,
		`<Say loop="3">`, "<Say>"+failingTemplate+`{{ if eq .CommonLabels.alertname "One" }}<{{ end }}{{ range .Alerts }}a long sentence {{ end }}`)
	for name, count := range map[string]int{"One": 1, "Many": 300, "Broken": 1} {
		postHostile(t, n, name, count, false)
	}
	if m, want := awaitPhone(t, s.list, "Messages.json", "One"), "One "+hostileText+"\n"; m.Message != want {
		t.Errorf("got the SMS %q, want %q", m.Message, want)
	}
	awaitPhone(t, s.list, "Messages.json", "Many "+hostileText, " alerts in total")
	awaitPhone(t, s.list, "Messages.json", "Broken")
	for _, name := range []string{"One", "Many", "Broken"} {
		awaitPhone(t, s.list, "Calls.json", "[FIRING:", "escalated", name+" "+hostileText)
	}
}
