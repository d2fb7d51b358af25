package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestNodeCommandsNeedLinux(t *testing.T) {
	for line, rejected := range map[string]bool{
		"server --config.file=missing.yml": true,
		"dev":                              true,
		"install --dry-run":                true,
		"uninstall --dry-run":              true,
		"raft recover":                     true,
		"snapshot restore missing --storage.path=d": true,
		"snapshot restore missing":                  false,
		"config check missing.yml":                  false,
		"version":                                   false,
	} {
		root := newRootCmd(Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard})
		rejectNodeCommands(root, "windows")
		args := strings.Fields(line)
		cmd, _, err := root.Find(args)
		if err != nil {
			t.Fatal(err)
		}
		cmd.Run, cmd.RunE = func(*cobra.Command, []string) {}, nil
		root.SetArgs(args)
		err = root.Execute()
		if (err != nil) != rejected || rejected && !strings.Contains(err.Error(), "works only on Linux") {
			t.Errorf("%s: error = %v, want rejected = %v", line, err, rejected)
		}
	}
}
