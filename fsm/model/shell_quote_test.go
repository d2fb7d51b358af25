package model_test

import (
	"os/exec"
	"strings"
	"testing"

	"tocsin/fsm/model"
)

func TestShellQuote(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip(err)
	}
	for _, text := range []string{
		"", "a=b", "a b", "a$(echo x)b", "a;echo x", "it's", `a\`, `"a"`, "*", "~", "{a,b}", "#a", "[::1]:9094", "größe",
		"`echo x`1", "a\necho x", "\\'\"`;echo x;'", "\x1b[2K\r",
	} {
		quoted := model.ShellQuote(text)
		if strings.ContainsAny(quoted, "`\n\r\x1b") {
			t.Errorf("ShellQuote(%q) = %q, want no backtick or control character", text, quoted)
		}
		got, err := exec.CommandContext(t.Context(), "bash", "-c", "printf '<%s>' "+quoted+" end").CombinedOutput()
		if want := "<" + text + "><end>"; err != nil || string(got) != want {
			t.Errorf("bash reads %s as %q (error: %v), want %q", quoted, got, err, want)
		}
	}
}
