package testkit

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// These tests verify the scenario checker. Each corrupts one aspect of a correct message, and the
// checker must report it.

var t0 = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func at(s float64) time.Time { return t0.Add(Seconds(s)) }

func wantedNotification() Notification {
	return Notification{
		Firing:   []Alert{A("alertname", "x", "instance", "a").From(1).Annotate("n", "1")},
		Resolved: []Alert{A("alertname", "x", "instance", "b").FromIn(1, 1.2).To(1.5).Annotate("n", "1")},
		Group:    map[string]string{"alertname": "x"},
		Reason:   "first notification",
		Key:      "k",
	}
}

func matchingMessage() *Message {
	a := map[string]string{"alertname": "x", "instance": "a"}
	b := map[string]string{"alertname": "x", "instance": "b"}
	annotations := map[string]string{"n": "1"}
	return &Message{
		Version: "4", GroupKey: "k", Receiver: "hook", Status: "firing", Reason: "first notification", ExternalURL: "http://x",
		GroupLabels:       map[string]string{"alertname": "x"},
		CommonLabels:      map[string]string{"alertname": "x"},
		CommonAnnotations: map[string]string{"n": "1"},
		Alerts: []MessageAlert{
			{Status: "firing", Labels: a, Annotations: annotations, StartsAt: at(1), Fingerprint: Fingerprint(a)},
			{Status: "resolved", Labels: b, Annotations: annotations, StartsAt: at(1.1), EndsAt: at(1.5), Fingerprint: Fingerprint(b)},
		},
	}
}

func arrival(when float64, m *Message) Arrival { return Arrival{At: at(when), Message: m, Code: 200} }

func TestCheckArrivalsAcceptsMatchingMessage(t *testing.T) {
	wants := []want{{lo: 2, hi: 2.5, notification: wantedNotification()}}
	got := []Arrival{
		{At: at(2), Message: matchingMessage(), Code: 503}, // rejected, so it does not count
		arrival(2.2, matchingMessage()),
	}
	if p := checkArrivals(t0, wants, got); len(p) > 0 {
		t.Errorf("checkArrivals() = %q, want no problems", p)
	}
}

func TestCheckArrivalsReportsEachDifference(t *testing.T) {
	for name, c := range map[string]struct {
		corrupt  func(m *Message)
		wantText string
	}{
		"version":                            {func(m *Message) { m.Version = "3" }, `version is "3"`},
		"receiver":                           {func(m *Message) { m.Receiver = "other" }, "receiver"},
		"status":                             {func(m *Message) { m.Status = "resolved" }, "status"},
		"group labels":                       {func(m *Message) { m.GroupLabels = nil }, "groupLabels"},
		"common labels":                      {func(m *Message) { m.CommonLabels = nil }, "commonLabels"},
		"common annotations":                 {func(m *Message) { m.CommonAnnotations = nil }, "commonAnnotations"},
		"key":                                {func(m *Message) { m.GroupKey = "j" }, "groupKey"},
		"reason":                             {func(m *Message) { m.Reason = "" }, "notification_reason"},
		"truncated":                          {func(m *Message) { m.TruncatedAlerts = 1 }, "truncatedAlerts"},
		"external URL":                       {func(m *Message) { m.ExternalURL = "" }, "externalURL"},
		"start off by 1 ms":                  {func(m *Message) { m.Alerts[0].StartsAt = at(1.001) }, "startsAt is at 1.001 s, want 1.000 s"},
		"start after the expected range":     {func(m *Message) { m.Alerts[1].StartsAt = at(1.3) }, "startsAt"},
		"zero start time":                    {func(m *Message) { m.Alerts[0].StartsAt = time.Time{} }, "startsAt"},
		"firing alert with an end time":      {func(m *Message) { m.Alerts[0].EndsAt = at(9) }, "want none for a firing alert"},
		"resolved alert without an end time": {func(m *Message) { m.Alerts[1].EndsAt = time.Time{} }, "endsAt"},
		"alert status":                       {func(m *Message) { m.Alerts[1].Status = "firing" }, "status"},
		"annotation":                         {func(m *Message) { m.Alerts[0].Annotations = nil }, "annotations"},
		"fingerprint":                        {func(m *Message) { m.Alerts[0].Fingerprint = "" }, "fingerprint"},
		"generator URL":                      {func(m *Message) { m.Alerts[0].GeneratorURL = "http://y" }, "generatorURL"},
		"label":                              {func(m *Message) { m.Alerts[0].Labels["z"] = "1" }, "is missing"},
		"alert missing":                      {func(m *Message) { m.Alerts = m.Alerts[:1] }, "is missing"},
		"alert twice":                        {func(m *Message) { m.Alerts = append(m.Alerts, m.Alerts[1]) }, "appears twice"},
		"extra alert":                        {func(m *Message) { m.Alerts = append(m.Alerts, MessageAlert{Labels: map[string]string{"q": "1"}}) }, "unwanted alert"},
		"order":                              {func(m *Message) { slices.Reverse(m.Alerts) }, "is sorted before"},
		"start before the expected range":    {func(m *Message) { m.Alerts[1].StartsAt = at(0.9) }, "startsAt"},
	} {
		t.Run(name, func(t *testing.T) {
			m := matchingMessage()
			m.Alerts[0].Labels = maps.Clone(m.Alerts[0].Labels)
			c.corrupt(m)
			text := strings.Join(checkArrivals(t0, []want{{lo: 2, hi: 2.5, notification: wantedNotification()}}, []Arrival{arrival(2.2, m)}), "\n")
			if !strings.Contains(text, c.wantText) || !strings.Contains(text, "unwanted notification") || !strings.Contains(text, "missing notification") {
				t.Errorf("checkArrivals() = %q, want it to contain %q", text, c.wantText)
			}
		})
	}
}

func TestCheckArrivalsCountsAndTimes(t *testing.T) {
	wants := []want{{lo: 2, hi: 2.5, notification: wantedNotification()}}
	for name, c := range map[string]struct {
		got       []Arrival
		wantTexts []string
	}{
		"no request":           {nil, []string{"missing notification"}},
		"early":                {[]Arrival{arrival(1.99, matchingMessage())}, []string{"it came at 1.990 s", "missing notification"}},
		"late":                 {[]Arrival{arrival(2.51, matchingMessage())}, []string{"it came at 2.510 s", "missing notification"}},
		"twice":                {[]Arrival{arrival(2.1, matchingMessage()), arrival(2.2, matchingMessage())}, []string{"unwanted notification at 2.200 s"}},
		"extra":                {[]Arrival{arrival(2.1, matchingMessage()), arrival(9, matchingMessage())}, []string{"unwanted notification at 9.000 s"}},
		"rejected by the sink": {[]Arrival{{At: at(2.2), Message: matchingMessage(), Code: 500}}, []string{"missing notification"}},
		"sender disconnected":  {[]Arrival{{At: at(2.2), Message: matchingMessage()}}, []string{"missing notification"}},
		"invalid request":      {[]Arrival{arrival(2.1, matchingMessage()), {At: at(3), Problem: "no JSON", Code: 200}}, []string{"no JSON"}},
	} {
		t.Run(name, func(t *testing.T) {
			text := strings.Join(checkArrivals(t0, wants, c.got), "\n")
			for _, wantText := range c.wantTexts {
				if !strings.Contains(text, wantText) {
					t.Errorf("checkArrivals() = %q, want it to contain %q", text, wantText)
				}
			}
		})
	}
}

func TestCheckIDs(t *testing.T) {
	newArrival := func(code int, id string) Arrival {
		return Arrival{Code: code, Header: http.Header{"Idempotency-Key": {id}}}
	}
	if p := checkIDs([]Arrival{newArrival(503, "a"), newArrival(0, "a"), newArrival(200, "a"), newArrival(200, "b")}); len(p) > 0 {
		t.Errorf("checkIDs(retries of one ID, then another ID) = %q, want no problems", p)
	}
	if p := checkIDs([]Arrival{newArrival(200, "a"), newArrival(200, "a")}); len(p) != 1 {
		t.Errorf("checkIDs(same ID accepted twice) = %q, want one problem", p)
	}
	if p := checkIDs([]Arrival{{Code: 200}}); len(p) != 1 {
		t.Errorf("checkIDs(no ID) = %q, want one problem", p)
	}
}
