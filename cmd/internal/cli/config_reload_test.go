package cli_test

import (
	"slices"
	"strings"
	"testing"

	"tocsin/cmd/internal/install"
)

// reloadOfTheUnit is the command that `systemctl reload tocsin` runs, without the
// program.
func reloadOfTheUnit(t *testing.T) []string {
	t.Helper()
	l := install.LocalLayout()
	files := install.Files(l, nil, nil)
	unit := files[slices.IndexFunc(files, func(f install.File) bool { return f.Path == l.UnitPath() })]
	for line := range strings.Lines(string(unit.Text)) {
		if args, ok := strings.CutPrefix(line, "ExecReload="+l.Binary+" "); ok {
			return strings.Fields(args)
		}
	}
	t.Fatal("the unit does not reload by the program, which can say what came of it")
	return nil
}

func TestReloadByTheUnit(t *testing.T) {
	args := reloadOfTheUnit(t)
	for _, c := range []struct {
		answer answer
		code   int
		want   string
	}{
		{answer{}, 0, "the node runs what its configuration file says\n"},
		{answer{code: 500, body: "failed to reload config: /etc/a.yml:3:5: no such receiver\n"}, 1, "tocsin: /etc/a.yml:3:5: no such receiver\n"},
		{answer{code: 409, body: "failed to reload config: /etc/a.yml was not applied\n"}, 1, "tocsin: /etc/a.yml was not applied\n"},
	} {
		n := newNode(t, map[string]answer{"POST /-/reload": c.answer})
		if got := n.run(args...); got.code != c.code || got.out+got.err != c.want {
			t.Errorf("%+v, want %d %q", got, c.code, c.want)
		}
	}
}
