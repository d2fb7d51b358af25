package email

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// No folded line is too long or has only white space, and unfolding restores the words (RFC 5322).
func TestFoldedHeaders(t *testing.T) {
	piece := rapid.Custom(func(t *rapid.T) string {
		length := rapid.SampledFrom([]int{1, 2, 3, 40, 69, 77, 78, 80, 200, 1200}).Draw(t, "length")
		if text := rapid.SampledFrom([]string{"a", " ", "\t"}).Draw(t, "text"); text != "a" {
			return strings.Repeat(text, length)
		}
		return strings.Repeat("a", min(length, 80)) + " "
	})
	rapid.Check(t, func(t *rapid.T) {
		value := strings.Join(rapid.SliceOfN(piece, 1, 8).Draw(t, "pieces"), "")
		header := strings.TrimSuffix(formatHeader("Subject", value), "\r\n")
		for line := range strings.SplitSeq(header, "\r\n") {
			if strings.TrimSpace(line) == "" || len(line) > 998 {
				t.Fatalf("bad line %q in %q", line, header)
			}
		}
		if got, want := strings.Fields(strings.ReplaceAll(header, "\r\n", ""))[1:], strings.Fields(value); !slices.Equal(got, want) {
			t.Fatalf("unfolded words = %q, want %q", got, want)
		}
	})
}
