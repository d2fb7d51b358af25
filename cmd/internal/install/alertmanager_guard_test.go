package install_test

import (
	"errors"
	"os"
	"slices"
	"testing"

	"tocsin/cmd/internal/install"
)

func TestEnabledAlertmanagers(t *testing.T) {
	const wants = install.UnitDir + "/multi-user.target.wants/"
	fake := newFakeMachine(t)
	m := &fake.machine
	expect := func(when string, want ...string) {
		t.Helper()
		if got := m.EnabledAlertmanagers(); !slices.Equal(got, want) {
			t.Errorf("%s: EnabledAlertmanagers() = %q, want %q", when, got, want)
		}
	}
	fake.write(wants+"alertmanager.service", "")
	fake.write(wants+"am.service", "")
	expect("without the node's service")
	fake.write(wants+install.UnitName, "")
	expect("with the node's service", "alertmanager.service")
	if _, err := install.GuardStep("am.service").Do(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	expect("after the replacement of another service", "alertmanager.service", "am.service")
	err := errors.Join(os.Symlink(os.DevNull, m.Path(install.UnitDir+"/alertmanager.service")),
		os.Symlink("removed", m.Path(wants+"prometheus-alertmanager.service")))
	if err != nil {
		t.Fatal(err)
	}
	expect("with a masked and a removed service", "am.service")
}
