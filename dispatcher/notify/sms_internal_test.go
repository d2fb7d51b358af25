package notify

import (
	"strings"
	"testing"
)

func TestSignedSMSNamesWhatBroke(t *testing.T) {
	const title, where = "An uplink has been above 90% of its capacity for ten minutes", "core-rt1, name=ge-0/0/1"
	link := "https://tocsin.example.com/tap?" + strings.Repeat("x", 60)
	for _, repeat := range []int{1, 20} {
		s := summary{state: "critical", title: strings.Repeat(title, repeat), where: where, ackURL: link, isSigned: true}
		got := s.shortText("", true)
		for _, want := range []string{title, where, link} {
			if !strings.Contains(got, want) {
				t.Errorf("title repeated %d times: the SMS %q lacks %q", repeat, got, want)
			}
		}
		if len(got) > 306 {
			t.Errorf("title repeated %d times: the SMS has %d characters, want at most the 306 of two segments", repeat, len(got))
		}
	}
}
