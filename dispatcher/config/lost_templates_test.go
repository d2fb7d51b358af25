package config_test

import (
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func TestLostTemplates(t *testing.T) {
	version := func(patterns string, names ...string) *model.ConfigVersion {
		v := &model.ConfigVersion{Rev: 7, YAML: []byte("templates: [" + patterns + "]\n")}
		for _, n := range names {
			v.Templates = append(v.Templates, model.ConfigFile{Name: n})
		}
		return v
	}
	before := version("t/*.tmpl, /usr/share/*.tmpl", "/usr/share/c.tmpl", "t/a.tmpl", "t/b.tmpl")
	for _, c := range []struct {
		v    *model.ConfigVersion
		want string
	}{
		{version("t/*.tmpl, /usr/share/*.tmpl", "/usr/share/c.tmpl"), "1:13: t/*.tmpl matches no file, but matches 2 in the active version 7;"},
		{version("/etc/am/t/*.tmpl"), "1:13: /etc/am/t/*.tmpl matches no file, but matches 2 in the active version 7"},
		{version("t/*.tmpl", "t/a.tmpl"), ""},
		{version(""), ""},
		{version("new/*.tmpl"), ""},
	} {
		got := config.LostTemplates("a.yml", "/etc/am", c.v, before)
		if c.want == "" && len(got) > 0 || c.want != "" && (len(got) != 1 || !strings.Contains(got[0].String(), c.want)) {
			t.Errorf("LostTemplates(%s) = %v, want %q", c.v.YAML, got, c.want)
		}
	}
	if got := config.LostTemplates("a.yml", "/etc/am", before, nil); got != nil {
		t.Errorf("LostTemplates() without a previous version = %v, want nil", got)
	}
}

func TestDeletedTemplatesAreNotLost(t *testing.T) {
	dir := writeFiles(t, map[string]string{"emptied/other": "", "kept/a.tmpl": ""})
	for _, c := range []struct {
		pattern, before string
		lost            bool
	}{
		{"emptied/*.tmpl", "emptied/a.tmpl", false},
		{dir + "/emptied/*.tmpl", "emptied/a.tmpl", false},
		{"emptied/*/*.tmpl", "emptied/team/a.tmpl", false},
		{"missing/*.tmpl", "missing/a.tmpl", true},
		{"kept/*.tmpl", "kept/a.tmpl", true}, // the version was read on another machine
	} {
		v := &model.ConfigVersion{YAML: []byte("templates: ['" + c.pattern + "']\n")}
		previous := &model.ConfigVersion{YAML: v.YAML, Templates: []model.ConfigFile{{Name: c.before}}}
		if got := config.LostTemplates("a.yml", dir, v, previous); (len(got) > 0) != c.lost {
			t.Errorf("LostTemplates(%s) = %v, want a problem: %v", c.pattern, got, c.lost)
		}
	}
}
