package cli

import (
	"strings"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

func TestBootstrapDoesNotOpenTheAPI(t *testing.T) {
	const closed, open = "access: {anonymous: viewer}", "access: {anonymous: operator}"
	for _, c := range []struct {
		name, saved, own string
		// role is the resulting anonymous role. refusal is part of the error without the flag.
		role, refusal string
	}{
		{name: "never closed", own: "time_zone: UTC", role: "operator"},
		{name: "closed backup", saved: closed, own: open, role: "viewer"},
		{name: "closed since the backup", own: closed, role: "operator", refusal: "tocsin.yml, the backup gives anonymous requests the role operator"},
		{name: "closed further since the backup", saved: closed, own: "access: {anonymous: none}", role: "viewer", refusal: "the role viewer"},
		{name: "same role", saved: closed, own: closed, role: "viewer"},
	} {
		log := fsmtest.NewLog(t)
		log.Bootstrap("c1")
		v := (&model.ConfigVersion{YAML: []byte("route: {}"), Tocsin: []byte(c.saved)}).Texts()
		log.MustApply(command.PutConfig{Token: model.Token{1}, Version: *v})
		own := []byte(c.own)
		_, err := checkBootstrapAccess(t.Context(), log.Machine.View(), own, false)
		if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: got error %v, want %q", c.name, err, c.refusal)
		}
		if role, err := checkBootstrapAccess(t.Context(), log.Machine.View(), own, true); err != nil || role != c.role {
			t.Errorf("%s, with the flag: got %q, %v; want %q", c.name, role, err, c.role)
		}
	}
}
