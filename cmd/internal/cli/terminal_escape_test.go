package cli_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"
)

// Anyone who can post alerts could otherwise control the reader's terminal. The JSON output must
// still decode to the original text.
func TestOutputEscapesControlCharacters(t *testing.T) {
	const wire, text = `a\u001b[2J\u001b]0;t\u0007\u009b2J\u007f\u202e\rü`, "a\x1b[2J\x1b]0;t\a\u009b2J\x7f\u202e\rü"
	hostile := strings.NewReplacer("db1", wire, "is full", wire, "ada", wire, "new disk", wire)
	n := newFakeNode(t, map[string]response{
		"GET /api/v2/alerts":        {body: hostile.Replace(twoAlerts)},
		"GET /api/v2/alerts/groups": {body: "[]"},
		"GET /api/v2/silences":      {body: hostile.Replace(twoSilences)},
		"GET /api/tocsin/v1/status": {code: 500, body: `"` + wire + `"`},
	})
	for _, command := range []string{"alert", "silence", "status"} {
		for _, output := range []string{"table", "json"} {
			args := []string{command, "query", "-o", output}
			if command == "status" {
				args = []string{command, "-o", output}
			}
			got := n.run(args...)
			printed := got.out + got.err
			if i := strings.IndexFunc(printed, func(r rune) bool { return (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) && r != '\n' }); i >= 0 || !strings.Contains(printed, `a\u001b[2J`) {
				t.Errorf("%v: %q, want all control characters escaped", args, printed)
			}
			if output == "json" && command == "silence" {
				var silences []struct{ CreatedBy string }
				if err := json.Unmarshal([]byte(got.out), &silences); err != nil || silences[0].CreatedBy != text {
					t.Errorf("%v: %v, %q; want the original text after decoding", args, err, got.out)
				}
			}
		}
	}
}

func TestLabelCannotForgeALine(t *testing.T) {
	n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/notes": {body: `{"id": "n1", "about": "Disk\nFull"}`}})
	if got, want := n.run("note", "add", "Disk", "-c", "x").err, "Added a note to the group of Disk Full\n"; got != want {
		t.Errorf("note add printed %q, want %q", got, want)
	}
}

func TestEscapesKeepColumnsAligned(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/notes": {body: `{"notes": [{"id": "n1", "about": "a\u001b", "text": "one"}, {"id": "n2", "about": "b", "text": "two"}]}`},
	})
	lines := strings.Split(n.run("note", "list").out, "\n")
	if len(lines) < 3 || !strings.HasSuffix(lines[1], "one") || len(lines[1]) != len(lines[2]) {
		t.Errorf("note list printed %q, want two rows of the same width", lines)
	}
}
