package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// rejectNodeCommands makes the commands that run a node or change its data directory fail, unless
// goos is linux. The guarantees of a node rely on Linux's clocks, file locks and syncs, so the
// builds for other systems are only clients.
func rejectNodeCommands(root *cobra.Command, goos string) {
	if goos == "linux" {
		return
	}
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		name := strings.TrimPrefix(cmd.CommandPath(), root.Name()+" ")
		switch name {
		case "server", "dev", "install", "uninstall", "raft recover", "raft reset", "snapshot archive", "snapshot unpack":
		case "snapshot restore":
			if !cmd.Flags().Changed("storage.path") {
				return nil
			}
			name += " --storage.path"
		default:
			return nil
		}
		return fmt.Errorf("`tocsin %s` works only on Linux; the build for %s is a client\n"+
			"Hint: run the command on a Linux machine, or in the container image", name, goos)
	}
}
