package config_test

import (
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
