package render_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
)

const shortFormLimit = 80_000

// oversizedMessages returns messages that exceed shortFormLimit, each in a different way. All have
// the alerts Bad and Good.
func oversizedMessages() map[string]*notify.Message {
	long := strings.Repeat("x", shortFormLimit)
	escaped := strings.Repeat("<", shortFormLimit/5)
	many := map[string]string{}
	for n := range 400 {
		many[fmt.Sprint("l", n)] = long[:200]
	}
	all := map[string]*notify.Message{}
	add := func(name string, labels map[string]string) (*notify.Message, *alert.Alert) {
		var pairs []string
		for n, v := range labels {
			pairs = append(pairs, n, v)
		}
		m := notifytest.Message()
		m.Alerts = []notify.MessageAlert{notifytest.NewAlert(false, append(pairs, "alertname", "Bad", "severity", "critical")...), notifytest.NewAlert(false, "alertname", "Good", "severity", "critical")}
		all[name] = m
		return m, m.Alerts[0].Alert
	}
	for shape, pairs := range map[string]map[string]string{"name": {long: "v"}, "value": {"a": long}, "escapes": {escaped: escaped}, "count": many} {
		add("label "+shape, pairs)
		_, a := add("annotation "+shape, nil)
		a.Annotations = alert.NewAnnotations(pairs)
		m, _ := add("route label "+shape, nil)
		m.RouteLabels = pairs
		m, a = add("group and common label "+shape, pairs)
		labels := a.Labels.Map()
		labels["alertname"] = "Good"
		m.Alerts[1].Alert = new(alert.FromLabels(alert.NewLabels(labels)))
		m.GroupLabels = alert.NewLabels(pairs)
		m.GroupKey = "{}:" + m.GroupLabels.String()
	}
	_, a := add("generator URL", nil)
	a.GeneratorURL = long
	m, _ := add("alert count", nil)
	for n := range 300 {
		m.Alerts = append(m.Alerts, notifytest.NewAlert(false, "alertname", "Other", "n", fmt.Sprint(n, long[:200])))
	}
	return all
}

// Each receiver accepts only a small message that names an alert in a plain text, or by its original
// fingerprint.
func TestShortFormIsBounded(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	messages := oversizedMessages()
	fingerprint := func(m *notify.Message, n int) string { return fmt.Sprintf("%016x", m.Alerts[n].Alert.Fingerprint) }
	for name := range notifytest.Services {
		i, s := notifytest.NewServiceIntegration(t, name)
		for shape, m := range messages {
			s.Service.Validate = func(p *notifytest.ServiceRequest) string {
				if p.Raw == "" || strings.Contains(p.Raw, `"jql"`) { // a token or a search
					return ""
				}
				identified := strings.Contains(p.Text(), "CRITICAL Bad") || strings.Contains(p.Raw, fingerprint(m, 0))
				// PagerDuty's short details have room for only one of these equally urgent alerts.
				if name == "pagerduty" && shape == "label count" {
					identified = strings.Contains(p.Raw, "CRITICAL Good")
				}
				return notifytest.FirstReason(notifytest.TooLong("body", p.Raw, notifytest.ByteLength, shortFormLimit), notifytest.RejectIf(!identified, "no alert is named"), notifytest.Services[name].Validate(p))
			}
			if r := i.Send(t.Context(), m); r.Err != nil {
				t.Errorf("%s, %s: %.100v", name, shape, r.Err)
			} else if (name == "webhook" || name == "incidentio") && !strings.Contains(s.Last(t).Raw, fingerprint(m, 1)) {
				t.Errorf("%s, %s: the good alert is missing", name, shape)
			}
		}
	}

	mail := notifytest.NewMailServer(t)
	mail.RequireText("CRITICAL Bad")
	email := notifytest.LoadIntegrations(t, notifytest.MailConfig(mail, "{to: a@example.com}"), config.Options{})[0]
	var forwarded strings.Builder
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); len(body) > shortFormLimit {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		} else {
			forwarded.Write(body)
		}
	}))
	defer target.Close()
	to, _ := url.Parse(target.URL)
	forward := notify.BuildForward("r", notify.ForwardConfig{To: []*url.URL{to}, TTL: time.Hour}, notify.Options{})
	for shape, m := range messages {
		forwarded.Reset()
		if r := forward.Send(t.Context(), m); r.Err != nil || strings.Count(forwarded.String(), `"alertname"`) != len(m.Alerts) {
			t.Errorf("forward, %s: error %.100v; want all alerts to arrive", shape, r.Err)
		}
		if r := email.Send(t.Context(), m); r.Err != nil {
			t.Errorf("email, %s: %v", shape, r.Err)
		} else if text := mail.TakeOnly(t).Text; len(text) > shortFormLimit {
			t.Errorf("email, %s: %d bytes", shape, len(text))
		}
	}
}
