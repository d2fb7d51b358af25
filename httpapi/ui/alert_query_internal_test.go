package ui

import (
	"net/url"
	"testing"

	"tocsin/dispatcher/alert/alerttest"
	"tocsin/dispatcher/match"
)

func TestSuggestedMatchersCanBePasted(t *testing.T) {
	for _, name := range append(alerttest.AwkwardTexts(), "plain") {
		for _, value := range alerttest.AwkwardTexts() {
			text := match.EqualText(name, value)
			search := parseAlertQuery(url.Values{"q": {text + " job=a"}})
			if want := text + `,job="a"`; search.Matchers != want {
				t.Errorf("the search has the matchers %q, want %q: %s", search.Matchers, want, search.Problem)
			}
			ms, err := parseFormMatchers([]string{search.Matchers})
			if len(ms) != 2 || ms[0].Name != name || ms[0].Value != value {
				t.Errorf("parseFormMatchers(%q) = %v, %v", search.Matchers, ms, err)
			}
		}
	}
}

func TestSearchAndFormTakeSelectors(t *testing.T) {
	for text, want := range map[string]string{
		`{job="node", instance="db1"}`:      `job="node",instance="db1"`,
		`Down{job="node"}`:                  `alertname="Down",job="node"`,
		`{job!='node'}`:                     `job!="node"`,
		`cluster=eu AND team=db`:            `cluster="eu",team="db"`,
		`Down{}`:                            `alertname="Down"`,
		` Down{ job =~ "a{2}", }, env=prod`: `alertname="Down",job=~"a{2}",env="prod"`,
		`query="up{job=\"node\"}"`:          `query="up{job=\"node\"}"`,
	} {
		if search := parseAlertQuery(url.Values{"q": {text}}); search.Matchers != want {
			t.Errorf("the search for %s has the matchers %s, want %s: %s", text, search.Matchers, want, search.Problem)
		}
		if ms, err := parseFormMatchers([]string{text}); match.ListText(ms) != want {
			t.Errorf("parseFormMatchers(%s) = %v, %v; want %s", text, ms, err, want)
		}
	}
}

func TestSearchWithAndOr(t *testing.T) {
	search := func(text string) *alertQuery { return parseAlertQuery(url.Values{"q": {text}}) }
	if a := search("disk and team=db"); len(a.words) != 1 || len(a.typed) != 1 || a.Problem != "" {
		t.Errorf("got the words %q, the matchers %v and the problem %q; want one word and one matcher", a.words, a.typed, a.Problem)
	}
	if a := search("team=db OR team=ops"); a.Problem == "" {
		t.Errorf(`"or" between matchers is read as %q and %v, want an error`, a.words, a.typed)
	}
	if a := search("down or slow"); len(a.words) != 3 || a.Problem != "" {
		t.Errorf("a pasted summary has the words %q and the problem %q, want three words", a.words, a.Problem)
	}
}
