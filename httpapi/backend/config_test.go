package backend_test

import (
	"os"
	"strings"
	"testing"

	"tocsin/httpapi/backend"
)

func TestAlertmanagerVersionMatchesGoMod(t *testing.T) {
	mod, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if want := "github.com/prometheus/alertmanager v" + backend.AlertmanagerVersion + "\n"; !strings.Contains(string(mod), want) {
		t.Errorf("go.mod does not require Alertmanager v%s, which is AlertmanagerVersion", backend.AlertmanagerVersion)
	}
}
