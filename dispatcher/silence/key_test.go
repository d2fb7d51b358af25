package silence_test

import (
	"strings"
	"testing"

	"tocsin/dispatcher/silence"
)

func TestValidateKey(t *testing.T) {
	for key, want := range map[string]bool{
		"deploy/db-1": true, strings.Repeat("é", 200): true, strings.Repeat("a", 201): false,
		"": false, "a b": false, "a\n": false, "a\u00a0b": false, "a\u200bb": false,
	} {
		if err := silence.ValidateKey(key); (err == nil) != want {
			t.Errorf("ValidateKey(%q) = %v, want valid = %t", key, err, want)
		}
	}
}
