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
