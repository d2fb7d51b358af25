package cli

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/configdir"
	"tocsin/httpapi/client"
)

func newConfigExportCmd(r *remote) *cobra.Command {
	var (
		rev   uint64
		stale bool
	)
	cmd := &cobra.Command{
		Use:   "export DIRECTORY",
		Short: "Export the original configuration files, with their secrets",
		Long: "Export the configuration to a directory: the main file, its templates, tocsin.yml and\n" +
			"the teams' files, exactly as they were applied. This needs the admin role, and is\n" +
			"recorded in the audit log.\n\n" +
			"To bring a node up to date, run the command on that node, and name its configuration\n" +
			"directory. Files that differ are moved to a subdirectory, so no edit is lost. New files\n" +
			"get the owner and mode of the main file there; in an empty directory, the mode is 0600.\n" +
			"Files that the configuration only names, such as certificates, are not included.\n\n" +
			"On a node, templates with an absolute path are updated where they are. Elsewhere, they\n" +
			"are copied to outside/, and Tocsin reads the copies until an original is modified.",
		Args: argsBetween(1, 1, "a directory"),
		RunE: r.run(func(ctx context.Context, c *client.Client, args []string) error {
			files, err := c.ExportConfig(ctx, rev, stale)
			if client.IsNoQuorum(err) && !stale {
				return fmt.Errorf("%w\nHint: pass --stale to export this node's local copy", err)
			}
			if err != nil {
				return err
			}
			onNode := isSameFile(args[0], files.Dir)
			result, err := configdir.Write(args[0], files.MainFile, files.Version(), onNode)
			if err != nil {
				return fmt.Errorf("export the configuration to %s: %w", args[0], err)
			}
			// This request makes the node compare its files with the active version. If they are the
			// exported ones, the node then accepts an edit of them.
			active, err := c.Config(ctx, 0)
			if err != nil {
				return fmt.Errorf("the files were exported, but the node did not check them: %w", err)
			}
			if active.DifferingFile != "" && active.Rev == files.Rev {
				fmt.Fprintf(r.con.stderr, "Warning: %s on the responding node differs from version %d.\n", active.DifferingFile, active.Rev)
			}
			return r.con.printExport(files.Rev, result, onNode && active.ReloadFailed && active.Rev == files.Rev && active.DifferingFile == "")
		}),
	}
	cmd.Flags().Uint64Var(&rev, "rev", 0, "Version to export. Defaults to the active version.")
	cmd.Flags().BoolVar(&stale, "stale", false, "Use the node's own state, which needs no quorum.")
	return cmd
}

// isSameFile reports whether two paths exist, and lead to the same file or directory.
func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// printExport prints the result. needsReload means that the export has replaced files whose reload has failed.
func (con *console) printExport(rev uint64, result configdir.Result, needsReload bool) error {
	out := struct {
		Rev uint64 `json:"rev"`
		configdir.Result
	}{rev, result}
	err := con.print(out, func(t *table) {
		for _, f := range result.Files {
			t.row(f.Path, string(f.Action))
		}
	})
	if err != nil || con.output == formatJSON {
		return err
	}
	con.printf("Exported version %d.\n", rev)
	if result.KeptIn != "" {
		con.printf("The previous files are in %s.\n", result.KeptIn)
	}
	for _, f := range result.Files {
		if f.CopyOf != "" {
			con.printf("%s stands in for %s.\n", f.Path, f.CopyOf)
		}
	}
	if needsReload {
		con.printf("Hint: this node's last reload failed. Run `tocsin config reload` to end the alert AlertmanagerFailedReload.\n")
	}
	return nil
}
