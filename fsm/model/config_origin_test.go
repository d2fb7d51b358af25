package model_test

import (
	"testing"

	"tocsin/fsm/model"
)

// Logs and backups contain these texts, and nodes of other releases read them.
func TestStoredOriginOfAVersion(t *testing.T) {
	for atStart, comment := range map[bool]string{false: "reload of am.yml", true: "start with am.yml"} {
		var v model.ConfigVersion
		v.SetFromReload("n1", "am.yml", atStart)
		if v.Author != "file of n1" || v.Comment != comment {
			t.Errorf("SetFromReload(atStart: %t) wrote %q and %q, want \"file of n1\" and %q", atStart, v.Author, v.Comment, comment)
		}
	}
	for _, c := range []struct {
		author, comment string
		want            bool
	}{
		{"file of n1", "reload of alertmanager.yml", true},
		{"file of n1", "start with tocsin.yml", true},
		{"file of n1", "the configuration file of the first node", false},
		{"file of n1", "imported from cluster 1a2b", false},
		{"ann (token:ci)", "reload of alertmanager.yml", false},
		{model.Actor{Name: "unix:0"}.ConfigAuthor("file of n1"), "reload of alertmanager.yml", false},
		{model.Actor{Name: "token:ci"}.ConfigAuthor("file of"), "reload of alertmanager.yml", false},
		{model.Actor{Name: "token:ci"}.ConfigAuthor("file of n1"), "reload of alertmanager.yml", false},
	} {
		if v := (model.ConfigVersion{Author: c.author, Comment: c.comment}); v.IsFromReload() != c.want {
			t.Errorf("author %q, comment %q: IsFromReload() = %t, want %t", c.author, c.comment, !c.want, c.want)
		}
	}
}
