package cli

import (
	"maps"
	"strings"
	"testing"
)

func TestSuggestedLabelIsNoFlag(t *testing.T) {
	want := map[string]string{"--address": "http://attacker"}
	arg := strings.Trim(formatLabelArgs(want), "'")
	if strings.HasPrefix(arg, "-") {
		t.Errorf("formatLabelArgs() = %s, want no flag", arg)
	}
	if got, err := parseLabels([]string{arg}); !maps.Equal(got, want) {
		t.Errorf("parseLabels(%s) = %v, %v; want %v", arg, got, err, want)
	}
}
