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
	for arg, isRefused := range map[string]bool{
		`instance=db1:9100 DiskFull`: true, `job=node Watchdog`: true, `instance="db1:9100 DiskFull"`: false,
		`summary=disk is full`: false, `service=Azure DevOps`: false, `alertname=disk Full`: false, `disk Full`: false,
		`app=iOS App`: false, `city=Östra Torp`: false,
	} {
		if err := check(arg); (err != nil) != isRefused {
			t.Errorf("%s: CheckSeparators() = %v, want an error: %t", arg, err, isRefused)
		}
	}
	if ms, _, err := match.ParseArgs([]string{"instance=db1:9100", "DiskFull"}); err == nil {
		t.Errorf("a name after a matcher is read as %v, want an error", ms)
	}
	if printed := match.ShellArg("hosts", "db1,"); check(strings.Trim(printed, "'")) != nil {
		t.Errorf("ShellArg() = %s, which a command refuses", printed)
	}
}
