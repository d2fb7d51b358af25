package wording_test

import (
	"strings"
	"testing"

	"tocsin/dispatcher/text/wording"
)

func TestCount(t *testing.T) {
	for _, c := range []struct {
		n          int
		noun, want string
	}{
		{0, "alert", "0 alerts"},
		{1, "entry", "1 entry"},
		{2, "entry", "2 entries"},
		{2, "day", "2 days"},
		{2, "address", "2 addresses"},
	} {
		if got := wording.Count(c.n, c.noun); got != c.want {
			t.Errorf("Count(%d, %q) = %q, want %q", c.n, c.noun, got, c.want)
		}
	}
}

func TestTruncate(t *testing.T) {
	for text, want := range map[string]string{
		"abcdef":  "abcdef",
		"abcdefg": "abc…",
		"äöüß":    "ä…",
		"a\xffb":  "ab",
	} {
		if got := wording.Truncate(text, 6); got != want {
			t.Errorf("Truncate(%q, 6) = %q, want %q", text, got, want)
		}
	}
}

func TestPlainText(t *testing.T) {
	for _, c := range []struct{ name, got, want string }{
		{"Thousands", wording.Thousands(999), "999"},
		{"Thousands", wording.Thousands(1234567), "1,234,567"},
		{"StripControls", wording.StripControls("a\nb\x1b\u009bc\u2028d\u202eü"), "a b  c dü"},
		{"Capitalize", wording.Capitalize("no quorum"), "No quorum"},
		{"Capitalize", wording.Capitalize("über"), "über"},
		{"Capitalize", wording.Capitalize(""), ""},
		{"AppendNew", strings.Join(wording.AppendNew(wording.AppendNew([]string{"b"}, "a"), "b"), " "), "b a"},
	} {
		if c.got != c.want {
			t.Errorf("%s() = %q, want %q", c.name, c.got, c.want)
		}
	}
}
