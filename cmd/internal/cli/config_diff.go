package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"tocsin/fsm/model"

	"tocsin/httpapi/client"
)

func newConfigDiffCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "diff [REV [REV]]",
		Short: "Show the difference between two configuration versions",
		Long: "Show a unified diff between two versions, including templates. Without arguments, it\n" +
			"compares the previous version with the active one. With one argument, it compares\n" +
			"REV with the active version. Comments are ignored. Secrets are masked, and those that\n" +
			"differ are listed. Without the admin role, templates are shown as checksums.",
		Args: argsBetween(0, 2, "at most two versions"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var revs [2]uint64
			for i, arg := range args {
				var err error
				if revs[i], err = parseRev(arg); err != nil {
					return err
				}
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				d, err := c.DiffConfig(ctx, revs[0], revs[1])
				if err != nil {
					return err
				}
				if r.con.output == formatJSON {
					return printJSON(r.con.stdout, d)
				}
				r.con.printDiff(&d.ConfigDiff)
				return nil
			})
		},
	}
}

func (con *console) printDiff(d *model.ConfigDiff) {
	con.printf("%s", d.Text)
	if len(d.Secrets) > 0 {
		con.printf("secrets that differ: %s\n", strings.Join(d.Secrets, ", "))
	}
	if d.Silent {
		fmt.Fprintln(con.stdout, "only comments or formatting differ")
	}
}
