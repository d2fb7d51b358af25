package match_test

import (
	"fmt"
	"strings"
	"testing"

	"tocsin/dispatcher/match"
)

func TestTypedMatchers(t *testing.T) {
	for _, c := range []struct {
		typed, want string
		hasHint     bool
	}{
		{`cluster='prod-eu1'`, `cluster="prod-eu1"`, true},
		{`cluster != “prod eu1” a=„b“ c=‘d’`, `cluster!="prod eu1",a="b",c="d"`, true},
		{`cluster==prod a == "b"`, `cluster="prod",a="b"`, true},
		{`team=db;severity=critical; a='b';c="d";e=f`, `team="db",severity="critical",a="b",c="d",e="f"`, true},
		{`a=~'b\.c'`, `a=~"b\\.c"`, true},
		{`a=“b`, `a="“b"`, true},
		{`a="b='c';d==e"`, `a="b='c';d==e"`, false},
		{`cluster=eu and team=db AND a="b" && c='d', and e=f`, `cluster="eu",team="db",a="b",c="d",e="f"`, true},
		{`a="b and c=d"`, `a="b and c=d"`, false},
		{`a=and b=or`, `a="and",b="or"`, false},
		{`a=b;c`, `a="b;c"`, false},
		{`a=up==0`, `a="up==0"`, false},
		{`a=it's b=it's`, `a="it's",b="it's"`, false},
		{`a='b'c`, `a="'b'c"`, false},
		{`Down{a="b"} c="d e" , `, `alertname="Down",a="b",c="d e"`, false},
	} {
		ms, err := match.ParseTyped([]string{c.typed})
		hints := match.TypingHints(ms, c.typed)
		if got := match.ListText(ms); err != nil || got != c.want || (len(hints) > 0) != c.hasHint {
			t.Errorf("%s: got %s, %v with the hints %q; want %s, and a hint: %t", c.typed, got, err, hints, c.want, c.hasHint)
		}
	}
}

func TestWordsThatJoinMatchersAreNoValues(t *testing.T) {
	for typed, want := range map[string]string{
		`a=b or c=d`: `"or" has no meaning`, `a!~"b" OR c=d`: `"or" has no meaning`, `a=b || a=c`: `"or" has no meaning`, `a=b or c`: `"or" has no meaning`,
		`a=b and`: `on each side`, `Down and a=b`: `on each side`, `a=b and Down`: `on each side`, `a=b c and d=e`: `on each side`,
		`a=b:9100 Down`: `name first`, `a="b" Down`: `name first`, `a=b, Down`: `name first`, `a!=b Down c=d`: `name first`,
	} {
		if ms, err := match.ParseTyped([]string{typed}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, %v; want an error with %q", typed, ms, err, want)
		}
	}
}

func TestHintAtPattern(t *testing.T) {
	for typed, want := range map[string]string{
		`a=b|c`: `a=~"b|c"`, `a="host-*"`: `a=~"host-.*"`, `a!=db.*`: `a!~"db.*"`, `a=~b|c`: "", `a="up * 2"`: "", `a=b.c`: "",
	} {
		ms, err := match.ParseTyped([]string{typed})
		if _, got, _ := strings.Cut(strings.Join(match.TypingHints(ms, typed), ""), "write "); err != nil || got != want {
			t.Errorf("%s: the hint suggests %q (%v), want %q", typed, got, err, want)
		}
	}
}

func TestConflict(t *testing.T) {
	for typed, want := range map[string]string{
		`a=b c=d a=c`:         `write a=~"b|c"`,
		`a=~"b|c" a=d.e`:      `write a=~"b|c|d\\.e"`,
		`a=~db.* a=~web.*`:    `write a=~"db.*|web.*"`,
		`a=b a!=b`:            "remove or change one",
		`a=~"b|c" a!=b a!=c`:  "remove or change one",
		`a="" a=~.+`:          `write a=~"|.+"`,
		`a=b a=b`:             "",
		`a=b c=d`:             "",
		`a=~"b|c" a!=b`:       "",
		`a=~db.* a=~db1.*`:    "",
		`a!=b a!=c`:           "",
		`a=db1 a=~"db[0-9]+"`: "",
	} {
		ms, err := match.ParseTyped([]string{typed})
		if err != nil {
			t.Fatal(err)
		}
		if err := match.Conflict(ms); (err == nil) != (want == "") || err != nil && !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", typed, err, want)
		}
	}
}

func TestParseKeepsAlertmanagersSyntax(t *testing.T) {
	for _, value := range []string{`'prod'`, `“prod”`, `=prod`, `db;severity=critical`} {
		if ms, err := match.Parse([]string{"a=" + value}); len(ms) != 1 || ms[0].Value != value {
			t.Errorf("Parse(a=%s) = %v, %v; want that value", value, ms, err)
		}
	}
}

func TestTextIsReadBack(t *testing.T) {
	for _, value := range []string{"a\rb", "a\r\n", "a\x00\\r\"", `'a'`, `“a”`, `=a`, `a;b=c`} {
		text := match.EqualText("name", value)
		ms, err := match.ParseTyped([]string{text})
		if len(ms) != 1 || ms[0].Name != "name" || ms[0].Value != value || strings.ContainsAny(text, "\r\n\x00") {
			t.Errorf("value %q: %q is read as %v, %v", value, text, ms, err)
		}
	}
}

func TestMissingQuote(t *testing.T) {
	for text, isMissing := range map[string]bool{
		`a="b`: true, `a="b\"`: true, `{a="b",c=~"d}`: true, `a="b,c="d"`: true, `a="b"c"d"`: false, `a=~"("`: false, `a=~"(\""`: false,
	} {
		if _, err := match.Parse([]string{text}); err == nil || strings.Contains(err.Error(), "a closing quote is missing") != isMissing {
			t.Errorf("Parse(%s) = %v, want an error, and missing quote = %v", text, err, isMissing)
		}
	}
}

func TestOneMatcherPerArgument(t *testing.T) {
	for arg, isValid := range map[string]bool{
		`job=node instance=db1`:    false,
		`job=node,instance=db1`:    false,
		`job=node;instance=db1`:    false,
		`env!=prod team=~db.*`:     false,
		`job="node instance=db1"`:  true,
		` job = node`:              true,
		`alertname=Disk is full`:   true,
		`Disk is full, again`:      true,
		`url=http://a.test/?b=c&d`: true,
	} {
		if ms, _, err := match.ParseArgs([]string{arg}); (err == nil) != isValid {
			t.Errorf("ParseArgs(%s) = %v, %v; want valid: %t", arg, ms, err, isValid)
		}
	}
}

func TestSelectors(t *testing.T) {
	const refused = "[]"
	for arg, want := range map[string]string{
		`{job="node", instance="db1"}`:           `[job="node" instance="db1"]`,
		`Down{job="node"}`:                       `[alertname="Down" job="node"]`,
		`env=='prod'`:                            `[env="prod"]`,
		`Down{}`:                                 `[alertname="Down"]`,
		`{}`:                                     `[alertname="{}"]`, // it must not select everything
		" {\n  a != b,\n  c!~\"\",\n}\n":         `[a!="b" c!~""]`,
		`{"host.name"=~"db{2,3}", a="}, b=\"c"}`: `[host.name=~"db{2,3}" a="}, b=\"c"]`,
		`query="up{job=\"node\"}"`:               `[query="up{job=\"node\"}"]`,
		`{job=node instance=db1}`:                refused,
		`{job= instance=db1}`:                    refused,
		`{job!='node', a=~'b\\.c'}`:              `[job!="node" a=~"b\\.c"]`,
		"{job=`node`}":                           `[job="node"]`,
		`ALERTS{alertname="Down"}`:               refused,
		`Down {job="node"}`:                      refused, // in the search, that is a word and a matcher
		`Down{job="node"`:                        refused,
		`up{job="node"} == 0`:                    refused,
		`{a="b"} or {a="c"}`:                     refused,
		`Disk full{job="node"}`:                  refused,
		`{job=~"("}`:                             refused,
	} {
		if ms, _, err := match.ParseArgs([]string{arg}); fmt.Sprint(ms) != want || (err != nil) != (want == refused) {
			t.Errorf("ParseArgs(%s) = %v, %v; want %s", arg, ms, err, want)
		}
	}
}

func TestSplitSearch(t *testing.T) {
	for text, want := range map[string]string{
		`job=db Disk`:             `["disk"] ["job=db"]`,
		`Down{a="b"} c='d e' "f"`: `["f"] ["alertname=\"Down\"" "a=\"b\"" "c=\"d e\""]`,
		`Down {a=~b{2}}`:          `["down"] ["a=~b{2}"]`,
	} {
		words, matchers := match.SplitSearch(text)
		if got := fmt.Sprintf("%q %q", words, matchers); got != want {
			t.Errorf("SplitSearch(%s) = %s, want %s", text, got, want)
		}
	}
}
