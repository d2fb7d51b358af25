//go:build system

package acceptance_test

import (
	"html"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/cmd/tocsin/docs"
)

// TestHelpOnCall checks `tocsin help on-call`: amtool renders the template, the link leads to the
// group, and the note commands work.
func TestHelpOnCall(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "acknowledgements and notes")
	topic, err := docs.Find("on-call")
	if err != nil {
		t.Fatal(err)
	}
	hook := testkit.NewSink(t, "hook")
	a := newAmtool(t, config(hook, routing{}))
	a.node.PostAlerts(testkit.A("alertname", `Disk "a&b", full`, "instance", "db1").API(time.Now()), testkit.A("alertname", "Disk").API(time.Now()))
	if !hook.Await(2, time.Minute) {
		t.Fatal("the two alerts were not notified")
	}
	template, data := filepath.Join(a.home, "ack.tmpl"), filepath.Join(a.home, "data.json")
	for file, text := range map[string]string{
		template: regexp.MustCompile(`(?s)\{\{ define .*?\{\{- end }}`).FindString(topic.Text),
		data:     `{"receiver":"` + hook.Accepted()[0].Message.Receiver + `","groupLabels":{"alertname":"Disk \"a&b\", full"}}`,
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, kind := range []string{"text", "html"} {
		link := a.mustRun("template", "render", "--template.glob="+template, "--template.data="+data, "--template.type="+kind, `--template.text=<a href="{{ template "ack.url" . }}">`)
		link = html.UnescapeString(strings.Split(link, `"`)[1])
		if body := a.node.Get(link).Body; !strings.Contains(body, "Acknowledge 1 alert") || !strings.Contains(body, "a&amp;b") {
			t.Errorf("%s template: the link %s does not lead to the alert's acknowledgement form: %s", kind, link, body)
		}
	}

	id := tocsinAt(t, a.node, "note", "add", "instance=db1", "-c", "old WAL files")
	for _, args := range [][]string{{"why", "instance=db1"}, {"note", "list"}} {
		if out := tocsinAt(t, a.node, args...); !strings.Contains(out, "old WAL files") {
			t.Errorf("%v does not show the note: %s", args, out)
		}
	}
	tocsinAt(t, a.node, "note", "remove", id)
	if out := tocsinAt(t, a.node, "note", "list"); strings.Contains(out, id) {
		t.Errorf("the removed note is still listed: %s", out)
	}
}
