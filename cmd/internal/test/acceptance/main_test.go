//go:build system

package acceptance_test

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Main(m)) }

// slack is the number of seconds by which a notification may be late. Notifications are due
// immediately, but a busy two-core machine needs some tolerance.
const slack = 0.8

// routing holds the parts of a configuration that tests vary.
type routing struct {
	groupBy                string // default [alertname]
	wait, interval, repeat string // default 1s, 1s, 1h
	route                  string // extra lines of the root route
	global                 string // the global section
	receiver               string // replaces the receiver's default webhook
	extraSections          string // extra top-level sections
}

// config returns a configuration whose receiver "hook" notifies sink.
func config(sink *testkit.Sink, r routing) string {
	var b strings.Builder
	if r.global != "" {
		fmt.Fprintf(&b, "global:\n%s", indent(r.global, 2))
	}
	fmt.Fprintf(&b, "route:\n  receiver: hook\n  group_by: %s\n  group_wait: %s\n  group_interval: %s\n  repeat_interval: %s\n",
		cmp.Or(r.groupBy, "[alertname]"), cmp.Or(r.wait, "1s"), cmp.Or(r.interval, "1s"), cmp.Or(r.repeat, "1h"))
	b.WriteString(indent(r.route, 2))
	b.WriteString("receivers:\n- name: hook\n")
	if r.receiver != "" {
		b.WriteString(indent(r.receiver, 2))
	} else {
		fmt.Fprintf(&b, "  webhook_configs:\n  - url: %s\n", sink.URL)
	}
	b.WriteString(indent(r.extraSections, 0))
	return b.String()
}

// indent prefixes each line of text with the given number of spaces.
func indent(text string, by int) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString(strings.Repeat(" ", by) + line)
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		b.WriteByte('\n')
	}
	return b.String()
}

// singleNode starts one node and returns an empty scenario for it.
func singleNode(t *testing.T, cfg string, flags ...string) *testkit.Scenario {
	t.Helper()
	return testkit.NewScenario(t, testkit.StartCluster(t, 1, testkit.NodeOptions{Config: cfg, Flags: flags}))
}

// group returns the labels for a list of alternating names and values.
func group(pairs ...string) map[string]string { return testkit.A(pairs...).Labels }

// reason returns text, or "" if the server is too old to report a notification's reason.
func reason(t *testing.T, text string) string {
	t.Helper()
	if testkit.UnderTest(t).OlderThan(30) {
		return ""
	}
	return text
}
