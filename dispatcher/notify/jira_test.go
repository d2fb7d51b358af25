package notify_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"tocsin/fsm/model"
)

// jiraProject is a Jira whose search does not find new issues.
type jiraProject struct {
	// open has an element for each issue.
	open []bool
	// refuses returns the field that makes a request fail, if any.
	refuses func(request, body string) string
	// last is the body of the last accepted write to an issue.
	last string
	// found is the search result.
	found string
}

func (p *jiraProject) serve(w http.ResponseWriter, r *http.Request, body string) {
	path := r.URL.Path[len("/rest/api/2/"):]
	if field := p.refuses(r.Method+" "+path, body); field != "" {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"errors":{%q:"refused"}}`, field)
		return
	}
	var n int
	_, _ = fmt.Sscanf(path, "issue/OPS-%d", &n)
	switch transitions := strings.HasSuffix(path, "transitions"); {
	case path == "search":
		fmt.Fprintf(w, `{"issues":[%s]}`, p.found)
	case path == "issue":
		p.open, p.last = append(p.open, true), body
		fmt.Fprintf(w, `{"key":"OPS-%d"}`, len(p.open)-1)
	case transitions && r.Method == http.MethodGet:
		fmt.Fprint(w, `{"transitions":[{"id":"close","name":"Done"},{"id":"open","name":"Reopen"}]}`)
	case transitions:
		p.open[n] = strings.Contains(body, "open")
	case r.Method == http.MethodGet:
		fmt.Fprintf(w, `{"key":"OPS-%d","fields":{"status":{"statusCategory":{"key":%q}}}}`, n, map[bool]string{true: "new", false: "done"}[p.open[n]])
	case p.open[n]:
		p.last = body
	default:
		w.WriteHeader(http.StatusBadRequest)
	}
}

func jiraSends(t *testing.T, version int, request, part string) (*jiraProject, *groupSends) {
	p := &jiraProject{refuses: func(r, body string) string {
		if request != "" && strings.HasPrefix(r, request) && strings.Contains(body, part) {
			return cmp.Or(part, "summary")
		}
		return ""
	}}
	return p, newGroupSends(t, fmt.Sprintf(`jira_configs: [{api_url: 'https://jira/rest/api/%d', project: OPS, issue_type: Bug,
 labels: ['{{ .CommonLabels.severity }}'], fields: {team: db}, resolve_transition: Done, reopen_transition: Reopen, reopen_duration: 1h`, version), p.serve)
}

func TestJiraOpensAndCloses(t *testing.T) {
	for name, c := range map[string]struct {
		request, part string
		// issues is the number of issues after a new alert, and again the number after the group
		// has fired a second time.
		issues, again int
	}{
		"search lags":    {"", "", 1, 1},
		"search refused": {"POST search", "", 1, 1},
		"field refused":  {"P", "team", 1, 1},
		"edits refused":  {"PUT", "", 2, 2},
		"reopen refused": {"POST issue/", `"open"`, 1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			p, s := jiraSends(t, 2, c.request, c.part)
			s.send(model.ReasonFirst, "warning")
			s.send(model.ReasonNewAlerts, "critical")
			s.send(model.ReasonRepeat, "critical")
			s.send(model.ReasonAllResolved, "critical")
			if len(p.open) != c.issues || slices.Contains(p.open, true) {
				t.Fatalf("open after the resolve = %v, want %d closed issues", p.open, c.issues)
			}
			s.send(model.ReasonFirst, "critical")
			if len(p.open) != c.again || !p.open[c.again-1] {
				t.Errorf("open after firing again = %v, want %d issues", p.open, c.again)
			}
		})
	}
}

func TestJiraClosesDuplicates(t *testing.T) {
	p, s := jiraSends(t, 2, "", "")
	s.send(model.ReasonFirst, "warning")
	s.data = nil // the response was lost
	s.send(model.ReasonFirst, "warning")
	p.found = `{"key":"OPS-0"},{"key":"OPS-1"}`
	if s.send(model.ReasonAllResolved, "warning"); !slices.Equal(p.open, []bool{false, false}) {
		t.Errorf("open = %v, want two closed issues", p.open)
	}
}

func TestJiraEditsOnlyManagedFields(t *testing.T) {
	p, s := jiraSends(t, 3, "", "")
	s.send(model.ReasonFirst, "warning")
	for _, c := range []struct{ severity, fields, update string }{
		{"warning", "description summary", ""},
		{"critical", "description priority summary", `{"labels":[{"add":"critical"},{"remove":"warning"}]}`},
	} {
		s.send(model.ReasonNewAlerts, c.severity)
		var edit struct {
			Fields map[string]json.RawMessage
			Update json.RawMessage
		}
		if err := json.Unmarshal([]byte(p.last), &edit); err != nil {
			t.Fatal(err)
		}
		got := strings.Join(slices.Sorted(maps.Keys(edit.Fields)), " ")
		if got != c.fields || string(edit.Update) != c.update || !strings.Contains(string(edit.Fields["description"]), `"type":"doc"`) {
			t.Errorf("%s: edit = %s", c.severity, p.last)
		}
	}
}
