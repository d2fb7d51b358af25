package ui

import (
	"regexp"
	"testing"
)

// The browser tests run a current Chromium, so they cannot notice what breaks in Firefox 115.
func TestAssetsAvoidFeaturesThatOldBrowsersLack(t *testing.T) {
	t.Parallel()
	features := map[string]*regexp.Regexp{
		"light-dark()":                       regexp.MustCompile(`light-dark\(`),
		"a popover":                          regexp.MustCompile(`(?i)popover`),
		"@starting-style":                    regexp.MustCompile(`@starting-style`),
		"an ARIA property":                   regexp.MustCompile(`\.aria[A-Z]\w+`),
		":has() in a script":                 regexp.MustCompile(`\("[^"\n]*:has\(`),
		":has() to show an element":          regexp.MustCompile(`:has\([^{}]*\{[^}]*display: (block|flex|grid)`),
		":has() for the pane or a selection": regexp.MustCompile(`:has\((#pane|\.pick)`),
	}
	files, err := web.ReadDir("web")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		content, err := web.ReadFile("web/" + file.Name())
		if err != nil {
			t.Fatal(err)
		}
		for name, pattern := range features {
			if got := pattern.Find(content); got != nil {
				t.Errorf("%s uses %s: got %q, want only what works in Firefox 115", file.Name(), name, got)
			}
		}
	}
}
