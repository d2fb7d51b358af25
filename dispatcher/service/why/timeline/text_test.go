package timeline

import (
	"strings"
	"testing"
)

func TestLongLabelDoesNotHideTheAnswer(t *testing.T) {
	var b strings.Builder
	wrap(&b, "  ", "big="+strings.Repeat("ü", 60_000)+" severity=critical")
	if got := b.String(); len([]rune(got)) > 2*maxWord || !strings.Contains(got, "severity=critical") || !strings.Contains(got, "ü…") {
		t.Errorf("wrap wrote %d characters (%.100s), want the long word truncated and the next word kept", len([]rune(got)), got)
	}
}

// A suggestion must survive being pasted, so no line ends inside it.
func TestCodeIsNotWrapped(t *testing.T) {
	const code = "`'pool=\"G1  Old Gen\"'`?"
	for n := range width {
		var b strings.Builder
		wrap(&b, "  ", strings.Repeat("x", n)+" Did you mean "+code)
		if !strings.Contains(b.String(), code) {
			t.Fatalf("wrap wrote %q, want %q in it", b.String(), code)
		}
	}
}
