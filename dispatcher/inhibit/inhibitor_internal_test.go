package inhibit

import (
	"bytes"
	"strings"
	"testing"

	"tocsin/dispatcher/alert"
)

func TestRulesDoNotCopyLongValues(t *testing.T) {
	r := rule{equal: []string{"x"}}
	key := func(end string) []byte {
		return r.appendKey(nil, alert.NewLabels(map[string]string{"x": strings.Repeat("a", 100_000) + end}))
	}
	if one := key("1"); len(one) > 100 || !bytes.Equal(one, key("1")) || bytes.Equal(one, key("2")) {
		t.Errorf("key has %d bytes (%.100q), want a short key that differs only if the values do", len(one), one)
	}
}
