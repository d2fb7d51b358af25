//go:build system

package acceptance_test

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

const (
	rotationSetup = "rotations#set-up-a-rotation"
	startLayout   = "2006-01-02 15:04"
	exampleStart  = "2026-12-21 09:00, zone: Europe/Berlin"
)

// followRotations sets up the rotations of the help topic. ann's shift began at start, an hour ago.
// The people have plain webhooks; TestHelpRotationsPush covers ntfy.
func followRotations(t *testing.T) (d *deployment, start time.Time) {
	t.Helper()
	start = time.Now().UTC().Add(-time.Hour).Truncate(time.Minute)
	pushes := regexp.MustCompile(`      - name: ann\n(?:    .*\n)+`).FindString(topicText(t, "rotations"))
	const webhooks = `      - {name: ann, webhook_configs: [{url: "https://hooks.example.com/ann"}]}
      - {name: bob, webhook_configs: [{url: "https://hooks.example.com/bob"}]}
      - {name: cem, webhook_configs: [{url: "https://hooks.example.com/cem"}]}
`
	d = followTopic(t, rotationSetup, pushes, webhooks, exampleStart, start.Format(startLayout))
	d.install(strings.Fields(allNodes))
	return d, start
}

// rotationFiles returns the topic's configuration files by name, with short group timers.
func rotationFiles(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	text := exampleWait.ReplaceAllString(topicText(t, rotationSetup), "$1: 1s")
	for _, m := range example.FindAllStringSubmatch(text, -1) {
		if m[1] != "" {
			files[m[1]] = strings.ReplaceAll("\n"+m[3], "\n    ", "\n")[1:]
		}
	}
	return files
}

// TestHelpRotationsPush runs the topic's files against a real ntfy server. Both people are reminded,
// and the link in the escalation acknowledges the alert.
func TestHelpRotationsPush(t *testing.T) {
	t.Parallel()
	ntfy := testkit.StartNtfy(t)
	start := time.Now().UTC().Add(-time.Hour).Format(startLayout)
	n := startWithPhoneFiles(t, rotationFiles(t), "https://ntfy.example.com", ntfy.Base, exampleStart, start,
		"repeat_interval: 5m", "repeat_interval: 2s", "after: 15m", "after: 3s")
	checkCommand(t, n, true, "alert add DiskFull")
	var link string
	for _, person := range []string{"ann", "cem"} {
		var pushes []phoneMessage
		if !testkit.Eventually(waitTimeout, 100*time.Millisecond, func() bool {
			pushes = slices.DeleteFunc(listPushes(ntfy, person), func(m phoneMessage) bool { return !strings.Contains(m.Title, "DiskFull") })
			return len(pushes) > 1
		}) {
			t.Fatalf("%s got %+v, want a notification and a reminder", person, pushes)
		}
		link = pushes[0].Click
		if !strings.Contains(link, "/tap?t=") {
			t.Fatalf("%s got the link %q, want a signed one", person, link)
		}
	}
	u, err := url.Parse(link)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.PostForm(n.Base+u.RequestURI(), u.Query())
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	checkCommand(t, n, true, "why DiskFull", "cem is on it")
}

// TestHelpRotations runs the commands of the topic during ann's shift. It then checks that an
// override and its end reach the right people.
func TestHelpRotations(t *testing.T) {
	t.Parallel()
	d, _ := followRotations(t)
	var id string
	for _, m := range regexp.MustCompile(`(?m)^    \$ (.+)`).FindAllStringSubmatch(topicText(t, "rotations"), -1) {
		line := m[1]
		switch {
		case strings.HasPrefix(line, "tocsin why"):
			d.awaitNotification("ann", "DiskFull", "firing")
			checkAlertOutlastsTimers(t, d.nodes["node1"])
		case strings.HasPrefix(line, "tocsin oncall end"):
			line = "tocsin oncall end " + id[:4]
		}
		out, err := d.run("node1", line)
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
		if strings.HasPrefix(line, "tocsin oncall override") {
			id = out
			d.awaitOutput("node2", "tocsin oncall", "ops bob (for ann)")
			d.clusters["node"].Post(t, firingAlert("Covered"))
			d.awaitNotification("bob", "Covered", "firing")
		}
	}
	d.awaitNotification("ann", "Covered", "firing")
	if got := d.messages("bob", "DiskFull", "firing"); len(got) > 0 {
		t.Errorf("bob got %v, want nothing about an acknowledged alert", got)
	}
	d.awaitOutput("node3", "tocsin why Covered", "Escalates to")
}

// checkAlertOutlastsTimers checks that the topic's test alert fires until the second person has been
// reminded. It reads the timers from the topic, because the nodes run with shorter ones.
func checkAlertOutlastsTimers(t *testing.T, n *testkit.Node) {
	t.Helper()
	var need time.Duration
	for _, key := range []string{"group_wait", "after", "repeat_interval", "group_interval"} {
		timer, err := time.ParseDuration(regexp.MustCompile(key + `: (\w+)`).FindStringSubmatch(topicText(t, rotationSetup))[1])
		if err != nil {
			t.Fatal(err)
		}
		need += timer
	}
	var alerts []struct{ EndsAt time.Time }
	if err := n.DoJSON(t.Context(), http.MethodGet, "/api/v2/alerts?filter=alertname%3DDiskFull", nil, &alerts); err != nil {
		t.Fatal(err)
	}
	if len(alerts) != 1 || time.Until(alerts[0].EndsAt) < need {
		t.Errorf("got the alerts %+v, want one that fires for at least %v", alerts, need)
	}
}

// TestHandoverDuringIncident lets a shift end while alerts are firing and a node is down. The next
// member gets the alert that is not acknowledged, and both get its resolved notification.
func TestHandoverDuringIncident(t *testing.T) {
	t.Parallel()
	d, start := followRotations(t)
	c := d.clusters["node"]
	c.Post(t, firingAlert("Open"), firingAlert("Taken"))
	d.awaitNotification("ann", "Open", "firing")
	d.awaitNotification("ann", "Taken", "firing")
	d.mustRun("node2", "tocsin ack Taken")

	// Shorten ann's shift so that it ends in a few seconds.
	shift := time.Since(start).Truncate(time.Second) + 6*time.Second
	d.write("node", "tocsin.yml", fmt.Sprintf("receivers: {ops: {rotation: {members: [ann, bob, cem], start: %s, shift: %v}}}", start.Format(startLayout), shift))
	if r := d.nodes["node1"].HTTPReload(); r.Code != http.StatusOK {
		t.Fatalf("reload: %v", r)
	}
	d.nodes["node1"].Kill()

	d.awaitNotification("bob", "Open", "firing")
	if early := time.Until(start.Add(shift)); early > 0 {
		t.Errorf("bob was notified %v before the handover", early)
	}
	d.awaitOutput("node3", "tocsin oncall", "ops bob")
	c.Post(t, resolvedAlert("Open"), resolvedAlert("Taken"))
	d.awaitNotification("ann", "Open", "resolved")
	d.awaitNotification("ann", "Taken", "resolved")
	d.awaitNotification("bob", "Open", "resolved")
	if bob, cem := d.messages("bob", "Taken", "firing"), d.sinks["cem"].Accepted(); len(bob)+len(cem) > 0 {
		t.Errorf("bob got %d notifications of the acknowledged alert and cem got %d, want none", len(bob), len(cem))
	}
}
