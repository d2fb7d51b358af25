package timeline

import (
	"strings"
	"testing"
)

func TestLongLabelDoesNotHideTheAnswer(t *testing.T) {
	var b strings.Builder
	wrap(&b, "  ", "big="+strings.Repeat("ü", 60_000)+" severity=critical")
	if got := b.String(); len([]rune(got)) > 2*maxWord || !strings.Contains(got, "severity=critical") || !strings.Contains(got, "ü…") {
		t.Errorf("%d characters: %.100s", len([]rune(got)), got)
	}
}
