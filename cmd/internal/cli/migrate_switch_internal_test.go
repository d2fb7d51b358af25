package cli

import (
	"errors"
	"strings"
	"testing"
)

// A firewall rule for Alertmanager's user looks like a receiver that is down.
func TestUnreachableReceiverNamesTheNewUser(t *testing.T) {
	got := mayNotNotifyError(errors.New("connection refused")).Error()
	for _, want := range []string{"connection refused", "the user tocsin", "firewall", "Exchange only the program", "--accept unreachable"} {
		if !strings.Contains(got, want) {
			t.Errorf("the error is %q, want %q in it", got, want)
		}
	}
}
