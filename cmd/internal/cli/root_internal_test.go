package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestTopLevelCommandsHaveASection(t *testing.T) {
	for _, cmd := range newRootCmd(Streams{}).Commands() {
		if cmd.GroupID == "" && cmd.Name() != "version" {
			t.Errorf("%s is in no section of the help", cmd.CommandPath())
		}
	}
}

func TestHelpTextFormat(t *testing.T) {
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		if cmd.Short == "" || len(cmd.Short) > 72 || strings.HasSuffix(cmd.Short, ".") {
			t.Errorf("%s: Short = %q, want 1 to 72 characters without a final period", cmd.CommandPath(), cmd.Short)
		}
		if strings.Contains(cmd.Long, "\t") {
			t.Errorf("%s: Long contains a tab", cmd.CommandPath())
		}
		for _, child := range cmd.Commands() {
			check(child)
		}
	}
	check(newRootCmd(Streams{}))
}

func TestDurationFlagsTakeDays(t *testing.T) {
	names := []string{"duration", "for", "ttl", "timeout", "within"}
	found := 0
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "duration" && !slices.Contains(names, f.Name) {
				return
			}
			found++
			if err := f.Value.Set("1d"); err != nil || f.Value.String() != "24h" {
				t.Errorf("%s --%s 1d: got %s, %v; want 24h from a walltime.DurationFlag", cmd.CommandPath(), f.Name, f.Value, err)
			}
		})
		for _, child := range cmd.Commands() {
			visit(child)
		}
	}
	visit(newRootCmd(Streams{}))
	if found < len(names) {
		t.Errorf("found %d duration flags, want at least %d", found, len(names))
	}
}
