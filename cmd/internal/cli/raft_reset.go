package cli

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"tocsin/cluster/datadir"
)

func newResetCmd(r *remote) *cobra.Command {
	var dir string
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Move a stopped node's data aside, so that it starts empty",
		Long: "Move a stopped node's data to a subdirectory of its data directory, which may be a mount\n" +
			"point. At its next start, the node joins its peers under a new ID, and copies their state.\n" +
			"Without peers, it starts with no silences. Scheduled backups stay where they are, and\n" +
			"nothing is deleted. If run as root, the command switches to the directory's owner.",
		Example: "  tocsin raft reset --storage.path /var/lib/tocsin",
		Args:    noArgs,
	}
	cmd.Flags().StringVar(&dir, "storage.path", "data/", "Data directory of the node.")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "Only check that the data can be moved.")
	cmd.RunE = func(*cobra.Command, []string) error {
		if err := r.con.checkOutput(); err != nil {
			return err
		}
		return r.con.resetNode(dir, dryRun)
	}
	return cmd
}

func (con *console) resetNode(dir string, dryRun bool) (err error) {
	if _, err := os.ReadDir(dir); err != nil {
		return fmt.Errorf("%w\nHint: run the command with sudo, and pass the node's --storage.path", err)
	}
	if err := switchToOwnerOf(dir); err != nil {
		return err
	}
	var keptIn string
	if dryRun {
		err = datadir.CheckStopped(dir)
	} else {
		keptIn, err = datadir.SetAside(dir, time.Now())
	}
	switch {
	case err != nil:
		return withDataDirHint(dir, err)
	case keptIn != "":
		con.printf("the previous data is kept in %s\nnext: start the node; "+
			"if it does not join within a minute, `tocsin status` there says why\n", keptIn)
	case datadir.HasData(dir):
		con.printf("would move the node's data to a subdirectory of %s\n", dir)
	default:
		con.printf("%s holds no node's data: nothing to do\n", dir)
	}
	return con.printIfJSON(struct {
		KeptIn string `json:"kept_in,omitempty"`
	}{keptIn})
}
