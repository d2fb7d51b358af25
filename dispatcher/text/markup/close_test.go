package markup

import "testing"

func TestCutMarkupIsClosed(t *testing.T) {
	for start, want := range map[string]string{
		"<b>a</b> <pre><code>b":   "<b>a</b> <pre><code>b</code></pre>",
		`<b>a <a href="x?a&amp;b`: "<b>a </b>",
		"<i>a &am":                "<i>a </i>",
		"<b>a</":                  "<b>a</b>",
	} {
		if got := CloseHTML(start); got != want {
			t.Errorf("CloseHTML(%q) = %q, want %q", start, got, want)
		}
	}
	for start, want := range map[string]string{
		"*a* _b":                   "*a* _b_",
		"```\na_b *":               "```\na_b *```",
		"[a](http://x/a_b) [c](ht": "[a](http://x/a_b) ",
		`a\_b \`:                   `a\_b `,
		"[FIRING] *a_b* c":         "[FIRING] *a_b* c",
	} {
		if got := CloseMarkdown(start); got != want {
			t.Errorf("CloseMarkdown(%q) = %q, want %q", start, got, want)
		}
	}
}
