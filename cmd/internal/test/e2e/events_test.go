//go:build system

package e2e_test

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// readEvents returns the events in a file, by kind.
func readEvents(t testing.TB, file string) map[string][]map[string]any {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	out := map[string][]map[string]any{}
	for line := range strings.Lines(string(text)) {
		var e struct {
			Timestamp time.Time `json:"@timestamp"`
			Instance  string
			Data      map[string]map[string]any
		}
		if !strings.HasSuffix(line, "\n") {
			break // still being written
		}
		if err := json.Unmarshal([]byte(line), &e); err != nil || e.Timestamp.IsZero() || e.Instance == "" {
			t.Fatalf("invalid event %q: %v", line, err)
		}
		for kind, data := range e.Data {
			out[kind] = append(out[kind], data)
		}
	}
	return out
}

// TestEvents checks that the event recorder writes each kind of event in Alertmanager's format.
func TestEvents(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 34, "the event recorder")
	hook := testkit.NewSink(t, "hook")
	n := testkit.StartNode(t, testkit.NodeOptions{
		Flags: []string{"--enable-feature=event-recorder"},
		Config: "route: { receiver: hook, group_by: [alertname], group_wait: 0s, group_interval: 1s }\n" +
			"receivers: [{ name: hook, webhook_configs: [{ url: '" + hook.URL + "' }] }]\n" +
			"inhibit_rules: [{ source_matchers: [severity=page], target_matchers: [severity=warn] }]\n" +
			"event_recorder: { file_outputs: [{ path: events.jsonl }] }\n",
	})
	file := filepath.Join(n.Dir, "events.jsonl")
	n.MustSilence(t, testkit.NewSilence("alertname", "quiet", time.Hour))
	n.PostAlerts(
		testkit.APIAlert{Labels: map[string]string{"alertname": "loud", "severity": "page"}},
		testkit.APIAlert{Labels: map[string]string{"alertname": "quiet"}},
		testkit.APIAlert{Labels: map[string]string{"alertname": "less", "severity": "warn"}},
	)
	if !testkit.Eventually(10*time.Second, 50*time.Millisecond, func() bool { return len(hook.Accepted()) == 1 }) {
		t.Fatal("no notification was sent")
	}
	n.PostAlerts(testkit.APIAlert{Labels: map[string]string{"alertname": "loud", "severity": "page"}, EndsAt: new(time.Now().Add(-time.Second))})
	wanted := []string{
		"alertCreated", "alertGrouped", "alertResolved", "alertmanagerStartupEvent", "inhibitionMutedAlert", "notification", "silenceCreated", "silenceMutedAlert",
	}
	var got map[string][]map[string]any
	testkit.Eventually(15*time.Second, 100*time.Millisecond, func() bool {
		got = readEvents(t, file)
		return !slices.ContainsFunc(wanted, func(kind string) bool { return got[kind] == nil })
	})
	if kinds := slices.Sorted(maps.Keys(got)); !slices.Equal(kinds, wanted) {
		t.Fatalf("the events are %v, want %v", kinds, wanted)
	}
	if len(got["alertCreated"]) != 3 || len(got["alertGrouped"]) != 3 || len(got["silenceCreated"]) != 1 || len(got["alertmanagerStartupEvent"]) != 1 {
		t.Errorf("events: %d created, %d grouped, %d silences, %d starts; want 3, 3, 1, 1", len(got["alertCreated"]), len(got["alertGrouped"]), len(got["silenceCreated"]), len(got["alertmanagerStartupEvent"]))
	}
	sent, err := json.Marshal(got["notification"][0])
	if err != nil || !strings.Contains(string(sent), `"groupKey":"{}:{alertname=\"loud\"}"`) || !strings.Contains(string(sent), `"name":"webhook"`) {
		t.Errorf("notification event = %s (%v), want its group key and integration", sent, err)
	}
	if muted, _ := json.Marshal(got["silenceMutedAlert"][0]); !strings.Contains(string(muted), `alertname=\"quiet\"`) {
		t.Errorf("silenceMutedAlert event = %s, want alertname=quiet", muted)
	}
	if v, ok := n.Metric("alertmanager_events_recorded_total"); !ok || v < 8 {
		t.Errorf("alertmanager_events_recorded_total = %v (%v), want at least 8", v, ok)
	}
	n.Terminate(t, 15*time.Second)
	if len(readEvents(t, file)["alertmanagerShutdownEvent"]) != 1 {
		t.Error("no shutdown event was recorded")
	}
}

// TestEventsNeedFeature checks that event_recorder has no effect without the feature flag, as in
// Alertmanager, and that Tocsin warns about it.
func TestEventsNeedFeature(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "the warning about an ignored event_recorder")
	n := testkit.StartNode(t, testkit.NodeOptions{Config: "route: { receiver: hook }\nreceivers: [{ name: hook }]\nevent_recorder: { file_outputs: [{ path: events.jsonl }] }\n"})
	if _, logged := n.Log.Wait(5*time.Second, testkit.Containing("--enable-feature=event-recorder")); !logged {
		t.Error("the log does not warn that event_recorder has no effect")
	}
	if _, err := os.Stat(filepath.Join(n.Dir, "events.jsonl")); !os.IsNotExist(err) {
		t.Errorf("stat events.jsonl: %v, want it not to exist", err)
	}
}
