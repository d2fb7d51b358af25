package ui_test

import (
	"strings"
	"testing"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

func TestOnlyAdminsSeeTemplates(t *testing.T) {
	n := newNode()
	n.versions = []*model.ConfigVersion{
		{Rev: 2, YAML: []byte(routes)},
		{Rev: 1, YAML: []byte(routes), Templates: []model.ConfigFile{{Name: "keys.tmpl", Text: []byte("Hunter2")}}},
	}
	n.config = n.versions[0]
	for _, n.role = range []access.Role{access.Viewer, access.Operator, access.Admin} {
		for _, target := range []string{"/config", "/config?version=1"} {
			body := n.page(t, target).body
			if strings.Contains(body, "Hunter2") != (n.role == access.Admin) || !strings.Contains(body, "keys.tmpl") {
				t.Errorf("%s as %v: want the template's name, and its text only for an admin", target, n.role)
			}
		}
	}
}
