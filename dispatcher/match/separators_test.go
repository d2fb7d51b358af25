package match_test

import (
	"strings"
	"testing"

	"tocsin/dispatcher/match"
)

func TestCheckSeparators(t *testing.T) {
	check := func(args ...string) error {
		t.Helper()
		ms, _, err := match.ParseArgs(args)
		if err != nil {
			t.Fatalf("ParseArgs(%q): %v", args, err)
		}
		return match.CheckSeparators(ms, args)
	}
	for line, isRefused := range map[string]bool{
		`env!=prod, team=db`: true, `job=node,`: true, `env!~prod|live, team=db`: true, `Down, job=node`: true,
		`tags=,web,prod,`: false, `tags=~.*,prod, job=a`: false, `x=~[^,]+`: false, `hosts="db1,"`: false,
		`hosts='db1,'`: false, `{a="b",c="d",}`: false, `a="f", c=d`: false,
	} {
		if err := check(strings.Fields(line)...); (err != nil) != isRefused {
			t.Errorf("%s: CheckSeparators() = %v, want an error: %t", line, err, isRefused)
		}
	}
	// The shell removes the quotes of site="dc1 Frankfurt".
	for _, value := range []string{"dc1 Frankfurt", "1 Critical", "5xx Errors", "東京 Tokyo", "db1:9100 DiskFull", "disk is full"} {
		args := []string{"site=" + value}
		ms, _, err := match.ParseArgs(args)
		if err != nil || len(ms) != 1 || ms[0].Value != value || check(args...) != nil {
			t.Errorf("%q: read as %v, with the errors %v and %v; want the whole value", args, ms, err, check(args...))
		}
	}
	if ms, _, err := match.ParseArgs([]string{"instance=db1:9100", "DiskFull"}); err == nil {
		t.Errorf("a name after a matcher is read as %v, want an error", ms)
	}
	if printed := match.ShellArg("hosts", "db1,"); check(strings.Trim(printed, "'")) != nil {
		t.Errorf("ShellArg() = %s, which a command refuses", printed)
	}
}
