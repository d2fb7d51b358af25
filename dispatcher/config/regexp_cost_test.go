package config_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
)

func TestCostlyExpressions(t *testing.T) {
	costly := strings.Repeat(".{0,1000}", 600) + "z"
	text := fmt.Sprintf(`route:
  receiver: r
  routes:
    - matchers: ['a="b"', 'a=~"%[1]s"']
    - match_re: {a: "%[1]s"}
receivers: [{name: r}]
inhibit_rules:
  - source_matchers: ['a=~"%[1]s"']
    target_match_re:
      a: "%[1]s"
`, costly)
	problems := config.Check("c.yml", []byte(text))
	var lines []int
	for _, p := range problems {
		lines = append(lines, p.Line)
		if !strings.Contains(p.Message, "too costly to match") {
			t.Errorf("got problem %v, want only problems about costly expressions", p)
		}
	}
	if fmt.Sprint(lines) != "[4 5 8 10]" {
		t.Errorf("problems are in lines %v, want [4 5 8 10]", lines)
	}
}

func TestExpressionsThatAreCostlyToCompile(t *testing.T) {
	costly := "(?i)[" + strings.Repeat("B-𞥂", 40) + "]"
	for _, route := range []string{
		`match_re: {a: "` + costly + `"}`,
		`match_re: {a: "x)(` + costly + `"}`,
		`matchers: [!!binary ` + base64.StdEncoding.EncodeToString([]byte(`a=~"`+costly+`"`)) + `]`,
	} {
		problems := config.Check("c.yml", []byte("route: {receiver: r, routes: [{"+route+"}]}\nreceivers: [{name: r}]\n"))
		if len(problems) != 1 || !strings.Contains(problems[0].Message, "too costly") {
			t.Errorf("%.30s: got problems %.200v, want one about the cost", route, problems)
		}
	}
}
