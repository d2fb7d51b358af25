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
