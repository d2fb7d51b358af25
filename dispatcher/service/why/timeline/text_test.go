package timeline

import (
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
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

func TestVerdictTextWithANameThatEndsInIn(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	v := Verdict{Summary: "ops failed", Detail: "escalated to check in", At: model.At(at), TimeSuffix: "ago"}
	if got, want := v.Text(at.Add(5*time.Minute)), "ops failed. Escalated to check in 5 min ago."; got != want {
		t.Errorf("Text() = %q, want %q", got, want)
	}
}

// The CLI reads verdicts from nodes of other releases, so the wording must stay.
func TestVerdictThatIsDue(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	v := Verdict{Summary: "ops failed", TimeSuffix: "ago"}
	v.SetDue("next try", at)
	if v.Detail != "next try in" || !v.IsDue() {
		t.Errorf("SetDue() gave %+v, want a due verdict with the detail \"next try in\"", v)
	}
}
