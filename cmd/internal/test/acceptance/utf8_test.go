//go:build system

package acceptance_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// utf8Names names the feature whose absence makes these tests skip on older Alertmanagers.
const utf8Names = "UTF-8 label names"

func TestAddUTF8Alerts(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 27, utf8Names)
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{wait: "1ms"})})
	a := testkit.A("alertname", "x", "größe", "XL", "a b.c", "1", "😀", "yes").Annotate("übersicht", "läuft")
	b := testkit.A("alertname", "x", "größe", "S")
	if r := n.PostAlerts(a.API(time.Now()), b.API(time.Now())); r.Code != http.StatusOK {
		t.Fatalf("POST alerts: %v", r)
	}
	for query, want := range map[string]int{
		`filter="größe"="XL"`:                 1,
		`filter=größe=XL`:                     1,
		`filter="größe"=~"X?[LS]"`:            2,
		`filter="a b.c"="1"`:                  1,
		`filter="😀"!="yes"`:                   1,
		`filter="größe"="XL"&filter="😀"="no"`: 0,
	} {
		list, err := n.Alerts(strings.Split(query, "&")...)
		if err != nil || len(list) != want {
			t.Errorf("alerts %s: %d (%v), want %d", query, len(list), err, want)
			continue
		}
		if want == 1 && strings.Contains(query, "XL") {
			if list[0].Labels["😀"] != "yes" || list[0].Annotations["übersicht"] != "läuft" || list[0].Fingerprint != testkit.Fingerprint(a.Labels) {
				t.Errorf("alerts %s: the alert reads back as %+v, want its UTF-8 names unchanged", query, list[0])
			}
		}
	}
	checkNow(t, "groups", func() (bool, string) {
		groups, err := n.Groups(`filter="a b.c"="1"`)
		return err == nil && len(groups) == 1 && len(groups[0].Alerts) == 1, "want one group with one alert"
	})
}

func TestCannotAddUTF8AlertsInClassicMode(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{}), Flags: []string{testkit.ClassicMode}})
	good := testkit.A("alertname", "good")
	for what, bad := range map[string]testkit.Alert{
		"a label's name":       testkit.A("alertname", "x", "größe", "XL"),
		"an annotation's name": testkit.A("alertname", "x").Annotate("a b", "c"),
	} {
		r := n.PostAlerts(bad.API(time.Now()), good.API(time.Now()))
		want := "invalid label set"
		if len(bad.Annotations) > 0 {
			want = "invalid annotation"
		}
		if r.Code != http.StatusBadRequest || !strings.Contains(r.Body, want) {
			t.Errorf("POST with UTF-8 in %s: %v, want 400 with %q", what, r, want)
		}
	}
	// The valid alert of each batch was stored.
	if list, err := n.Alerts(); err != nil || len(list) != 1 || list[0].Labels["alertname"] != "good" {
		t.Errorf("alerts: %v %v, want the good one only", list, err)
	}
}

func TestAddUTF8Silences(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 27, utf8Names)
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{wait: "1ms"})})
	mute := testkit.NewSilence("größe 😀", "X|L", time.Minute)
	mute.Matchers[0].IsRegex = true
	id := n.MustSilence(t, mute)
	if s, err := n.Silence(id); err != nil || s.Matchers[0].Name != "größe 😀" || s.Matchers[0].Value != "X|L" {
		t.Errorf("the silence reads back as %+v (%v), want its matcher unchanged", s, err)
	}
	if list, err := n.Silences(`filter="größe 😀"=~"X|L"`); err != nil || len(list) != 1 {
		t.Errorf("silences with that matcher: %v %v, want one", list, err)
	}
	if r := n.PostAlerts(testkit.A("alertname", "x", "größe 😀", "L").API(time.Now())); r.Code != http.StatusOK {
		t.Fatalf("POST alerts: %v", r)
	}
	checkNow(t, "silenced alerts", func() (bool, string) {
		list, err := n.Alerts("active=false")
		return err == nil && len(list) == 1 && slices.Equal(list[0].Status.SilencedBy, []string{id}), "the alert is not silenced"
	})
}

func TestCannotAddUTF8SilencesInClassicMode(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{}), Flags: []string{testkit.ClassicMode}})
	_, r := n.PutSilence(testkit.NewSilence("größe", "XL", time.Minute))
	want := "invalid silence: invalid label matcher"
	if testkit.UnderTest(t).OlderThan(27) {
		want = "silence invalid: invalid label matcher"
	}
	if r.Code != http.StatusBadRequest || !strings.Contains(r.Body, want) {
		t.Errorf("POST silence: %v, want 400 with %q", r, want)
	}
	if list, err := n.Silences(); err != nil || len(list) != 0 {
		t.Errorf("silences: %v %v, want none", list, err)
	}
}

func TestSendAlertsToUTF8Route(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 27, utf8Names)
	hook, far := testkit.NewSink(t, "hook"), testkit.NewSink(t, "far")
	s := singleNode(t, config(hook, routing{
		groupBy:       "['größe', '😀']",
		route:         "routes:\n- matchers: ['\"größe\"=~\"X.*\"']\n  receiver: far ☎\n",
		extraSections: "- name: far ☎\n  webhook_configs:\n  - url: " + far.URL + "\n",
	}))
	a := testkit.A("größe", "XL", "😀", "yes", "alertname", "x").From(1)
	b := testkit.A("größe", "S", "alertname", "x").From(1)
	s.Post(1, a, b)
	s.Want(far, 2, 2+slack, testkit.Notification{
		Firing: []testkit.Alert{a}, Group: group("größe", "XL", "😀", "yes"), Receiver: "far ☎",
		Key: `{}/{größe=~"X.*"}:{größe="XL", 😀="yes"}`,
	})
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{b}, Group: group("größe", "S")})
	s.Run(3.5)
}
