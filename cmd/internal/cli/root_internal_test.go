package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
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
